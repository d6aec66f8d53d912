/*
 * The globals that a plugin has, besides those of the language.
 *
 * Missing: `fetch` and the other network APIs, streams, `Blob`, workers and message channels, `WebAssembly`, `Intl`, `crypto.subtle`,
 * `AsyncDisposableStack`, `require` and the modules of Node.js. `toLocaleString` and `localeCompare` ignore the locale.
 */
import type * as consoleModule from './console.js';
import type * as cryptoModule from './crypto.js';
import type * as encoding from './encoding.js';
import type * as processModule from './process.js';
import type * as timers from './timers.js';
import type * as encodings from './web/encodings.js';
import type * as query from './web/query.js';
import type * as targets from './web/targets.js';
import type * as url from './web/url.js';

/** The result of a constructor that TypeScript's library declares and that plugins lack. Any use of it is a type error. */
type MissingInPlugins = { missingInPlugins: never };

/** TypeScript lets an object literal of a JavaScript file have any property. This type has only the written ones. */
type Closed<T> = { [Name in keyof T]: T[Name] };

declare global {
  var console: Closed<typeof consoleModule.console>;
  var crypto: Closed<typeof cryptoModule.crypto>;
  var process: Closed<typeof processModule.process>;
  var performance: Closed<typeof processModule.performance>;
  var global: typeof globalThis;
  var self: typeof globalThis;

  var setTimeout: typeof timers.setTimeout;
  var setInterval: typeof timers.setInterval;
  var setImmediate: typeof timers.setImmediate;
  var clearTimeout: typeof timers.clearTimeout;
  var clearInterval: typeof timers.clearTimeout;
  var clearImmediate: typeof timers.clearTimeout;
  function queueMicrotask(callback: () => void): void;

  function structuredClone<T>(value: T): T;
  function atob(base64: string): string;
  function btoa(bytes: string): string;

  // biome-ignore lint/suspicious/noExplicitAny: Buffer's members are defined dynamically.
  type Buffer = any;
  var Buffer: Buffer;
  type DOMException = Error & { code: number };
  var DOMException: new (message?: string, name?: string) => DOMException;
  type AbortController = targets.AbortController;
  var AbortController: typeof targets.AbortController;
  type AbortSignal = targets.AbortSignal;
  var AbortSignal: typeof targets.AbortSignal;
  type CustomEvent = targets.CustomEvent;
  var CustomEvent: typeof targets.CustomEvent;
  type Event = targets.Event;
  var Event: typeof targets.Event;
  type EventTarget = targets.EventTarget;
  var EventTarget: typeof targets.EventTarget;
  type TextDecoder = encodings.TextDecoder;
  var TextDecoder: typeof encodings.TextDecoder;
  type TextEncoder = encoding.TextEncoder;
  var TextEncoder: typeof encoding.TextEncoder;
  type URL = url.URL;
  var URL: typeof url.URL;
  type URLSearchParams = query.URLSearchParams;
  var URLSearchParams: typeof query.URLSearchParams;

  interface JSON {
    rawJSON(text: string): { rawJSON: string };
    isRawJSON(value: unknown): value is { rawJSON: string };
  }

  interface Uint8ArrayConstructor {
    fromBase64(text: string): Uint8Array<ArrayBuffer>;
  }

  interface Uint8Array<TArrayBuffer extends ArrayBufferLike> {
    toBase64(): string;
  }

  interface AsyncDisposableStackConstructor {
    new (): MissingInPlugins;
  }

  namespace Intl {
    interface CollatorConstructor {
      new (...values: unknown[]): MissingInPlugins;
      (...values: unknown[]): MissingInPlugins;
    }
    interface DateTimeFormatConstructor {
      new (...values: unknown[]): MissingInPlugins;
      (...values: unknown[]): MissingInPlugins;
    }
    interface NumberFormatConstructor {
      new (...values: unknown[]): MissingInPlugins;
      (...values: unknown[]): MissingInPlugins;
    }
    interface PluralRulesConstructor {
      new (...values: unknown[]): MissingInPlugins;
      (...values: unknown[]): MissingInPlugins;
    }
  }
}
