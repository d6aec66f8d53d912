/*
 * What every program in JavaScript takes for granted, on top of the host: above all time and random numbers, so that a run
 * in the bench can be repeated. Loaded before anything else. `Date` already uses the host's clock, through WASI.
 */
import { console } from './console.js';
import { host, isConnected, startBuild } from './contract.js';
import { crypto } from './crypto.js';
import { TextEncoder } from './encoding.js';
import { record, watchDate } from './frozen.js';
import { performance, process } from './process.js';
import { Promise } from './promise.js';
import { clearTimeout, queueMicrotask, setImmediate, setInterval, setTimeout } from './timers.js';
import { fromAsync } from './web/arrays.js';
import { Buffer } from './web/buffer.js';
import { TextDecoder } from './web/encodings.js';
import { URLSearchParams } from './web/query.js';
import { AbortController, AbortSignal, CustomEvent, Event, EventTarget } from './web/targets.js';
import { URL } from './web/url.js';
import { structuredClone } from './web/values.js';

startBuild();

// `globals.d.ts` declares the same names.
Object.assign(globalThis, {
  ...{ Promise, queueMicrotask, setTimeout, setInterval, setImmediate },
  ...{ clearTimeout, clearInterval: clearTimeout, clearImmediate: clearTimeout },
  ...{ AbortController, AbortSignal, CustomEvent, Event, EventTarget },
  ...{ Buffer, TextDecoder, TextEncoder, URL, URLSearchParams, structuredClone },
  ...{ console, crypto, process, global: globalThis, self: globalThis },
  performance,
});

// The engine's own generator was seeded when the plugin was built, the same on every node. It is kept only for the top level
// of packages, some of which draw a number there. The quotient can round up to 1, which is out of range.
const random = Math.random;
Math.random = () => {
  if (isConnected) return (host.random() / 2 ** 64) % 1;
  record('Math.random()');
  return random();
};
watchDate();

// The engine's versions of these would wait forever for its own promises.
Object.defineProperty(Array, 'fromAsync', { value: fromAsync, writable: true, configurable: true });
delete globalThis.AsyncDisposableStack;
