/* Converts between text and UTF-8. The engine has no TextEncoder, and these functions of it are much faster than a loop. */

// User code may replace the globals.
const { atob, btoa } = globalThis;

/** From this length on, it pays to test whether a text is ASCII. */
const LONG_TEXT = 1000;

/**
 * @param {string} text
 * @returns {Uint8Array}
 */
export function encode(text) {
  try {
    const bytes = text.length >= LONG_TEXT && Uint8Array.fromBase64(btoa(text));
    if (bytes && isAscii(bytes)) return bytes;
  } catch {
    // The text has a letter beyond Latin-1.
  }
  return Uint8Array.fromBase64(btoa(unescape(encodeURIComponent(text))));
}

/**
 * Throws if the bytes are not UTF-8.
 * @param {Uint8Array} bytes
 * @returns {string}
 */
export function decode(bytes) {
  const latin1 = atob(bytes.toBase64());
  return bytes.length >= LONG_TEXT && isAscii(bytes) ? latin1 : decodeURIComponent(escape(latin1));
}

/** @type {(bytes: Uint8Array) => boolean} Tests 16 bytes in each step, because a pattern is several times slower. */
function isAscii(bytes) {
  const words = new Int32Array(4 * Math.ceil(bytes.length / 16));
  new Uint8Array(words.buffer).set(bytes);
  let bits = 0;
  for (let at = words.length; at; at -= 4) bits |= words[at - 1] | words[at - 2] | words[at - 3] | words[at - 4];
  return (bits & 0x80808080) === 0;
}
