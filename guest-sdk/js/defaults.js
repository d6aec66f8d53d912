/*
 * Gives the fields that a version adds their initial values, even if `load` replaces the whole state. A field that the predecessor
 * started with is not new: if the saved state lacks it, the predecessor has deleted it.
 */
import { log } from './console.js';
import { TOP_LEVELS, isRecord, nameOf, placesOf, renameCheck, valueAt, withoutData } from './fields.js';

/** @typedef {import('./fields.js').Field} Field */

/** @typedef {{ field: any[], value: unknown }} Default The steps to a new field, and its initial value. */

/** Matches a line that may test whether a value exists, or that stores it for such a test. */
const MAY_TEST = /\?|\|\||&&|!|==|\b(?:if|in|switch|hasOwn\w*)\b|\b(?:const|let|var) [\w$]+ =/;

/** @typedef {{ fields: Field[], initFields?: Field[] }} FieldLists A version's fields at its start, and those that its `init` adds. */

/**
 * Compares the fields of two versions, for both forms of state. Call it before the state is loaded. A nested object in which the
 * predecessor had no fields is a collection, and gets no entries but those in `declared`.
 * @param {FieldLists} inherited
 * @param {FieldLists} own
 * @param {unknown} initial this version's state
 * @param {(value: unknown) => string} textOf
 * @param {Field[]} [declared]
 * @returns {{ defaults: Default[], firstRename: ReturnType<typeof renameCheck> }}
 */
export function compareFields(inherited, own, initial, textOf, declared = []) {
  const old = [...inherited.fields, ...(inherited.initFields ?? [])];
  // What `init` adds can be compared only if both versions have listed it.
  const current = [...own.fields, ...((inherited.initFields && own.initFields) ?? [])];
  const parentOf = (/** @type {Field} */ field) => nameOf(field.slice(0, -1));
  const [known, records, fixed] = [new Set(old.map(nameOf)), new Set(old.map(parentOf)), new Set(declared.map(nameOf))];
  const mayBeNew = (/** @type {Field} */ field) => field.length === 1 || records.has(parentOf(field)) || (fixed.has(nameOf(field)) && known.has(parentOf(field)));
  const added = current.filter((field) => !known.has(nameOf(field)) && mayBeNew(field));
  const uncertain = [...inherited.fields.filter((field) => !isNearRoot(field)), ...((own.initFields && inherited.initFields) ?? [])];
  const renamable = [...inherited.fields.filter(isNearRoot), ...withoutData(uncertain, added, initial)];
  return {
    defaults: added.flatMap((field) => placesOf(initial, field)),
    firstRename: renameCheck(renamable, [...current.filter(isNearRoot), ...added], initial, textOf),
  };
}

/** @type {(field: Field) => boolean} Whether every release of the SDK lists this field. */
export const isNearRoot = (field) => field.length <= TOP_LEVELS && !field.includes(null);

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
