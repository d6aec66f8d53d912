/** Deep comparison and `structuredClone`. */
import { bytesOf } from './encodings.js';
import { refuseOptions } from './platform.js';

/** @param {unknown} value */
const isObject = (value) => typeof value === 'object' && value !== null;

/** @param {unknown} value */
const isBoxed = (value) => [Number, String, Boolean, BigInt].some((Kind) => value instanceof Kind);

/** @type {(one: unknown, other: unknown) => boolean} */
// biome-ignore lint/suspicious/noDoubleEquals: this is the definition of `assert.equal`.
export const isLooselyEqual = (one, other) => one == other || Object.is(one, other);

/** @param {any} value What distinguishes a built-in object from others of its kind, apart from its properties. */
function contentsOf(value) {
  if (value instanceof Date || isBoxed(value)) return [value.valueOf()];
  if (value instanceof RegExp) return [value.source, value.flags, value.lastIndex];
  if (value instanceof Error) return [value.name, value.message, value.cause, /** @type {any} */ (value).errors];
  if (value instanceof ArrayBuffer) return [...new Uint8Array(value)];
  if (value instanceof DataView) return [...bytesOf(value)];
  return Array.isArray(value) ? [value.length] : [];
}

/** @type {(one: any, other: any, isStrict?: boolean, above?: object[][]) => boolean} */
export function isDeepEqual(one, other, isStrict = true, above = []) {
  if (!isObject(one) || !isObject(other)) return isStrict ? Object.is(one, other) : isObject(one) === isObject(other) && isLooselyEqual(one, other);
  if (one === other || above.some((pair) => pair[0] === one && pair[1] === other)) return true;
  if (isStrict && Object.getPrototypeOf(one) !== Object.getPrototypeOf(other)) return false;
  if (Object.prototype.toString.call(one) !== Object.prototype.toString.call(other)) return false;
  const path = [...above, [one, other]];
  const isSame = (/** @type {unknown} */ left, /** @type {unknown} */ right) => isDeepEqual(left, right, isStrict, path);
  const [contents, otherContents] = [contentsOf(one), contentsOf(other)];
  if (contents.length !== otherContents.length || !contents.every((item, at) => isSame(item, otherContents[at]))) return false;
  if (one instanceof Set || one instanceof Map) {
    const unmatched = [...other];
    const match = (/** @type {unknown} */ item) => {
      const at = unmatched.findIndex((candidate) => isSame(item, candidate));
      return at >= 0 && unmatched.splice(at, 1);
    };
    if (one.size !== other.size || ![...one].every(match)) return false;
  }
  const isListed = (/** @type {object} */ object, /** @type {any} */ key) => Object.prototype.propertyIsEnumerable.call(object, key);
  const keysOf = (/** @type {object} */ object) => (isStrict ? Reflect.ownKeys(object).filter((key) => isListed(object, key)) : Object.keys(object));
  const keys = keysOf(one);
  return keys.length === keysOf(other).length && keys.every((key) => isListed(other, key) && isSame(one[key], other[key]));
}

const ERRORS = [EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError];

/** @type {(value: any, copies: Map<object, any>) => any} A copy without the values that the object contains. */
function shellOf(value, copies) {
  if (value instanceof Date) return new Date(value.getTime());
  if (value instanceof RegExp) return new RegExp(value);
  if (value instanceof ArrayBuffer) return value.slice(0);
  if (isBoxed(value)) return Object(value.valueOf());
  if (ArrayBuffer.isView(value)) {
    return new globalThis[value[Symbol.toStringTag]](clone(value.buffer, copies), value.byteOffset, /** @type {any} */ (value).length ?? value.byteLength);
  }
  if (value instanceof Error) {
    const copy = new (ERRORS.find(({ name }) => name === value.name) ?? Error)(value.message);
    return Object.defineProperty(copy, 'stack', { value: value.stack, writable: true, configurable: true });
  }
  return value instanceof Map ? new Map() : value instanceof Set ? new Set() : Array.isArray(value) ? Array(value.length) : {};
}

/** @type {(value: any, copies: Map<object, any>) => any} */
function clone(value, copies) {
  const isOpaque = isObject(value) && (value instanceof Promise || value instanceof WeakMap || value instanceof WeakSet);
  if (isOpaque || typeof value === 'function' || typeof value === 'symbol') {
    throw new DOMException(`${String(value)} could not be cloned.`, 'DataCloneError');
  }
  if (!isObject(value)) return value;
  if (copies.has(value)) return copies.get(value);
  const copy = shellOf(value, copies);
  copies.set(value, copy);
  if (value instanceof Map) for (const [key, item] of value) copy.set(clone(key, copies), clone(item, copies));
  else if (value instanceof Set) for (const item of value) copy.add(clone(item, copies));
  else if (value instanceof Error && 'cause' in value) Object.defineProperty(copy, 'cause', { value: clone(value.cause, copies) });
  else if (Array.isArray(copy) || copy.constructor === Object) for (const key of Object.keys(value)) copy[key] = clone(value[key], copies);
  return copy;
}

/** @type {(value: unknown, options?: { transfer?: unknown[] }) => unknown} */
export function structuredClone(value, options) {
  if (options?.transfer?.length) refuseOptions(options, ['transfer'], 'structuredClone');
  return clone(value, new Map());
}
