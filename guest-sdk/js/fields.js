/*
 * Finds a renamed field whose old name `load` has copied into the state, as `Object.assign(state, saved)` does. The host cannot
 * notice that, because the old field is saved again. Each version therefore lists the fields that it starts with.
 */
import { isRawJson } from './fidelity.js';

/** @typedef {(string | null)[]} Field The names that lead to a member of the state. `null` stands for all members of a collection. */

/** @typedef {string | ((collection: any) => unknown)} Step A name, or a function that finds one member of a collection. */

/** An object with more members is a collection, and its keys are data. */
const MAX_MEMBERS = 32;

/** Below these levels, a shared object is listed once. That also ends the walk through a cycle. */
export const TOP_LEVELS = 3;

/** A deeper object is part of a linked structure. */
const MAX_DEPTH = 32;

/** If `init` leaves more fields, it has loaded data, for example from the disk. */
const MAX_INIT_FIELDS = 256;

/**
 * The fields of a state, and of the objects in it. In a collection, only those count that its first records have in common.
 * @param {any} state
 * @returns {Field[]}
 */
export function fieldsOf(state) {
  const seen = new Set();
  /** @type {(values: any[], parent: Field) => Field[]} */
  const below = (values, parent) => {
    const objects = values.filter((it) => typeof it === 'object' && it !== null && (parent.length < TOP_LEVELS || (!seen.has(it) && seen.add(it))));
    if (objects.length === 0 || parent.length === MAX_DEPTH) return [];
    if (objects.every((it) => isRecord(it) && (parent.length === 0 || Object.keys(it).length <= MAX_MEMBERS))) {
      const names = Object.keys(objects[0]).filter((name) => objects.every((it) => Object.hasOwn(it, name)));
      return names.flatMap((name) => [[...parent, name], ...below(objects.map((it) => it[name]), [...parent, name])]);
    }
    const members = [];
    for (const object of objects) {
      for (const member of membersOf(object)) if (members.push(member) >= MAX_MEMBERS) return below(members, [...parent, null]);
    }
    return below(members, [...parent, null]);
  };
  return isRecord(state) ? below([state], []) : [];
}

/** @type {(container: any) => Iterable<any>} */
const membersOf = (container) => (container instanceof Map ? container.values() : isRecord(container) ? Object.values(container) : Array.isArray(container) ? container : []);

/**
 * A step to each member of an initial container. It also finds the corresponding member of a saved one.
 * @param {any} container
 * @returns {Step[]}
 */
export function stepsOf(container) {
  if (container instanceof Map) return Array.from(container.keys(), (key) => (other) => (other instanceof Map ? other.get(key) : undefined));
  if (!Array.isArray(container)) return isRecord(container) ? Object.keys(container) : [];
  const orderIn = new Map([[container, container]]);
  return Object.keys(container).map((index) => (other) => {
    if (!orderIn.has(other)) orderIn.set(other, Array.isArray(other) ? inOrderOf(container, other) : []);
    return orderIn.get(other)[index];
  });
}

/**
 * The plugin may have sorted or rotated an array. If a field identifies its records, this restores their initial order.
 * @param {any[]} initial
 * @param {any[]} saved
 * @returns {any[]}
 */
function inOrderOf(initial, saved) {
  for (const name of initial.length > 1 && typeof initial[0] === 'object' ? Object.keys(initial[0] ?? {}) : []) {
    const [keys, byKey] = [initial.map((it) => it?.[name]), new Map(Array.from(saved, (it) => [it?.[name], it]))];
    const isKey = new Set(keys).size === keys.length && byKey.size === saved.length;
    if (isKey && keys.filter(byKey.has, byKey).length === Math.min(keys.length, saved.length)) return keys.map(byKey.get, byKey);
  }
  return saved;
}

/**
 * The members of a state that a field stands for.
 * @param {unknown} state
 * @param {Field} field
 * @returns {{ field: Step[], value: any }[]}
 */
export function placesOf(state, field) {
  let places = [{ field: [], value: state }];
  for (const name of field) {
    const below = places.flatMap((it) => (name === null ? stepsOf(it.value) : [name]).map((step) => ({ field: [...it.field, step], value: memberAt(it.value, step) })));
    places = below.filter(({ value }) => value !== undefined);
  }
  return places;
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
  // A level is listed whole or not at all, because a field that is left out would look new.
  const firstUnlisted = added.map((field) => field.length).sort((one, other) => one - other)[MAX_INIT_FIELDS] ?? Infinity;
  return added.filter((field) => field.length < firstUnlisted);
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
  const unknown = own.filter((field) => !known.has(nameOf(field)));
  // An optional field may start as `undefined`.
  const isUnset = (/** @type {Field} */ field) => placesOf(initial, field.slice(0, -1)).some(({ value }) => Object.hasOwn(Object(value), field.at(-1)));
  const removed = unknown.length > 0 ? inherited.filter((field) => valueAt(initial, field) === undefined && !isUnset(field)) : [];
  /** @type {(field: Field) => Step[][]} */
  const expanded = (field) => (field.includes(null) ? placesOf(initial, field).map((it) => it.field) : [field]);
  const added = removed.length > 0 ? unknown.flatMap(expanded) : [];
  if (added.length === 0) return undefined;
  const textAt = (/** @type {unknown} */ state, /** @type {Step[]} */ field) => textOf([valueAt(state, field)]);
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
 * @param {(Step | null)[]} field
 * @returns {any} for a field of a collection, its first value
 */
export function valueAt(state, field) {
  const at = field.indexOf(null);
  if (at < 0) return field.reduce(memberAt, state);
  const rest = field.slice(at + 1);
  for (const member of membersOf(valueAt(state, field.slice(0, at)))) {
    const value = valueAt(member, rest);
    if (value !== undefined) return value;
  }
  return undefined;
}

/** @type {(container: any, step: Step) => any} */
export function memberAt(container, step) {
  if (typeof step === 'function') return step(container);
  return isRecord(container) && Object.hasOwn(container, step) ? container[step] : undefined;
}

/**
 * @param {(Step | null)[]} field
 * @returns {string}
 */
export function nameOf(field) {
  return `state.${field.map((step) => (typeof step === 'string' ? step : '*')).join('.')}`;
}
