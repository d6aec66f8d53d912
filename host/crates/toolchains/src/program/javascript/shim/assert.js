/** The module `assert`. The messages that it generates are shorter than those of Node.js. */
import { checkType } from 'glomers:sdk/web/errors.js';
import { inspect } from 'glomers:sdk/inspect.js';
import { complete } from './missing.js';
import { isDeepEqual, isLooselyEqual } from 'glomers:sdk/web/values.js';

/** @typedef {(...values: any[]) => unknown} Check */

class AssertionError extends Error {
  name = 'AssertionError';
  code = 'ERR_ASSERTION';

  /** @param {{ message?: unknown, actual?: unknown, expected?: unknown, operator?: string }} options */
  constructor({ message, actual, expected, operator }) {
    super(String(message ?? `${inspect(actual)} ${operator} ${inspect(expected)}`));
    Object.assign(this, { generatedMessage: message === undefined, actual, expected, operator });
  }
}

/** @type {(holds: unknown, message: unknown, operator: string, actual?: unknown, expected?: unknown) => void} */
function check(holds, message, operator, actual, expected) {
  if (!holds) throw message instanceof Error ? message : new AssertionError({ message, actual, expected, operator });
}

/** @type {(error: any, expected: any) => boolean} Whether an error fits a class, a pattern, a predicate or a set of properties. */
function fits(error, expected) {
  if (expected instanceof RegExp) return expected.test(String(error));
  if (typeof expected === 'function') {
    if (expected.prototype !== undefined && error instanceof expected) return true;
    return expected !== Error && !(expected.prototype instanceof Error) && expected(error) === true;
  }
  if (typeof expected !== 'object' || expected === null) return true;
  const keys = [...Object.keys(expected), ...(expected instanceof Error ? ['name', 'message'] : [])];
  const matches = (/** @type {string} */ key) => expected[key] instanceof RegExp && typeof error?.[key] === 'string' && expected[key].test(error[key]);
  return keys.every((key) => matches(key) || isDeepEqual(error?.[key], expected[key]));
}

/** @type {(work: Function) => unknown[]} What the function throws, if anything. */
function thrownBy(work) {
  checkType(work, 'function', 'fn');
  try {
    work();
    return [];
  } catch (error) {
    return [error];
  }
}

/** @type {(work: any) => Promise<unknown[]>} */
const rejectionOf = async (work) => (typeof work === 'function' ? work() : work).then(() => [], (/** @type {unknown} */ error) => [error]);

/** @type {(errors: unknown[], expected: unknown, message: unknown) => void} */
function expectError(errors, expected, message) {
  check(errors.length > 0, message ?? 'Missing expected exception.', 'throws');
  check(fits(errors[0], expected), message, 'throws', errors[0], expected);
}

/** @type {(errors: unknown[], expected: unknown, message: unknown) => void} */
function expectNoError(errors, expected, message) {
  if (errors.length > 0 && !fits(errors[0], expected)) throw errors[0];
  check(errors.length === 0, message ?? 'Got unwanted exception.', 'doesNotThrow', errors[0], expected);
}

/** @param {boolean} isStrict */
function makeAssert(isStrict) {
  /** @type {Check} */
  const ok = (holds, message) => check(holds, message, '==', holds, true);
  /** @type {Record<string, Check>} */
  const checks = {
    ok,
    fail: (message = 'Failed') => check(false, message, 'fail'),
    ifError: (value) => check((value ?? null) === null, `ifError got unwanted exception: ${value?.message ?? inspect(value)}`, 'ifError', value, null),
    match: (text, pattern, message) => check(typeof text === 'string' && pattern.test(text), message, 'match', text, pattern),
    doesNotMatch: (text, pattern, message) => check(typeof text === 'string' && !pattern.test(text), message, 'doesNotMatch', text, pattern),
    throws: (work, expected, message) => expectError(thrownBy(work), expected, message),
    doesNotThrow: (work, expected, message) => expectNoError(thrownBy(work), expected, message),
    rejects: async (work, expected, message) => expectError(await rejectionOf(work), expected, message),
    doesNotReject: async (work, expected, message) => expectNoError(await rejectionOf(work), expected, message),
  };
  /** @type {Record<string, Check>} */
  const comparisons = {
    Equal: isStrict ? Object.is : isLooselyEqual,
    StrictEqual: Object.is,
    DeepEqual: (one, other) => isDeepEqual(one, other, isStrict),
    DeepStrictEqual: isDeepEqual,
  };
  for (const [suffix, compare] of Object.entries(comparisons)) {
    const name = suffix[0].toLowerCase() + suffix.slice(1);
    checks[name] = (one, other, message) => check(compare(one, other), message, name, one, other);
    checks[`not${suffix}`] = (one, other, message) => check(!compare(one, other), message, `not${suffix}`, one, other);
  }
  return Object.assign(ok, checks, { AssertionError });
}

const strict = makeAssert(true);

export const assert = complete(Object.assign(makeAssert(false), { strict }), 'assert');

complete(Object.assign(strict, { strict }), 'assert/strict');
