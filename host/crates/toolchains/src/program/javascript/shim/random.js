/** `Math.random`, and the random part of the module `crypto`. The seed of the run decides all of it. */
import { random } from 'glomers:script/system';
import { Buffer } from 'glomers:sdk/web/buffer.js';
import { bytesOf } from 'glomers:sdk/web/encodings.js';
import { invalidType, outOfRange } from 'glomers:sdk/web/errors.js';
import { uuidOf } from 'glomers:sdk/web/uuid.js';
import { timers } from './timers.js';

let words = new Uint32Array(0);
let used = 0;

/** The engine's own generator was seeded when the interpreter was built. */
export function mathRandom() {
  if (used === words.length) [words, used] = [new Uint32Array(new Uint8Array(random(256)).buffer), 0];
  return ((words[used++] >>> 5) * 2 ** 26 + (words[used++] >>> 6)) / 2 ** 53;
}

/** @type {(value: unknown, callback: any) => any} */
const returnOrCall = (value, callback) => (typeof callback === 'function' ? void timers.setImmediate(callback, null, value) : value);

/** @param {ArrayBufferView} array */
function fill(array) {
  bytesOf(array).set(random(array.byteLength));
  return array;
}

/** @type {Record<string, (...values: any[]) => unknown>} */
export const crypto = {
  getRandomValues: fill,
  randomFillSync: (array, offset = 0, size = undefined) => fill(array.subarray(offset).subarray(0, size)) && array,
  randomBytes(size, callback) {
    if (typeof size !== 'number') throw invalidType('size', 'of type number');
    if (!(size >= 0)) throw outOfRange('size');
    return returnOrCall(Buffer.from(random(size)), callback);
  },
  randomInt(...values) {
    const [least, end] = typeof values[1] === 'number' ? values : [0, values[0]];
    if (!Number.isSafeInteger(least) || !Number.isSafeInteger(end)) throw invalidType('max', 'a safe integer');
    if (end <= least || end - least >= 2 ** 48) throw outOfRange('max');
    return returnOrCall(least + Math.floor(mathRandom() * (end - least)), values.at(-1));
  },
  randomUUID: () => uuidOf(Buffer.from(random(16))),
};
