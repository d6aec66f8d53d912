/*
 * Gives the fields that a version adds their initial values, even if `load` replaces the whole state. A field that the predecessor
 * started with is not new: if the saved state lacks it, the predecessor has deleted it.
 */
import { log } from './console.js';
import { isRecord, nameOf, valueAt } from './fields.js';

/** @typedef {import('./fields.js').Field} Field */

/** @typedef {{ field: Field, value: unknown }} Default A new field and its initial value. */

/** Matches a line that may test whether a value exists, or that stores it for such a test. */
const MAY_TEST = /\?|\|\||&&|!|==|\b(?:if|in|switch|hasOwn\w*)\b|\b(?:const|let|var) [\w$]+ =/;

/**
 * The new fields. A nested object in which the predecessor had no fields is a collection, and gets no entries.
 * @param {Field[]} inherited the fields that the predecessor started with
 * @param {Field[]} own the fields that this version starts with
 * @param {unknown} initial this version's state
 * @returns {Default[]}
 */
export function defaultsOf(inherited, own, initial) {
  const known = new Set(inherited.map(nameOf));
  const records = new Set(inherited.map((field) => nameOf(field.slice(0, -1))));
  return own
    .filter((field) => !known.has(nameOf(field)) && (field.length === 1 || records.has(nameOf(field.slice(0, -1)))))
    .map((field) => ({ field, value: valueAt(initial, field) }))
    .filter(({ value }) => value !== undefined && typeof value !== 'function');
}

/**
 * Whether `load` relies on a field, as in `limit = saved.limit`. Only such a field may be added to its argument, because
 * `saved.count ?? saved.values.length` must see that the field is missing. Both look alike at run time, so this reads the source,
 * which esbuild prints with one statement on each line.
 * @param {Function} load
 * @param {Field} field
 * @returns {boolean}
 */
export function isRequiredBy(load, field) {
  const name = field[field.length - 1].replace(/\W/g, '\\$&');
  const mention = new RegExp(`(?<![\\w$])${name}(?![\\w$])`);
  const read = new RegExp(`\\.${name}(?![\\w$])|\\["${name}"\\]|[{,] ${name}(?:: [\\w$]+)?(?:,.*)? \\}(?: =|\\) [{=])`);
  const lines = String(load).split('\n').filter((line) => mention.test(line));
  return lines.some((line) => read.test(line)) && !lines.some((line) => MAY_TEST.test(line));
}

/**
 * Sets the fields that a state lacks.
 * @param {unknown} state
 * @param {Default[]} defaults
 * @returns {Default[]} those that were missing
 */
export function fill(state, defaults) {
  const missing = missingFrom(state, defaults);
  for (const { field, value } of missing) Reflect.set(Object(valueAt(state, field.slice(0, -1))), field[field.length - 1], value);
  return missing;
}

/**
 * Sets the fields that are still missing after `load`. This reaches the objects that `save` does not copy.
 * @param {() => unknown} save
 * @param {Default[]} defaults
 * @returns {void}
 */
export function fillLoaded(save, defaults) {
  if (defaults.length === 0 || fill(save(), defaults).length === 0) return;
  for (const { field } of missingFrom(save(), defaults)) {
    log('warn', `${nameOf(field)} is new, and \`load\` has left it undefined: give it a default there, with \`??\``);
  }
}

/**
 * @param {unknown} state
 * @param {Default[]} defaults
 * @returns {Default[]}
 */
function missingFrom(state, defaults) {
  return defaults.filter(({ field }) => isRecord(valueAt(state, field.slice(0, -1))) && valueAt(state, field) === undefined);
}
