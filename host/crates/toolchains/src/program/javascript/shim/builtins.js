/** Makes the built-in objects of QuickJS behave like those of V8. The locale is en-US and the time zone is UTC. */
import { authored } from 'glomers:sdk/places.js';
import { fromAsync } from 'glomers:sdk/web/arrays.js';
import { complete, stop } from './missing.js';
import { mathRandom } from './random.js';

/** @type {(object: object, methods: Record<string, (this: any, ...values: any[]) => unknown>) => void} */
function define(object, methods) {
  for (const [name, value] of Object.entries(methods)) Object.defineProperty(object, name, { value, writable: true, configurable: true });
}

/** @type {(name: string, locale: unknown, options: any, known?: string[]) => void} */
function checkLocale(name, locale, options, known = []) {
  if (!/^(en(-US)?)?$/.test(String(locale ?? ''))) stop(`${name} with the locale ${locale}`);
  for (const key of Object.keys(options ?? {})) if (!known.includes(key)) stop(`the option ${key} of ${name}`);
}

/** ASCII in the order of the Unicode collation. Case only breaks ties. */
const COLLATION = '\t\n\v\f\r _-,;:!?.\'"()[]{}@*/\\&#%`^+<=>|~$0123456789abcdefghijklmnopqrstuvwxyz';

/** @type {(text: string, isNumeric: boolean) => number[]} A number counts as a digit, its length and its digits. */
function weightsOf(text, isNumeric) {
  return (text.toLowerCase().match(isNumeric ? /\d+|\D/g : /./gs) ?? []).flatMap((part) => {
    const digits = isNumeric && /^0*(\d+)/.exec(part)?.[1];
    if (digits) return [COLLATION.indexOf('0'), digits.length, ...Array.from(digits, Number)];
    return COLLATION.includes(part) ? COLLATION.indexOf(part) : stop('localeCompare on text that is not ASCII');
  });
}

/** @type {(one: number[], other: number[]) => number} */
function compareWeights(one, other) {
  const at = one.findIndex((weight, at) => weight !== other[at]);
  return Math.sign(at < 0 || at >= other.length ? one.length - other.length : one[at] - other[at]);
}

/** @type {(this: string, other: unknown, locale?: string, options?: any) => number} */
function localeCompare(other, locale, options) {
  checkLocale('localeCompare', locale, options, ['numeric', 'sensitivity']);
  const texts = [String(this), String(other)];
  if (texts[0] === texts[1]) return 0;
  const order = compareWeights(weightsOf(texts[0], options?.numeric), weightsOf(texts[1], options?.numeric));
  if (order !== 0 || ['base', 'accent'].includes(options?.sensitivity)) return order;
  const [cases, otherCases] = texts.map((text) => Array.from(text.match(/[a-z]/gi) ?? [], (letter) => Number(letter < 'a')));
  return compareWeights(cases, otherCases);
}

/** @type {(this: number | bigint, locale?: string, options?: any) => string} */
function numberToLocale(locale, options) {
  checkLocale('toLocaleString', locale, options);
  const value = this.valueOf();
  if (typeof value === 'number' && Math.abs(value) >= 1e21) stop('toLocaleString on a huge number');
  // The decimal digits are rounded, not the binary value.
  const rounded = (/** @type {number} */ number) => Math.sign(number) * (Math.round(Number(`${Math.abs(number)}e3`)) / 1000 || 0);
  const text = String(typeof value === 'number' && Math.abs(value) < 1e12 ? rounded(value) : value);
  return text.replace(/\d+/, (digits) => digits.replace(/\B(?=(\d{3})+$)/g, ','));
}

/** @param {Date} date */
const dayOf = (date) => `${date.getMonth() + 1}/${date.getDate()}/${date.getFullYear()}`;

/** @param {Date} date */
const timeOf = (date) => `${date.getHours() % 12 || 12}${date.toISOString().slice(-11, -5)} ${date.getHours() < 12 ? 'AM' : 'PM'}`;

/** @type {(show: (date: Date) => string) => (this: Date, locale?: string, options?: any) => string} */
const dateToLocale = (show) =>
  function (locale, options) {
    checkLocale('toLocaleString', locale, options);
    return Number.isNaN(this.getTime()) ? 'Invalid Date' : show(this);
  };

/** V8 starts a stack with the error's name and message. The frames become places in the program's files. */
function patchStacks() {
  const { get, set } = Object.getOwnPropertyDescriptor(Error.prototype, 'stack');
  /** @type {(error: object, frames: unknown) => unknown} */
  const stackOf = (error, frames) =>
    typeof frames === 'string' && !Error.prepareStackTrace ? `${Error.prototype.toString.call(error)}\n${authored(frames)}`.trimEnd() : frames;
  const capture = Error.captureStackTrace;
  Object.defineProperty(Error.prototype, 'stack', {
    get() {
      return stackOf(this, get.call(this));
    },
    set,
  });
  define(Error, {
    captureStackTrace(error, above = Error.captureStackTrace) {
      capture(error, above);
      error.stack = stackOf(error, error.stack);
    },
  });
}

/**
 * V8 leaves an array alone if no element is less than its predecessor. So it never sorts with a comparator such as `a > b`, which
 * happens to work in QuickJS.
 */
function patchSort() {
  const { sort } = Array.prototype;
  define(Array.prototype, {
    sort(compare) {
      let at = 1;
      const isDefined = (/** @type {number} */ at) => this[at] !== undefined;
      while (typeof compare === 'function' && isDefined(at - 1) && isDefined(at) && !(compare(this[at], this[at - 1]) < 0)) at++;
      return at > 1 && at === this.length ? this : sort.call(this, compare);
    },
    toSorted(compare) {
      return Array.from(this).sort(compare);
    },
  });
}

/** @param {unknown} value The bundler turns the body of an async function into one call of its helper. */
export const isAsyncFunction = (value) =>
  typeof value === 'function' && /^[^>{]*(=> |(=> )?\{\s*return )__async\d*\(/.test(Function.prototype.toString.call(value));

/** Programs read a handler's constructor to decide whether to await it. */
function patchAsyncFunctions() {
  function AsyncFunction() {
    stop('the AsyncFunction constructor');
  }
  Object.defineProperty(AsyncFunction, Symbol.hasInstance, { value: isAsyncFunction });
  for (const [key, ofAsync, ofOthers] of [['constructor', AsyncFunction, Function], [Symbol.toStringTag, 'AsyncFunction']]) {
    Object.defineProperty(Function.prototype, /** @type {PropertyKey} */ (key), {
      get() {
        return isAsyncFunction(this) ? ofAsync : ofOthers;
      },
      set(value) {
        Object.defineProperty(this, /** @type {PropertyKey} */ (key), { value, writable: true, enumerable: true, configurable: true });
      },
    });
  }
}

export function patchBuiltins() {
  // The state of the SDK's promises is in ordinary properties.
  define(Promise.prototype, { toJSON: () => ({}) });
  define(Math, { random: mathRandom });
  define(Array, { fromAsync });
  define(String.prototype, { localeCompare });
  define(Number.prototype, { toLocaleString: numberToLocale });
  define(BigInt.prototype, { toLocaleString: numberToLocale });
  define(Date.prototype, {
    toLocaleDateString: dateToLocale(dayOf),
    toLocaleTimeString: dateToLocale(timeOf),
    toLocaleString: dateToLocale((date) => `${dayOf(date)}, ${timeOf(date)}`),
  });
  complete(RegExp, 'RegExp');
  patchStacks();
  patchSort();
  patchAsyncFunctions();
}
