/*
 * What the author passes in, checked before it goes to the host. Of a value of another type the engine would only say that it
 * is one, in words of its own and without the author's line, and a number that does not fit would become another.
 */

/** The largest number that the contract can carry; in milliseconds 49 days. */
export const MAX = 2 ** 32 - 1;

/** A value in a few words, for an error. */
function brief(value) {
  if (typeof value === 'function') return 'a function';
  if (Array.isArray(value)) return 'an array';
  if (typeof value === 'object' && value !== null) return 'an object';
  const text = typeof value === 'string' ? JSON.stringify(value) : String(value);
  return text.length > 60 ? `${text.slice(0, 60)}…` : text;
}

function mismatch(what, expected, value) {
  throw new TypeError(`${what} must be ${expected}, not ${brief(value)}`);
}

/** A string, in a form that the host accepts: without half a surrogate pair. */
export function string(value, what) {
  if (typeof value !== 'string') mismatch(what, 'a string', value);
  return value.toWellFormed();
}

export function callable(value, what) {
  if (typeof value !== 'function') mismatch(what, 'a function', value);
  return value;
}

export function uint8Array(value, what) {
  if (!(value instanceof Uint8Array)) mismatch(what, 'a Uint8Array', value);
  return value;
}

export function object(value, what) {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) mismatch(what, 'an object', value);
  return value;
}

/** An object of options. One that `names` lacks would be ignored, so it is an error. */
export function options(value, names, what) {
  for (const name in object(value, what)) {
    if (!names.includes(name)) throw new TypeError(`${what} are ${names.join(', ')}; there is no option \`${name}\``);
  }
  return value;
}

export function natural(value, what) {
  if (!Number.isInteger(value) || value < 0 || value > MAX) mismatch(what, `an integer from 0 to ${MAX}`, value);
  return value;
}

/** How long to wait: not at all if that time is over already, and for ever is 49 days. */
export function milliseconds(value, what) {
  if (typeof value !== 'number' || Number.isNaN(value)) mismatch(what, 'a number of milliseconds', value);
  return Math.min(Math.max(Math.ceil(value), 0), MAX);
}
