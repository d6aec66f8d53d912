/** The modules `util` and `assert`, and `structuredClone`. */
import { authored } from 'glomers:sdk/places.js';
import { withMissing } from './missing.js';

/**
 * A value on one line, in Node.js's notation.
 * @type {(value: any, options?: { depth?: number | null }, above?: object[]) => string}
 */
export function inspect(value, options, above = []) {
  if (typeof value === 'string') return `'${JSON.stringify(value).slice(1, -1).replaceAll('\\"', '"')}'`;
  if (typeof value === 'bigint') return `${value}n`;
  if (typeof value === 'function') return `[Function: ${value.name || '(anonymous)'}]`;
  if (value === null || typeof value !== 'object' || value instanceof RegExp) return String(value);
  if (value instanceof Error) return `${value}\n${authored(value.stack ?? '')}`.trimEnd();
  if (value instanceof Date) return value.toJSON() ?? 'Invalid Date';
  if (above.includes(value)) return '[Circular]';
  const name = value.constructor?.name ?? 'Object';
  if (options?.depth !== null && above.length > (options?.depth ?? 2)) return `[${name}]`;
  const path = [...above, value];
  const show = (/** @type {unknown} */ inner) => inspect(inner, options, path);
  const list = (/** @type {string[]} */ items) => (items.length > 0 ? ` ${items.join(', ')} ` : '');
  if (Array.isArray(value)) {
    const rest = value.length > 100 ? [`... ${value.length - 100} more items`] : [];
    return `[${list([...value.slice(0, 100).map(show), ...rest])}]`;
  }
  if (value instanceof Set) return `Set(${value.size}) {${list([...value].map(show))}}`;
  if (value instanceof Map) return `Map(${value.size}) {${list([...value].map((pair) => pair.map(show).join(' => ')))}}`;
  const fields = Object.keys(value).map((key) => `${key}: ${show(value[key])}`);
  return `${name === 'Object' ? '' : `${name} `}{${list(fields)}}`;
}

/** @param {unknown} value */
const plain = (value) => (typeof value === 'string' ? value : inspect(value));

/** @type {Record<string, (value: any) => unknown>} */
const SPECIFIERS = {
  s: plain,
  d: Number,
  i: Number.parseInt,
  f: Number.parseFloat,
  j: JSON.stringify,
  o: inspect,
  O: inspect,
  c: () => '',
};

/** @param {unknown[]} values */
export function format(...values) {
  if (values.length < 2 || typeof values[0] !== 'string') return values.map(plain).join(' ');
  const first = String(values.shift()).replace(/%([sdifjoOc%])/g, (whole, letter) => {
    if (letter === '%') return '%';
    return values.length > 0 ? String(SPECIFIERS[letter](values.shift())) : whole;
  });
  return [first, ...values.map(plain)].join(' ');
}

/** @type {(one: any, other: any, isSame?: (one: unknown, other: unknown) => boolean) => boolean} */
function isDeepEqual(one, other, isSame = Object.is) {
  if (one === other || !one || !other || typeof one !== 'object' || typeof other !== 'object') return isSame(one, other);
  if (isSame === Object.is && Object.getPrototypeOf(one) !== Object.getPrototypeOf(other)) return false;
  if (one instanceof Date) return one.getTime() === other.getTime();
  if (one instanceof Set || one instanceof Map) {
    const others = [...other];
    return one.size === other.size && [...one].every((item) => others.some((its) => isDeepEqual(item, its, isSame)));
  }
  const keys = Object.keys(one);
  const matches = (/** @type {string} */ key) => key in other && isDeepEqual(one[key], other[key], isSame);
  return keys.length === Object.keys(other).length && keys.every(matches);
}

/** @type {(value: any, copies: Map<object, any>) => any} */
function clone(value, copies) {
  if (value === null || typeof value !== 'object') return value;
  if (copies.has(value)) return copies.get(value);
  if (value instanceof Date || value instanceof RegExp || ArrayBuffer.isView(value)) {
    return Reflect.construct(value.constructor, [value]);
  }
  if (value instanceof Error) return new Error(value.message);
  /** @type {any} */
  const copy = value instanceof Map ? new Map() : value instanceof Set ? new Set() : Array.isArray(value) ? [] : {};
  copies.set(value, copy);
  if (value instanceof Map) for (const [key, item] of value) copy.set(clone(key, copies), clone(item, copies));
  else if (value instanceof Set) for (const item of value) copy.add(clone(item, copies));
  else for (const key of Object.keys(value)) copy[key] = clone(value[key], copies);
  return copy;
}

/** @param {unknown} value */
export const structuredClone = (value) => clone(value, new Map());

/** @param {any} work A function whose last argument is a callback. */
function promisify(work) {
  /** @type {(this: unknown, ...values: unknown[]) => Promise<unknown>} */
  const promising = function (...values) {
    const { promise, resolve, reject } = Promise.withResolvers();
    work.call(this, ...values, (/** @type {unknown} */ error, /** @type {unknown} */ value) => (error ? reject(error) : resolve(value)));
    return promise;
  };
  return work[promisify.custom] ?? promising;
}
promisify.custom = Symbol.for('nodejs.util.promisify.custom');
inspect.custom = Symbol.for('nodejs.util.inspect.custom');

export const util = {
  format,
  inspect,
  promisify,
  isDeepStrictEqual: (/** @type {unknown} */ one, /** @type {unknown} */ other) => isDeepEqual(one, other),
  inherits: (/** @type {Function} */ child, /** @type {Function} */ parent) => Object.setPrototypeOf(child.prototype, parent.prototype),
  deprecate: (/** @type {Function} */ work) => work,
  debuglog: () => () => {},
};

class AssertionError extends Error {
  name = 'AssertionError';
  code = 'ERR_ASSERTION';
}

/** @param {boolean} isStrict */
function makeAssert(isStrict) {
  /** @type {(holds: unknown, message?: string | Error) => void} */
  const ok = (holds, message = 'The expression evaluated to a falsy value') => {
    if (!holds) throw message instanceof Error ? message : new AssertionError(message);
  };
  /** @type {(one: unknown, other: unknown) => boolean} */
  // biome-ignore lint/suspicious/noDoubleEquals: this is the definition of `assert.equal`.
  const isEqual = isStrict ? Object.is : (one, other) => one == other;
  /** @type {Record<string, typeof isEqual>} */
  const comparisons = {
    Equal: isEqual,
    StrictEqual: Object.is,
    DeepEqual: (one, other) => isDeepEqual(one, other, isEqual),
    DeepStrictEqual: isDeepEqual,
  };
  /** @type {Record<string, (one: any, other: any, message?: string) => void>} */
  const checks = { ok, fail: (message = 'Failed') => ok(false, message) };
  for (const [name, compare] of Object.entries(comparisons)) {
    checks[name[0].toLowerCase() + name.slice(1)] = (one, other, message) =>
      compare(one, other) || ok(false, message ?? `Expected ${inspect(one)} to equal ${inspect(other)}`);
    checks[`not${name}`] = (one, other, message) =>
      compare(one, other) && ok(false, message ?? `Expected ${inspect(one)} not to equal ${inspect(other)}`);
  }
  return withMissing(Object.assign(ok, checks, { AssertionError }), 'assert');
}

export const assert = Object.assign(makeAssert(false), { strict: makeAssert(true) });
