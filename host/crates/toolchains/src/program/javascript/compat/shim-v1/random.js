/** `Math.random`, and the random part of the module `crypto`. The seed of the run decides all of it. */
import { random } from 'glomers:script/system';
import { Buffer, bytesOf } from './buffer.js';
import { nextTick } from './loop.js';

let words = new Uint32Array(0);
let used = 0;

/** The engine's own generator was seeded when the interpreter was built. */
export function mathRandom() {
  if (used === words.length) [words, used] = [new Uint32Array(new Uint8Array(random(256)).buffer), 0];
  return ((words[used++] >>> 5) * 2 ** 26 + (words[used++] >>> 6)) / 2 ** 53;
}

/** @type {(value: unknown, callback: any) => any} */
const returnOrCall = (value, callback) => (typeof callback === 'function' ? nextTick(callback, null, value) : value);

/** @param {ArrayBufferView} array */
function fill(array) {
  bytesOf(array).set(random(array.byteLength));
  return array;
}

/** @type {Record<string, (...values: any[]) => unknown>} */
export const crypto = {
  getRandomValues: fill,
  randomFillSync: (array, offset = 0, size = undefined) => fill(array.subarray(offset).subarray(0, size)) && array,
  randomBytes: (size, callback) => returnOrCall(Buffer.from(random(size)), callback),
  randomInt(...values) {
    const [least, end] = typeof values[1] === 'number' ? values : [0, values[0]];
    return returnOrCall(least + Math.floor(mathRandom() * (end - least)), values.at(-1));
  },
  randomUUID() {
    const bytes = Buffer.from(random(16));
    bytes[6] = (bytes[6] & 0x0f) | 0x40;
    bytes[8] = (bytes[8] & 0x3f) | 0x80;
    return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
  },
};
