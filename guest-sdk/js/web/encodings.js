/** Conversions between text and bytes, also for text that arrives in pieces. */
import { TextDecoder as WholeDecoder } from '../encoding.js';
import { coded, invalidType } from './errors.js';
import { decode, encode, stop } from './platform.js';

/**
 * `incomplete` counts the bytes at the end that cannot be read without the following ones.
 * @typedef {{ name: string, read(bytes: any): string, write(text: string): ArrayLike<number>, incomplete?(bytes: Uint8Array): number }} Encoding
 */

/** @type {(codes: ArrayLike<number>) => string} */
const fromCodes = (codes) => Array.from(codes, (code) => String.fromCharCode(code)).join('');

/** @type {(text: string) => number[]} */
const toCodes = (text) => text.split('').map((letter) => letter.charCodeAt(0));

/** @param {string} text Node.js skips invalid digits, and stops at the padding. */
function fromBase64(text) {
  const digits = text.split('=')[0].replaceAll('-', '+').replaceAll('_', '/').replace(/[^A-Za-z\d+/]/g, '');
  return /** @type {any} */ (Uint8Array).fromBase64(digits.length % 4 === 1 ? digits.slice(0, -1) : digits);
}

/** @param {Uint8Array} bytes */
function incompleteCharacter(bytes) {
  for (let count = 1; count <= Math.min(3, bytes.length); count++) {
    const byte = bytes[bytes.length - count];
    if ((byte & 0xc0) !== 0x80) return count < (byte >= 0xf8 ? 0 : byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : byte >= 0xc0 ? 2 : 0) ? count : 0;
  }
  return 0;
}

/** @type {Encoding[]} */
const ENCODINGS = [
  { name: 'utf8', read: decode, write: (text) => encode(text.toWellFormed()), incomplete: incompleteCharacter },
  { name: 'latin1', read: fromCodes, write: toCodes },
  { name: 'ascii', read: (bytes) => fromCodes(bytes.map((/** @type {number} */ byte) => byte & 0x7f)), write: toCodes },
  {
    name: 'hex',
    read: (bytes) => bytes.toHex(),
    write: (text) => /** @type {any} */ (Uint8Array).fromHex(text.slice(0, `${text} `.search(/[^\da-f]/i) & ~1)),
  },
  { name: 'base64', read: (bytes) => bytes.toBase64(), write: fromBase64, incomplete: (bytes) => bytes.length % 3 },
  {
    name: 'base64url',
    read: (bytes) => bytes.toBase64({ alphabet: 'base64url', omitPadding: true }),
    write: fromBase64,
    incomplete: (bytes) => bytes.length % 3,
  },
  {
    name: 'utf16le',
    read: (bytes) => fromCodes(new Uint16Array(bytes.slice(0, bytes.length & ~1).buffer)),
    write: (text) => new Uint8Array(Uint16Array.from(toCodes(text)).buffer),
    incomplete: (bytes) => (bytes.length % 2) + (bytes[(bytes.length & ~1) - 1] >> 2 === 0x36 ? 2 : 0),
  },
];

const ALIASES = { 'utf-8': 'utf8', binary: 'latin1', ucs2: 'utf16le', 'ucs-2': 'utf16le', 'utf-16le': 'utf16le' };

/** @param {unknown} name */
export function findEncoding(name) {
  const lower = String(name).toLowerCase();
  return ENCODINGS.find((encoding) => encoding.name === (ALIASES[lower] ?? lower));
}

/** @param {string} [name] */
export function encodingOf(name) {
  const encoding = name ? findEncoding(name) : ENCODINGS[0];
  if (!encoding) throw coded(TypeError, 'ERR_UNKNOWN_ENCODING', `Unknown encoding: ${name}`);
  return encoding;
}

/** @type {(data: any, encoding?: string) => Uint8Array} The bytes of a string, or a view of binary data. */
export function bytesOf(data, encoding) {
  if (ArrayBuffer.isView(data)) return new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
  if (typeof data !== 'string') throw invalidType('data', 'of type string or an instance of Buffer, TypedArray, or DataView');
  return new Uint8Array(encodingOf(encoding).write(data));
}

/** @type {(parts: Uint8Array[], length?: number) => Uint8Array} */
export function join(parts, length = parts.reduce((sum, part) => sum + part.length, 0)) {
  const whole = new Uint8Array(length);
  let at = 0;
  for (const part of parts) {
    whole.set(bytesOf(part).subarray(0, length - at), at);
    at = Math.min(length, at + part.length);
  }
  return whole;
}

/** Holds back the bytes of an incomplete character. */
class Pieces {
  #rest = new Uint8Array(0);

  /** @type {(bytes: Uint8Array, incomplete?: Encoding['incomplete']) => Uint8Array} Without `incomplete`, nothing is held back. */
  take(bytes, incomplete) {
    const all = this.#rest.length > 0 ? join([this.#rest, bytes]) : bytes;
    const end = all.length - (incomplete?.(all) ?? 0);
    this.#rest = all.slice(end);
    return all.subarray(0, end);
  }
}

export class StringDecoder {
  #pieces = new Pieces();
  #encoding;

  /** @param {string} [encoding] */
  constructor(encoding) {
    this.#encoding = encodingOf(encoding);
    this.encoding = this.#encoding.name;
  }

  /** @param {unknown} data */
  write(data) {
    return typeof data === 'string' ? data : this.#encoding.read(this.#pieces.take(bytesOf(data), this.#encoding.incomplete));
  }

  /** @param {unknown} [data] */
  end(data = '') {
    return this.write(data) + this.#encoding.read(this.#pieces.take(new Uint8Array(0)));
  }
}

export class TextDecoder {
  encoding = 'utf-8';
  #pieces = new Pieces();
  #isAtStart = true;

  constructor(label = 'utf-8', { fatal = false, ignoreBOM = false } = {}) {
    if (!/^\s*utf-?8\s*$/i.test(label)) stop(`a TextDecoder for ${label}`);
    this.fatal = fatal;
    this.ignoreBOM = ignoreBOM;
  }

  /** @param {any} [data] */
  decode(data = new Uint8Array(0), { stream = false } = {}) {
    if (typeof data === 'string') throw invalidType('input', 'an instance of ArrayBuffer or ArrayBufferView');
    const bytes = this.#pieces.take(data instanceof ArrayBuffer ? new Uint8Array(data) : bytesOf(data), stream ? incompleteCharacter : undefined);
    const text = this.fatal ? new WholeDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes) : decode(bytes);
    const dropsMark = this.#isAtStart && !this.ignoreBOM && text.startsWith('\ufeff');
    this.#isAtStart = !stream || (this.#isAtStart && text === '');
    return dropsMark ? text.slice(1) : text;
  }
}
