/** The module `util`. */
import { TextEncoder } from 'glomers:sdk/encoding.js';
import { isAsyncFunction } from './builtins.js';
import { TextDecoder } from 'glomers:sdk/web/encodings.js';
import { checkType, coded } from 'glomers:sdk/web/errors.js';
import { format, formatWithOptions, inspect } from 'glomers:sdk/inspect.js';
import { nextTick } from './loop.js';
import { complete, stop } from './missing.js';
import { isDeepEqual } from 'glomers:sdk/web/values.js';

/** @param {any} work A function whose last argument is a callback. */
function promisify(work) {
  checkType(work, 'function', 'original');
  /** @type {(this: unknown, ...values: unknown[]) => Promise<unknown>} */
  const promising = function (...values) {
    return new Promise((resolve, reject) => {
      work.call(this, ...values, (/** @type {unknown} */ error, /** @type {unknown} */ value) => (error ? reject(error) : resolve(value)));
    });
  };
  return work[promisify.custom] ?? Object.assign(promising, { [promisify.custom]: promising });
}
promisify.custom = Symbol.for('nodejs.util.promisify.custom');

/** @type {(work: Function) => (this: unknown, ...values: any[]) => void} */
const callbackify = (work) =>
  function (...values) {
    const callback = values.pop().bind(this);
    work.apply(this, values).then(
      (/** @type {unknown} */ value) => nextTick(callback, null, value),
      (/** @type {unknown} */ reason) =>
        nextTick(callback, reason || Object.assign(coded(Error, 'ERR_FALSY_VALUE_REJECTION', 'Promise was rejected with falsy value'), { reason })),
    );
  };

/** @type {(child: Function, parent: Function) => void} */
function inherits(child, parent) {
  Object.defineProperty(child, 'super_', { value: parent, writable: true, configurable: true });
  Object.setPrototypeOf(child.prototype, parent.prototype);
}

/** @param {Function} Kind */
const isA = (Kind) => (/** @type {unknown} */ value) => value instanceof Kind;

export const types = complete(
  {
    ...Object.fromEntries([Date, RegExp, Map, Set, WeakMap, WeakSet, ArrayBuffer, DataView, Uint8Array].map((Kind) => [`is${Kind.name}`, isA(Kind)])),
    isAsyncFunction,
    isNativeError: isA(Error),
    isPromise: (/** @type {unknown} */ value) => value instanceof Promise,
    isArrayBufferView: ArrayBuffer.isView,
    isTypedArray: isA(Object.getPrototypeOf(Uint8Array)),
  },
  'util/types',
);

export const util = {
  ...{ format, formatWithOptions, inspect, promisify, callbackify, inherits, types, TextDecoder, TextEncoder },
  isArray: Array.isArray,
  isDeepStrictEqual: (/** @type {unknown} */ one, /** @type {unknown} */ other) => isDeepEqual(one, other),
  deprecate: (/** @type {Function} */ work) => work,
  debuglog: () => (process.env.NODE_DEBUG ? stop('NODE_DEBUG') : Object.assign(() => {}, { enabled: false })),
};
