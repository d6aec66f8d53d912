/*
 * Converts a declared state to JSON and back. The JSON is what `save` would return by hand, such as an array for a set, so other
 * versions and languages can read it. A table of types travels behind it, and restores each value exactly.
 */
import { isRawJson, rawValues } from './fidelity.js';
import { Message } from './node.js';

/**
 * A row of the table: the kind of a value, and then pairs of a type and a count, which cover its members in order. The last type has
 * no count. Types are numbered by their rows, and row 0 is any value that JSON keeps as it is.
 * @typedef {[string, ...number[]]} Type
 */

/** Deeper values would exhaust the engine's stack. */
const MAX_DEPTH = 200;

/** @type {Map<unknown, string>} */
const KINDS = new Map([Object, Array, Set, Map, Date, Uint8Array].map((type) => [type.prototype, type.name]));
KINDS.set(null, 'Dictionary');

/** @type {Map<string, object>} The prototypes of the plugin's classes, by kind. */
const classes = new Map();

/**
 * For each kind without members, the conversions to JSON and back.
 * @type {Record<string, [(value: any) => unknown, (json: any) => unknown]>}
 */
export const LEAVES = {
  bigint: [String, BigInt],
  number: [String, Number],
  undefined: [() => null, () => undefined],
  Date: [(date) => date.toJSON(), (json) => new Date(json ?? Number.NaN)],
  Uint8Array: [(bytes) => [...bytes], (json) => Uint8Array.from(json)],
  Message: [(message) => message.toJSON(), (json) => Message.from(json)],
};

/**
 * Lets the state hold instances of a class, if all their data is in ordinary fields.
 * @param {Function} type
 * @returns {void}
 */
export function addClass(type) {
  for (let base = type; base !== Function.prototype; base = Object.getPrototypeOf(base)) {
    if (typeof base !== 'function' || /\[native code\]|^\s*#[\w$]+\s*[=;]/m.test(String(base))) return;
  }
  // esbuild adds an underscore to the name of a class that refers to itself.
  const kind = `class ${type.name.replace(/^_/, '')}`;
  if (classes.has(kind) || 'then' in type.prototype) return;
  classes.set(kind, type.prototype);
  KINDS.set(type.prototype, kind);
}

/**
 * The name of a value's kind, or `undefined` for an instance of an unknown class.
 * @param {unknown} value
 * @returns {string | undefined}
 */
export function kindOf(value) {
  if (typeof value !== 'object' || value === null) return typeof value;
  const kind = KINDS.get(Object.getPrototypeOf(value));
  if (kind === 'Dictionary' && isRawJson(value)) return 'raw';
  return kind ?? (value instanceof Message ? 'Message' : undefined);
}

/** @type {(kind: string | undefined) => boolean} Whether values of this kind become JSON objects. */
export const hasFields = (kind) => kind === 'Object' || kind === 'Dictionary' || classes.has(kind);

/** Converts one state. */
export class Encoder {
  /** @type {Type[]} */
  table = [['']];
  /** The type of the value that was last converted. */
  type = 0;
  /** @type {Map<string, string>} For each reason why values cannot be saved, the path of the first. */
  problems = new Map();
  /** @type {Map<string, number>} */
  #rows = new Map();
  /** @type {any[]} The containers around the current value. */
  #parents = [];
  /** @type {number[]} Its position in each. */
  #positions = [];

  /**
   * @param {any} value
   * @returns {unknown}
   */
  encode(value) {
    const kind = kindOf(value);
    const isObject = hasFields(kind);
    if (!isObject && kind !== 'Array' && kind !== 'Set' && kind !== 'Map') return this.#encodeLeaf(value, kind);
    if (this.#parents.includes(value)) return this.#refuse('contains itself');
    if (this.#parents.length === MAX_DEPTH) return this.#refuse('is nested too deeply');
    const members = isObject ? Object.values(value) : [...value];
    const runs = this.#encodeMembers(value, members);
    if (runs.length === 0 && (kind === 'Object' || kind === 'Array')) {
      this.type = 0;
      return value;
    }
    this.#setType([kind, ...runs]);
    return isObject ? Object.fromEntries(Object.keys(value).map((name, index) => [name, members[index]])) : members;
  }

  /**
   * Converts the members in place, and returns their types. The result is empty if all have type 0.
   * @param {object} parent
   * @param {unknown[]} members
   * @returns {number[]}
   */
  #encodeMembers(parent, members) {
    const depth = this.#parents.push(parent) - 1;
    const runs = [];
    let current = 0;
    let start = 0;
    for (let index = 0; index < members.length; index++) {
      const member = members[index];
      let type = 0;
      if (!(typeof member === 'number' ? member * 0 === 0 : typeof member === 'string' || typeof member === 'boolean' || member === null)) {
        this.#positions[depth] = index;
        members[index] = this.encode(member);
        type = this.type;
      }
      if (type === current) continue;
      if (index > 0) runs.push(current, index - start);
      current = type;
      start = index;
    }
    if (current !== 0 || runs.length > 0) runs.push(current);
    this.#parents.pop();
    return runs;
  }

  /** @type {(value: any, kind: string | undefined) => unknown} */
  #encodeLeaf(value, kind) {
    this.type = 0;
    if (kind === 'raw') {
      rawValues.count++;
      return value;
    }
    if (kind === undefined || !(kind in LEAVES)) return this.#refuse(kind ? `is a ${kind}` : `is an instance of ${value.constructor?.name.replace(/^_/, '')}`);
    this.#setType([kind]);
    return LEAVES[kind][0](value);
  }

  /** @type {(row: Type) => void} */
  #setType(row) {
    const key = row.join();
    if (!this.#rows.has(key)) this.#rows.set(key, this.table.push(row) - 1);
    this.type = this.#rows.get(key);
  }

  /** @type {(problem: string) => null} */
  #refuse(problem) {
    const key = `${this.#positions[0]} ${problem}`;
    if (!this.problems.has(key)) this.problems.set(key, `state${this.#parents.slice(0, 12).map(this.#step, this).join('')} ${problem}`);
    // A walk through a graph with cycles could take exponential time.
    if (problem === 'contains itself') throw new Error(`${this.problems.get(key)}; refer to such a value by its key instead`);
    return null;
  }

  /** @type {(parent: any, depth: number) => string} */
  #step(parent, depth) {
    const position = this.#positions[depth];
    if (parent instanceof Map) return '';
    if (this.#parents[depth - 1] instanceof Map) return position === 0 ? '.keys()' : `.get(${String(parent[0])})`;
    return hasFields(kindOf(parent)) ? `.${Object.keys(parent)[position]}` : `[${position}]`;
  }
}

/**
 * Restores a value in place.
 * @param {any} json
 * @param {number} type
 * @param {Type[]} table
 * @param {any} [target] the container to refill, if it is a set or a map like the value
 * @returns {any}
 */
export function decode(json, type, table, target) {
  if (type === 0) return json;
  const [kind, ...runs] = table[type];
  if (kind in LEAVES) return LEAVES[kind][1](json);
  const names = Array.isArray(json) ? undefined : Object.keys(json);
  for (let run = 0, start = 0; run < runs.length; start += runs[run + 1], run += 2) {
    const end = run + 1 < runs.length ? start + runs[run + 1] : (names ?? json).length;
    for (let index = start; runs[run] !== 0 && index < end; index++) {
      const name = names ? names[index] : index;
      json[name] = decode(json[name], runs[run], table, target?.[name]);
    }
  }
  if (kind === 'Set' || kind === 'Map') return kindOf(target) === kind ? refill(target, json) : create(kind, json);
  return kind === 'Object' || kind === 'Array' ? json : create(kind, json);
}

/**
 * Creates a container from the elements, pairs or fields in `contents`.
 * @param {string} kind
 * @param {any} contents
 * @returns {object}
 */
export function create(kind, contents) {
  if (kind === 'Set') return new Set(contents);
  if (kind === 'Map') return new Map(contents);
  if (kind === 'Array') return [...contents];
  if (!hasFields(kind)) throw new Error(`the state has an instance of ${kind}; list that class in the option \`classes\` of node.state`);
  return Object.setPrototypeOf(contents, kind === 'Dictionary' ? null : (classes.get(kind) ?? Object.prototype));
}

/**
 * Replaces the contents of a container.
 * @param {any} target
 * @param {any} contents
 * @returns {object}
 */
export function refill(target, contents) {
  if (target instanceof Set) {
    target.clear();
    contents.forEach(target.add, target);
  } else if (target instanceof Map) {
    target.clear();
    for (const pair of contents) target.set(pair[0], pair[1]);
  } else if (Array.isArray(target)) {
    target.length = 0;
    for (const element of contents) target.push(element);
  } else {
    // A getter stays, and computes its value again.
    for (const name of Object.keys(target)) Reflect.deleteProperty(Object.getOwnPropertyDescriptor(target, name).get ? contents : target, name);
    // An assignment to this name would change the prototype.
    if (Object.hasOwn(contents, '__proto__')) Object.defineProperty(target, '__proto__', Object.getOwnPropertyDescriptor(contents, '__proto__'));
    Object.assign(target, contents);
  }
  return target;
}
