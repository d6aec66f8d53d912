/*
 * Converts a saved state between text and UTF-8. The engine converts ASCII several times faster than `utf8.js` can, and most of a
 * state is ASCII, so only the other parts go there.
 */
import * as utf8 from '../utf8.js';

// User code may replace the globals.
const { atob, btoa } = globalThis;

/** The letters or bytes that are converted at once. */
const BLOCK_LENGTH = 4096;

/** The bits of a word that ASCII leaves clear. */
const HIGH_BITS = 0x80808080 | 0;

/** @type {(text: string) => Uint8Array} */
export function encode(text) {
  const parts = [];
  for (let start = 0, end = 0; start < text.length; start = end) {
    end = start + BLOCK_LENGTH;
    if (text.codePointAt(end - 1) > 0xffff) end++;
    parts.push(encodeBlock(text.slice(start, end)));
  }
  const bytes = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}

/** @type {(text: string) => Uint8Array} */
function encodeBlock(text) {
  try {
    const bytes = /** @type {any} */ (Uint8Array).fromBase64(btoa(text));
    if (isAscii(wordsOf(bytes))) return bytes;
  } catch {
    // The text has a letter beyond Latin-1.
  }
  return utf8.encode(text);
}

/** @type {(bytes: Uint8Array) => string} Throws if the bytes are not UTF-8. */
export function decode(bytes) {
  // `join` would grow a buffer in steps, which can take several times the memory of a large state.
  let text = '';
  for (let start = 0, end = 0; start < bytes.length; start = end) {
    end = start + BLOCK_LENGTH;
    while ((bytes[end] & 0xc0) === 0x80) end++;
    text += decodeBlock(bytes.subarray(start, end));
  }
  return text;
}

/** @type {(bytes: Uint8Array) => string} */
function decodeBlock(bytes) {
  const [binary, words] = [atob(/** @type {any} */ (bytes).toBase64()), wordsOf(bytes)];
  if (isAscii(words)) return binary;
  const parts = [];
  let converted = 0;
  for (let at = 0, { length } = words; at < length;) {
    if (((words[at++] | words[at++] | words[at++] | words[at++]) & HIGH_BITS) === 0) continue;
    let start = at - 4;
    while ((words[start] & HIGH_BITS) === 0) start++;
    while (((words[at++] | words[at++] | words[at++] | words[at++]) & HIGH_BITS) !== 0);
    let end = at - 4;
    while ((words[end - 1] & HIGH_BITS) === 0) end--;
    parts.push(binary.slice(converted, 4 * start), decodeURIComponent(escape(binary.slice(4 * start, 4 * end))));
    converted = 4 * end;
  }
  return parts.join('') + binary.slice(converted);
}

/** @type {(bytes: Uint8Array) => Int32Array} A copy that is padded to a multiple of eight words. */
function wordsOf(bytes) {
  const words = new Int32Array(8 * Math.ceil(bytes.length / 32));
  new Uint8Array(words.buffer).set(bytes);
  return words;
}

/** @type {(words: Int32Array) => boolean} A pattern is several times slower. */
function isAscii(words) {
  for (let at = words.length; at;) {
    if ((words[--at] | words[--at] | words[--at] | words[--at] | words[--at] | words[--at] | words[--at] | words[--at]) & HIGH_BITS) return false;
  }
  return true;
}
