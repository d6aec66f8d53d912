/*
 * What every program in JavaScript takes for granted, on top of the host: above all time and random numbers, so that a run
 * in the bench can be repeated. Loaded before anything else. `Date` already uses the host's clock, through WASI.
 */
import { console } from './console.js';
import { host, isConnected } from './contract.js';
import { crypto } from './crypto.js';
import { TextDecoder, TextEncoder } from './encoding.js';
import { record, watchDate } from './frozen.js';
import { Promise, queueJob } from './promise.js';
import { clearTimeout, setInterval, setTimeout } from './timers.js';

Object.assign(globalThis, {
  Promise,
  queueMicrotask: queueJob,
  console,
  crypto,
  TextDecoder,
  TextEncoder,
  setTimeout,
  setInterval,
  clearTimeout,
  clearInterval: clearTimeout,
  performance: { now: () => (isConnected ? host.now() / 1e6 : 0) },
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

// These would wait for the engine's own promises, for ever.
delete Array.fromAsync;
delete globalThis.AsyncDisposableStack;
