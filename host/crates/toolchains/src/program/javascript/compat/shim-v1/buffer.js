/** The common part of `Buffer`. */
import { decode, encode } from 'glomers:script/system';
import { missing, withMissing } from './missing.js';

const DIGITS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/';

/** @param {Uint8Array} bytes */
function toBase64(bytes) {
  const bits = Array.from(bytes, (byte) => byte.toString(2).padStart(8, '0')).join('');
  const text = bits.replace(/.{1,6}/g, (group) => DIGITS[Number.parseInt(group.padEnd(6, '0'), 2)]);
  return text.padEnd(4 * Math.ceil(text.length / 4), '=');
}

/** @param {string} text */
function fromBase64(text) {
  const values = Array.from(text.replaceAll('-', '+').replaceAll('_', '/'), (digit) => DIGITS.indexOf(digit));
  const bits = values.map((value) => (value < 0 ? '' : value.toString(2).padStart(6, '0'))).join('');
  return (bits.match(/.{8}/g) ?? []).map((byte) => Number.parseInt(byte, 2));
}

/** @typedef {{ read: (bytes: Uint8Array) => string, write: (text: string) => ArrayLike<number> }} Encoding */

/** @type {Encoding} */
const LATIN1 = {
  read: (bytes) => Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''),
  write: (text) => Array.from(text, (letter) => letter.charCodeAt(0)),
};

/** @type {Record<string, Encoding>} */
const ENCODINGS = {
  utf8: { read: decode, write: (text) => encode(text.toWellFormed()) },
  latin1: LATIN1,
  binary: LATIN1,
  ascii: LATIN1,
  hex: {
    read: (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join(''),
    write: (text) => (text.match(/../g) ?? []).map((pair) => Number.parseInt(pair, 16)),
  },
  base64: { read: toBase64, write: fromBase64 },
  base64url: {
    read: (bytes) => toBase64(bytes).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', ''),
    write: fromBase64,
  },
};

/** @param {string} [name] */
function encodingOf(name) {
  return ENCODINGS[(name || 'utf8').toLowerCase().replace('-', '')] ?? missing(`the encoding ${name}`)();
}

/**
 * The bytes of a string or of binary data.
 * @param {any} data
 * @param {string} [encoding]
 * @returns {Uint8Array}
 */
export function bytesOf(data, encoding) {
  if (ArrayBuffer.isView(data)) return new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
  if (typeof data !== 'string') throw new TypeError('The data must be a string, a Buffer or a typed array');
  return new Uint8Array(encodingOf(encoding).write(data));
}

/** @type {any} Buffer's static functions do not have the types of those that they hide. */
const Bytes = Uint8Array;

/** @type {(contents: number | ArrayLike<number>) => any} */
const bufferOf = (contents) => Reflect.construct(Buffer, [contents]);

export class Buffer extends Bytes {
  /** @type {(data: any, encoding?: any, length?: number) => any} */
  static from(data, encoding, length) {
    if (data instanceof ArrayBuffer) return Reflect.construct(Buffer, [data, encoding, length]);
    return bufferOf(typeof data === 'string' ? bytesOf(data, encoding) : (data.data ?? data));
  }

  static alloc = (/** @type {number} */ size, fill = 0) => bufferOf(size).fill(fill);
  static allocUnsafe = Buffer.alloc;
  static isBuffer = (/** @type {unknown} */ value) => value instanceof Buffer;
  static byteLength = (/** @type {any} */ data, encoding = 'utf8') => bytesOf(data, encoding).length;
  static compare = missing('Buffer.compare');

  /** @param {Uint8Array[]} parts */
  static concat(parts, length = parts.reduce((sum, part) => sum + part.length, 0)) {
    const whole = bufferOf(length);
    let at = 0;
    for (const part of parts) {
      whole.set(part.subarray(0, length - at), at);
      at = Math.min(length, at + part.length);
    }
    return whole;
  }

  toString(encoding = 'utf8', start = 0, end = this.length) {
    return encodingOf(encoding).read(bytesOf(this).subarray(start, end));
  }

  toJSON() {
    return { type: 'Buffer', data: Array.from(bytesOf(this)) };
  }

  slice(start = 0, end = this.length) {
    return this.subarray(start, end);
  }

  /** @param {Uint8Array} other */
  equals(other) {
    return this.length === other.length && other.every((byte, at) => this[at] === byte);
  }

  /** @param {number | string | Uint8Array} value */
  indexOf(value, from = 0) {
    if (typeof value === 'number') return super.indexOf(value, from);
    return this.toString('latin1').indexOf(LATIN1.read(bytesOf(value)), from);
  }

  /** @param {number | string | Uint8Array} value */
  lastIndexOf(value, from = this.length) {
    if (typeof value === 'number') return super.lastIndexOf(value, from);
    return this.toString('latin1').lastIndexOf(LATIN1.read(bytesOf(value)), from);
  }

  /** @param {number | string | Uint8Array} value */
  includes(value, from = 0) {
    return this.indexOf(value, from) >= 0;
  }
}

withMissing(Buffer.prototype, 'Buffer');
