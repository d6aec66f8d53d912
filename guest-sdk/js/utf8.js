/* Converts between text and UTF-8. The engine has no TextEncoder, and these functions of it are much faster than a loop. */

// User code may replace the globals.
const { atob, btoa } = globalThis;

/**
 * @param {string} text
 * @returns {Uint8Array}
 */
export function encode(text) {
  return Uint8Array.fromBase64(btoa(unescape(encodeURIComponent(text))));
}

/**
 * Throws if the bytes are not UTF-8.
 * @param {Uint8Array} bytes
 * @returns {string}
 */
export function decode(bytes) {
  return decodeURIComponent(escape(atob(bytes.toBase64())));
}
