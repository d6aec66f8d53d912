/*
 * Finds a renamed field whose old name `load` has copied into the state, as `Object.assign(state, saved)` does. The host cannot
 * notice that, because the old field is saved again. Each version therefore lists the fields that it starts with.
 */
import { isRawJson } from './fidelity.js';

/** @typedef {string[]} Field The names that lead to a member of the state. */

/** An object with more members is a collection, and its keys are data. */
const MAX_MEMBERS = 32;

/** This also ends the walk through a cycle. */
const MAX_DEPTH = 3;

/** If `init` leaves more fields, it has loaded data, for example from the disk. */
const MAX_INIT_FIELDS = 256;

/**
 * The fields of a state, and of the objects in it.
 * @param {any} value
 * @param {Field} [parent]
 * @returns {Field[]}
 */
export function fieldsOf(value, parent = []) {
  if (!isRecord(value) || parent.length === MAX_DEPTH) return [];
  const names = Object.keys(value);
  if (parent.length > 0 && names.length > MAX_MEMBERS) return [];
  return names.flatMap((name) => [[...parent, name], ...fieldsOf(value[name], [...parent, name])]);
}

/**
 * The fields that `init` has added to a state, or `undefined` if they cannot be listed.
 * @param {any} state
 * @param {Field[]} declared the fields before `init`
 * @returns {Field[] | undefined}
 */
export function addedByInit(state, declared) {
  if (!isRecord(state) || Object.keys(state).length > MAX_INIT_FIELDS) return undefined;
  const known = new Set(declared.map(nameOf));
  const added = fieldsOf(state).filter((field) => !known.has(nameOf(field)));
  return added.length > MAX_INIT_FIELDS ? undefined : added;
}

/**
 * The fields of the predecessor's `init` that the rename check may use. Its state then could already hold data, so a field that
 * this version lacks counts only beside a new one, and only if its name has no digit, as IDs do.
 * @param {Field[]} initFields
 * @param {Field[]} added this version's new fields
 * @param {unknown} initial this version's state
 * @returns {Field[]}
 */
export function withoutData(initFields, added, initial) {
  const parents = new Set(added.map((field) => nameOf(field.slice(0, -1))));
  return initFields.filter(
    (field) => valueAt(initial, field) !== undefined || (parents.has(nameOf(field.slice(0, -1))) && !/\d/.test(field[field.length - 1])),
  );
}

/**
 * Call this before `load`. It returns a function that describes the first renamed field in the state after `load`, or
 * `undefined` if the two versions' fields rule out a rename.
 * @param {Field[]} inherited the fields that the predecessor started with
 * @param {Field[]} own the fields that this version starts with
 * @param {unknown} initial this version's state
 * @param {(value: unknown) => string} textOf
 * @returns {((loaded: unknown) => string | undefined) | undefined}
 */
export function renameCheck(inherited, own, initial, textOf) {
  const known = new Set(inherited.map(nameOf));
  const removed = inherited.filter((field) => valueAt(initial, field) === undefined);
  const added = own.filter((field) => !known.has(nameOf(field)));
  if (removed.length === 0 || added.length === 0) return undefined;
  const textAt = (/** @type {unknown} */ state, /** @type {Field} */ field) => textOf([valueAt(state, field)]);
  const defaults = added.map((field) => textAt(initial, field));
  return (loaded) => {
    const stray = removed.find((field) => valueAt(loaded, field) !== undefined);
    const unset = added.find((field, index) => valueAt(loaded, field) === undefined || textAt(loaded, field) === defaults[index]);
    if (stray === undefined || unset === undefined) return undefined;
    return `${nameOf(stray)} is no longer a field, and the new ${nameOf(unset)} was not loaded: `
      + 'keep the old field, or increase the version and add `convert`';
  };
}

/**
 * @param {unknown} value
 * @returns {boolean}
 */
export function isRecord(value) {
  return typeof value === 'object' && value !== null && !(Symbol.iterator in value) && !isRawJson(value);
}

/**
 * @param {any} state
 * @param {Field} field
 * @returns {unknown}
 */
export function valueAt(state, field) {
  return field.reduce((value, name) => (isRecord(value) && Object.hasOwn(value, name) ? value[name] : undefined), state);
}

/**
 * @param {Field} field
 * @returns {string}
 */
export function nameOf(field) {
  return `state.${field.join('.')}`;
}
