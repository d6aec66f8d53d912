/** `Buffer`. */
import { bytesOf, encodingOf, findEncoding, join } from './encodings.js';
import { checkType, coded, invalidType, outOfRange } from './errors.js';
import { complete } from './platform.js';

/** @type {any} Buffer's methods do not have the types of those that they hide. */
const Bytes = Uint8Array;

/** @type {(...contents: unknown[]) => any} */
const bufferOf = (...contents) => Reflect.construct(Uint8Array, contents, Buffer);

/** @type {any} It is a function, because old code calls it without `new`. Typed array methods call it to make their results. */
export const Buffer = function Buffer(/** @type {any} */ data, /** @type {any[]} */ ...rest) {
  return typeof data === 'number' ? functions.alloc(data) : functions.from(data, ...rest);
};
Object.setPrototypeOf(Buffer, Bytes);
Object.setPrototypeOf(Buffer.prototype, Bytes.prototype);

/** @type {(one: Uint8Array, other: Uint8Array) => number} */
function compare(one, other) {
  if (!(one instanceof Uint8Array && other instanceof Uint8Array)) throw invalidType('buffer', 'an instance of Buffer or Uint8Array');
  const at = one.findIndex((byte, at) => byte !== other[at]);
  return Math.sign(at < 0 || at >= other.length ? one.length - other.length : one[at] - other[at]);
}

/** @type {Record<string, (...values: any[]) => unknown>} */
const functions = {
  from(data, encoding, length) {
    if (typeof data === 'string') return bufferOf(bytesOf(data, typeof encoding === 'string' ? encoding : undefined).buffer);
    if (data instanceof ArrayBuffer || data instanceof SharedArrayBuffer) return bufferOf(data, encoding, length);
    if (typeof data?.valueOf?.() === 'string') return Buffer.from(data.valueOf(), encoding);
    const items = data?.type === 'Buffer' ? data.data : data;
    if (typeof items !== 'object' || items?.length === undefined) throw invalidType('data', 'of type string or an array-like object');
    return bufferOf(items);
  },
  alloc(size, fill, encoding) {
    checkType(size, 'number', 'size');
    if (!(size >= 0)) throw outOfRange('size');
    return fill === undefined ? bufferOf(size) : bufferOf(size).fill(fill, 0, size, encoding);
  },
  allocUnsafe: (size) => Buffer.alloc(size),
  allocUnsafeSlow: (size) => Buffer.alloc(size),
  of: (...bytes) => bufferOf(bytes),
  isBuffer: (value) => value instanceof Buffer,
  isEncoding: (name) => typeof name === 'string' && findEncoding(name) !== undefined,
  byteLength: (data, encoding) => (data instanceof ArrayBuffer ? data : bytesOf(data, encoding)).byteLength,
  compare,
  concat(parts, length) {
    if (!Array.isArray(parts) || !parts.every((part) => part instanceof Uint8Array)) throw invalidType('list', 'an array of Buffers');
    return bufferOf(join(parts, length).buffer);
  },
};

/** @type {(buffer: any, method: string, value: any, from: any, encoding?: string) => number} */
function search(buffer, method, value, from, encoding) {
  if (typeof from === 'string') return search(buffer, method, value, undefined, from);
  const start = from === undefined ? (method === 'indexOf' ? 0 : buffer.length) : from < 0 ? from + buffer.length : from;
  if (start < 0 && method === 'lastIndexOf') return -1;
  const pattern = typeof value === 'number' ? [value & 0xff] : bytesOf(value, encoding);
  if (pattern.length === 1) return Bytes.prototype[method].call(buffer, pattern[0], Math.max(0, start));
  const { read } = encodingOf('latin1');
  return read(buffer)[method](read(pattern), start);
}

/** @type {Record<string, (this: any, ...values: any[]) => unknown>} */
const methods = {
  toString(encoding, start = 0, end = this.length) {
    return encodingOf(encoding).read(bytesOf(this).subarray(Math.max(0, start), Math.max(0, end)));
  },
  toJSON() {
    return { type: 'Buffer', data: Array.from(this) };
  },
  slice(start, end) {
    return this.subarray(start, end);
  },
  equals(other) {
    return compare(this, other) === 0;
  },
  compare(other, otherStart, otherEnd, start, end) {
    return compare(this.subarray(start, end), other.subarray(otherStart, otherEnd));
  },
  copy(target, targetStart = 0, start = 0, end = this.length) {
    if (targetStart < 0 || start < 0 || end < 0 || start > this.length) throw outOfRange('sourceStart');
    const bytes = this.subarray(start, end).subarray(0, Math.max(0, target.length - targetStart));
    if (bytes.length > 0) target.set(bytes, targetStart);
    return bytes.length;
  },
  write(text, ...rest) {
    checkType(text, 'string', 'string');
    const encoding = encodingOf(typeof rest.at(-1) === 'string' ? rest.pop() : undefined);
    const [offset = 0, length = this.length - offset] = rest;
    if (!(offset >= 0 && offset <= this.length)) throw outOfRange('offset');
    const bytes = bytesOf(text, encoding.name).subarray(0, Math.min(length, this.length - offset));
    const whole = bytes.subarray(0, bytes.length - (encoding.name.startsWith('utf') ? encoding.incomplete(bytes) : 0));
    this.set(whole, offset);
    return whole.length;
  },
  fill(value, ...rest) {
    const encoding = typeof rest.at(-1) === 'string' ? rest.pop() : undefined;
    const [start = 0, end = this.length] = rest;
    if (start < 0 || end > this.length) throw outOfRange('end');
    const pattern = typeof value === 'string' || ArrayBuffer.isView(value) ? bytesOf(value, encoding) : [value];
    for (let at = start; at < end; at++) this[at] = pattern[(at - start) % pattern.length];
    return this;
  },
  indexOf(value, from, encoding) {
    return search(this, 'indexOf', value, from, encoding);
  },
  lastIndexOf(value, from, encoding) {
    return search(this, 'lastIndexOf', value, from, encoding);
  },
  includes(value, from, encoding) {
    return this.indexOf(value, from, encoding) >= 0;
  },
};

/** @type {(buffer: Uint8Array, offset: number, size: number) => DataView} */
function field(buffer, offset, size) {
  checkType(offset, 'number', 'offset');
  if (buffer.length < size) throw coded(RangeError, 'ERR_BUFFER_OUT_OF_BOUNDS', 'Attempt to access memory outside buffer bounds');
  if (!Number.isInteger(offset) || offset < 0 || offset + size > buffer.length) throw outOfRange('offset');
  return new DataView(buffer.buffer, buffer.byteOffset + offset, size);
}

/** @type {(name: string, type: string, size: number) => void} Defines `read` and `write` for a type of `DataView`. */
function defineNumber(name, type, size) {
  const limit = type.includes('Float') ? Infinity : 2 ** (8 * size - Number(type.includes('Int')));
  const least = type.includes('Uint') ? 0 : -limit;
  for (const order of size === 1 ? [''] : ['BE', 'LE']) {
    methods[`read${name}${order}`] = function (offset = 0) {
      return field(this, offset, size)[`get${type}`](0, order === 'LE');
    };
    methods[`write${name}${order}`] = function (value, offset = 0) {
      if (limit < Infinity && (value < least || value >= limit)) throw outOfRange('value');
      field(this, offset, size)[`set${type}`](0, value, order === 'LE');
      return offset + size;
    };
  }
}

for (const type of ['Int8', 'Int16', 'Int32', 'BigInt64']) {
  const [size, unsigned] = [Number(type.replace(/\D+/, '')) / 8, type.replace('Int', 'Uint')];
  defineNumber(type, type, size);
  defineNumber(unsigned, unsigned, size);
  defineNumber(type.replace('Int', 'UInt'), unsigned, size);
}
defineNumber('Float', 'Float32', 4);
defineNumber('Double', 'Float64', 8);

complete(Object.assign(Buffer, functions, { poolSize: 8192 }), 'Buffer');
complete(Object.assign(Buffer.prototype, methods, { toLocaleString: methods.toString }), 'Buffer.prototype');
