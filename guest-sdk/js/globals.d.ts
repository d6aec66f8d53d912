/*
 * The globals that a plugin has, besides those of the language.
 *
 * Missing: `fetch` and the other network APIs, streams, `Blob`, workers and message channels, `WebAssembly`, `Intl`, `crypto.subtle`,
 * `AsyncDisposableStack`, `require` and the modules of Node.js. `toLocaleString` and `localeCompare` ignore the locale.
 */
import type { Json } from './index.js';

/** The result of a constructor that TypeScript's library declares and that plugins lack. Any use of it is a type error. */
type MissingInPlugins = { missingInPlugins: never };

type Timer = Record<'refresh' | 'ref' | 'unref', () => Timer>;
type Output = { isTTY: boolean; write(text: unknown): boolean };
type Listener = ((event: Json) => void) | { handleEvent(event: Json): void } | null;
type EventOptions = { bubbles?: boolean; cancelable?: boolean; composed?: boolean };
type LogLevel = 'trace' | 'debug' | 'log' | 'info' | 'warn' | 'error';
type ConsoleMethod = 'assert' | 'clear' | 'table' | `dir${'' | 'xml'}` | `count${'' | 'Reset'}`;
type UrlPart = 'href' | 'protocol' | 'username' | 'password' | 'host' | 'hostname' | 'port' | 'pathname' | 'search' | 'hash';

declare global {
  var console: Record<LogLevel | ConsoleMethod | `group${'' | 'Collapsed' | 'End'}` | `time${'' | 'Log' | 'End'}`, (...values: unknown[]) => void>;
  var crypto: { getRandomValues<T extends ArrayBufferView>(array: T): T; randomUUID(): string };
  var process: {
    env: Record<string, string | undefined>;
    argv: string[];
    version: string;
    versions: Record<string, string | undefined>;
    platform: string;
    browser: boolean;
    stdout: Output;
    stderr: Output;
    pid: number;
    ppid: number;
    hrtime: { (earlier?: number[]): [number, number]; bigint(): bigint };
    nextTick(callback: (...values: Json[]) => void, ...values: unknown[]): void;
    uptime(): number;
    cwd(): string;
    emitWarning(warning: unknown): void;
  };
  var performance: { now(): number; readonly timeOrigin: number };
  var global: typeof globalThis;
  var self: typeof globalThis;

  function setTimeout(callback: (...values: Json[]) => void, delayMs?: number, ...values: unknown[]): Timer;
  var setInterval: typeof setTimeout;
  function setImmediate(callback: (...values: Json[]) => void, ...values: unknown[]): Timer;
  function clearTimeout(timer: Timer | null | undefined): void;
  var clearInterval: typeof clearTimeout;
  var clearImmediate: typeof clearTimeout;
  function queueMicrotask(callback: () => void): void;

  function structuredClone<T>(value: T): T;
  function atob(base64: string): string;
  function btoa(bytes: string): string;

  // biome-ignore lint/suspicious/noExplicitAny: Buffer's members are defined dynamically.
  type Buffer = any;
  var Buffer: Buffer;
  type DOMException = Error & { code: number };
  var DOMException: new (message?: string, name?: string) => DOMException;

  class Event {
    constructor(type: string, options?: EventOptions);
    type: string;
    target: EventTarget | null;
    currentTarget: EventTarget | null;
    bubbles: boolean;
    cancelable: boolean;
    defaultPrevented: boolean;
    timeStamp: number;
    preventDefault(): void;
    stopPropagation(): void;
    stopImmediatePropagation(): void;
    composedPath(): EventTarget[];
  }
  class CustomEvent<Detail = Json> extends Event {
    constructor(type: string, options?: EventOptions & { detail?: Detail });
    detail: Detail;
  }
  class EventTarget {
    addEventListener(type: string, listener: Listener, options?: boolean | { capture?: boolean; once?: boolean; signal?: AbortSignal }): void;
    removeEventListener(type: string, listener: Listener, options?: boolean | { capture?: boolean }): void;
    dispatchEvent(event: Event): boolean;
  }
  class AbortSignal extends EventTarget {
    static abort(reason?: unknown): AbortSignal;
    static timeout(delayMs: number): AbortSignal;
    static any(signals: Iterable<AbortSignal>): AbortSignal;
    readonly aborted: boolean;
    readonly reason: Json;
    onabort: Listener;
    throwIfAborted(): void;
  }
  class AbortController {
    readonly signal: AbortSignal;
    abort(reason?: unknown): void;
  }

  class TextDecoder {
    constructor(label?: string, options?: { fatal?: boolean; ignoreBOM?: boolean });
    encoding: string;
    decode(data?: ArrayBufferLike | ArrayBufferView, options?: { stream?: boolean }): string;
  }
  class TextEncoder {
    encoding: string;
    encode(text?: string): Uint8Array<ArrayBuffer>;
    encodeInto(text: string, bytes: Uint8Array): { read: number; written: number };
  }

  type URL = Record<UrlPart, string> & { readonly origin: string; readonly searchParams: URLSearchParams; toJSON(): string };
  var URL: {
    new (input: string | URL, base?: string | URL): URL;
    canParse(input: string | URL, base?: string | URL): boolean;
    parse(input: string | URL, base?: string | URL): URL | null;
  };
  class URLSearchParams {
    constructor(query?: string | Iterable<unknown[]> | Record<string, unknown>);
    readonly size: number;
    append(name: string, value: unknown): void;
    set(name: string, value: unknown): void;
    delete(name: string, value?: unknown): void;
    has(name: string, value?: unknown): boolean;
    get(name: string): string | null;
    getAll(name: string): string[];
    sort(): void;
    forEach(visit: (value: string, name: string, query: URLSearchParams) => void): void;
    keys(): IterableIterator<string>;
    values(): IterableIterator<string>;
    entries(): IterableIterator<[string, string]>;
    [Symbol.iterator](): IterableIterator<[string, string]>;
  }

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
