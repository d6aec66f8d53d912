/** TextEncoder and TextDecoder, for packages that expect them. */
import { decode, encode } from './utf8.js';

export class TextEncoder {
  encoding = 'utf-8';

  encode(text = '') {
    return encode(String(text).toWellFormed());
  }

  /** Writes as many whole characters as there is room for. */
  encodeInto(text, bytes) {
    const all = this.encode(text);
    let written = Math.min(all.length, bytes.length);
    // What follows must not be the rest of a character.
    while ((all[written] & 0xc0) === 0x80) written--;
    bytes.set(all.subarray(0, written));
    return { read: decode(all.subarray(0, written)).length, written };
  }
}

export class TextDecoder {
  encoding = 'utf-8';

  constructor(label = 'utf-8', { fatal = false, ignoreBOM = false } = {}) {
    if (!/^\s*utf-?8\s*$/i.test(label)) throw new RangeError(`TextDecoder supports only utf-8, not ${label}`);
    this.fatal = fatal;
    this.ignoreBOM = ignoreBOM;
  }

  /** @param {any} [data] */
  decode(data = new Uint8Array(), { stream = false } = {}) {
    if (stream) throw new TypeError('TextDecoder does not support streaming');
    const bytes = ArrayBuffer.isView(data)
      ? new Uint8Array(data.buffer, data.byteOffset, data.byteLength)
      : new Uint8Array(data);
    const text = this.#textOf(bytes);
    return this.ignoreBOM ? text : text.replace(/^\ufeff/, '');
  }

  #textOf(bytes) {
    try {
      return decode(bytes);
    } catch {
      if (this.fatal) throw new TypeError('the data is not valid UTF-8');
      return mended(bytes);
    }
  }
}

/** The text of bytes that are not all UTF-8, with U+FFFD for what is none, as https://encoding.spec.whatwg.org counts it. */
function mended(bytes) {
  const points = [];
  let point = 0;
  let missing = 0;
  let [least, most] = [0x80, 0xbf];
  for (const byte of bytes) {
    const isNext = missing > 0 && byte >= least && byte <= most;
    if (missing > 0 && !isNext) points.push(0xfffd);
    [least, most] = [0x80, 0xbf];
    if (isNext) {
      point = (point << 6) | (byte & 0x3f);
      if (--missing === 0) points.push(point);
      continue;
    }
    missing = byte < 0xc2 || byte > 0xf4 ? 0 : byte < 0xe0 ? 1 : byte < 0xf0 ? 2 : 3;
    point = byte & (0x3f >> missing);
    if (missing === 0) points.push(byte < 0x80 ? byte : 0xfffd);
    // Neither longer than need be, nor a surrogate, nor beyond the last character.
    if (byte === 0xe0) least = 0xa0;
    if (byte === 0xed) most = 0x9f;
    if (byte === 0xf0) least = 0x90;
    if (byte === 0xf4) most = 0x8f;
  }
  if (missing > 0) points.push(0xfffd);
  return points.map((point) => String.fromCodePoint(point)).join('');
}
