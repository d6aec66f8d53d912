/* Gives a worker thread virtual time, and the parts of QuickJS that Node.js lacks. It must load before the SDK. */
import { Buffer } from 'node:buffer';

/** As in `host converse`, the wall clock starts with the year 2000. */
const EPOCH_MS = 946_684_800_000;

export const clock = { nowMs: 0 };

Date.now = () => EPOCH_MS + clock.nowMs;
globalThis.Date = new Proxy(Date, {
  apply: (target) => String(new target(target.now())),
  construct: (target, values, subclass) => Reflect.construct(target, values.length > 0 ? values : [target.now()], subclass),
});

Object.assign(Uint8Array, { fromBase64: (/** @type {string} */ text) => Uint8Array.from(Buffer.from(text, 'base64')) });
Object.defineProperty(Uint8Array.prototype, 'toBase64', { value() { return Buffer.from(this).toString('base64'); } });
// Node.js defines this global without a setter.
Object.defineProperty(globalThis, 'crypto', { value: undefined, writable: true });
