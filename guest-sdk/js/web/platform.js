/** What the modules in this directory need from a plugin. The interpreter for programs shares them, and replaces this file. */
import { host, isConnected } from '../contract.js';
import { TextDecoder } from '../encoding.js';

export { queueMicrotask as nextTick, setDeadline } from '../timers.js';
export { encode } from '../utf8.js';

const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/** @type {(bytes: Uint8Array) => string} Replaces invalid sequences. */
export const decode = (bytes) => decoder.decode(bytes);

/** @type {() => number} The monotonic time in seconds. */
export const now = () => (isConnected ? host.now() / 1e9 : 0);

/** @type {(name: string) => never} */
export function stop(name) {
  throw new TypeError(`a plugin cannot use ${name}`);
}

/** @type {(options: any, keys: string[], name: string) => void} */
export function refuseOptions(options, keys, name) {
  for (const key of keys) if (options?.[key]) stop(`the option ${key} of ${name}`);
}

/** @type {<T>(object: T, name: string) => T} A plugin has no stand-ins for the missing members of an object. */
export const complete = (object, _name) => object;
