/* Converts a saved state between text and UTF-8. Most states are ASCII, which needs only half of the work of `utf8.js`. */
import * as utf8 from '../utf8.js';

// User code may replace the globals.
const { atob, btoa } = globalThis;

/** @type {(text: string) => Uint8Array} */
export function encode(text) {
  try {
    const bytes = /** @type {any} */ (Uint8Array).fromBase64(btoa(text));
    if (isAscii(bytes)) return bytes;
  } catch {
    // The text has a letter beyond Latin-1.
  }
  return utf8.encode(text);
}

/** @type {(bytes: Uint8Array) => string} */
export const decode = (bytes) => (isAscii(bytes) ? atob(/** @type {any} */ (bytes).toBase64()) : utf8.decode(bytes));

/** @type {(bytes: Uint8Array) => boolean} Tests 16 bytes in each step, because a pattern is several times slower. */
function isAscii(bytes) {
  const block = new Uint8Array(4096);
  const words = new Int32Array(block.buffer);
  let bits = 0;
  for (let start = 0; start < bytes.length && (bits & 0x80808080) === 0; start += block.length) {
    block.set(bytes.subarray(start, start + block.length));
    for (let at = words.length; at; at -= 4) bits |= words[at - 1] | words[at - 2] | words[at - 3] | words[at - 4];
  }
  return (bits & 0x80808080) === 0;
}
