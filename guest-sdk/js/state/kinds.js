/* The kinds of values that a declared state can hold, and the operations that all containers share. */
import { isRawJson } from '../fidelity.js';
import { Message } from '../node.js';
import { isBlank, pluginCode } from './code.js';
import { membersOfClass } from './syntax.js';

/**
 * A class of the plugin. `isListed` says whether a successor can find it without an instance.
 * @typedef {{ prototype: any, fields: import('./syntax.js').Template, privateField?: string, privateMethod?: string,
 *   checksum: number, isListed: boolean, example?: any }} Class
 */

const TYPED_ARRAYS = [
  Uint8Array, Int8Array, Uint8ClampedArray, Uint16Array, Int16Array, Uint32Array, Int32Array, Float32Array, Float64Array, BigInt64Array, BigUint64Array,
];

/** @type {Map<unknown, string | undefined>} */
const KINDS = new Map([Object, Array, Set, Map, Date, RegExp, ...TYPED_ARRAYS].map((type) => [type.prototype, type.name]));
KINDS.set(null, 'Dictionary');

/** @type {Map<string, Class>} By kind. */
export const classes = new Map();

/**
 * For each kind without members, the conversions to JSON and back.
 * @type {Record<string, [(value: any) => unknown, (json: any) => unknown]>}
 */
export const LEAVES = {
  bigint: [String, BigInt],
  number: [(number) => (number === 0 ? 0 : String(number)), (json) => (json === 0 ? -0 : Number(json))],
  undefined: [() => null, () => undefined],
  Date: [(date) => date.toJSON(), (json) => new Date(json ?? Number.NaN)],
  RegExp: [({ source, flags, lastIndex }) => [source, flags, lastIndex], ([source, flags, lastIndex]) => Object.assign(RegExp(source, flags), { lastIndex })],
};
const elementToJson = (/** @type {unknown} */ it) => (Object.is(it, -0) ? '-0' : Number.isFinite(it) ? it : String(it));
for (const type of /** @type {any[]} */ (TYPED_ARRAYS)) {
  LEAVES[type.name] = [(array) => (/^[FB]/.test(type.name) ? Array.from(array, elementToJson) : [...array]), (json) => type.from(json)];
}

/** @type {(type: any) => string} esbuild adds an underscore to the name of a class that refers to itself. */
export const className = (type) => String(type?.name ?? '').replace(/^_/, '');

/** @type {(value: object) => boolean} Whether this is a promise or a timer, which every swap ends. */
export const isTask = (value) => 'then' in value || 'unref' in value;

/**
 * Gives a class a kind, unless it extends a built-in class, whose data is not in fields.
 * @param {any} prototype
 * @returns {Class | undefined}
 */
export function classOf(prototype) {
  if (KINDS.has(prototype) || prototype === Message.prototype) return classes.get(KINDS.get(prototype));
  KINDS.set(prototype, undefined);
  const members = [];
  for (let base = prototype; base !== Object.prototype; base = Object.getPrototypeOf(base)) {
    if (base?.constructor?.prototype !== base || /\[native code\]/.test(Function.prototype.toString.call(base.constructor))) return undefined;
    members.unshift(membersOfClass(Function.prototype.toString.call(base.constructor)));
  }
  const kind = `class ${className(prototype.constructor)}`;
  if (classes.has(kind) || isTask(prototype)) return undefined;
  const fields = members.flatMap((it) => [...it.fields]);
  KINDS.set(prototype, kind);
  classes.set(kind, {
    prototype,
    fields: new Map(fields.filter(([name]) => name[0] !== '#')),
    privateField: fields.find(([name]) => name[0] === '#')?.[0],
    privateMethod: members.flatMap((it) => it.methods).find((name) => name[0] === '#'),
    checksum: [...Function.prototype.toString.call(prototype.constructor)].reduce((sum, letter) => (31 * sum + letter.charCodeAt(0)) | 0, 0),
    isListed: false,
  });
  return classes.get(kind);
}

/**
 * This version's class for a saved kind. esbuild numbers a name that two modules have, and that number can change.
 * @param {string} kind
 * @param {number} [checksum] that of the class's source
 * @returns {Class | undefined}
 */
export function findClass(kind, checksum) {
  const alike = [...classes].filter(([own]) => own.replace(/\d$/, '') === kind.replace(/\d$/, ''));
  const unchanged = alike.filter(([, it]) => it.checksum === checksum);
  return (unchanged.length === 1 ? unchanged[0][1] : classes.get(kind)) ?? (alike.length === 1 ? alike[0][1] : undefined);
}

/**
 * The name of a value's kind, or `opaque` for an object that cannot be saved.
 * @param {unknown} value
 * @returns {string}
 */
export function kindOf(value) {
  if (typeof value !== 'object' || value === null) return typeof value;
  const prototype = Object.getPrototypeOf(value);
  if (prototype === null && isRawJson(value)) return 'raw';
  return KINDS.get(prototype) ?? (value instanceof Message ? 'Message' : classOf(prototype) ? KINDS.get(prototype) : 'opaque');
}

/** @type {(kind: string) => boolean} Whether values of this kind become JSON objects. */
export const hasFields = (kind) => kind === 'Object' || kind === 'Dictionary' || classes.has(kind);

/** @type {(kind: string) => boolean} */
export const hasElements = (kind) => kind === 'Array' || kind === 'Set' || kind === 'Map';

/** @type {(kind: string) => boolean} */
export const hasMembers = (kind) => hasFields(kind) || hasElements(kind) || kind === 'Message';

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
  return Object.setPrototypeOf(contents, kind === 'Dictionary' ? null : (classes.get(kind)?.prototype ?? Object.prototype));
}

/** @type {(kind: string) => boolean} */
export const isScalar = (kind) => kind === 'number' || kind === 'string' || kind === 'boolean';

/**
 * Converts a value to the kind that its field is declared with, unless that would lose or invent data.
 * @param {any} value
 * @param {string} kind
 * @returns {{ value: unknown } | undefined}
 */
export function withKind(value, kind) {
  const own = kindOf(value);
  if (own === kind || (own === 'raw' && kind === 'number')) return { value };
  if (isScalar(kind)) {
    const converted = kind === 'number' ? Number(value) : String(value);
    const isExact = ['number', 'string', 'bigint'].includes(own) && String(converted) === String(value) && !Number.isNaN(converted);
    return kind !== 'boolean' && isExact ? { value: converted } : undefined;
  }
  if (kind in LEAVES) return leafOf(own === 'raw' ? value.rawJSON : value, kind);
  if (hasFields(kind) && hasFields(own)) return { value: create(kind, value) };
  if (hasMembers(own) && isBlank(value) && (hasElements(kind) || kind === 'Object')) return { value: create(kind, hasElements(kind) ? [] : {}) };
  // A set of a map's pairs could find none of them.
  const isList = hasElements(own) && hasElements(kind) && !(own === 'Map' && kind === 'Set');
  const isPair = (/** @type {unknown} */ it) => Array.isArray(it) && it.length === 2;
  return isList && (kind !== 'Map' || [...value].every(isPair)) ? { value: create(kind, value) } : undefined;
}

/** @type {(json: unknown, kind: string) => { value: unknown } | undefined} */
function leafOf(json, kind) {
  try {
    return { value: LEAVES[kind][1](json) };
  } catch {
    return undefined;
  }
}

/** @type {(object: object, name: string, value: unknown) => boolean} An assignment could call a setter, or change the prototype. */
export const setField = (object, name, value) => Reflect.defineProperty(object, name, { value, writable: true, enumerable: true, configurable: true });

/** @type {(object: object, name: string) => boolean} */
export const isAccessor = (object, name) => 'get' in (Object.getOwnPropertyDescriptor(object, name) ?? {});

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
    if (contents instanceof Map) for (const pair of contents) target.set(pair[0], pair[1]);
    else for (let index = 0; index < contents.length; index++) target.set(contents[index][0], contents[index][1]);
  } else if (Array.isArray(target)) {
    target.length = 0;
    // `Object.assign` keeps holes and properties, but is slow.
    if (contents.includes(undefined) || Object.values(contents).length !== contents.length) Object.assign(target, contents).length = contents.length;
    else for (let index = 0; index < contents.length; index++) target[index] = contents[index];
  } else {
    refillFields(target, contents);
  }
  return target;
}

/** @type {(target: any, contents: any) => void} */
function refillFields(target, contents) {
  const [names, { mayHaveUnusualProperties }] = [Object.keys(target), pluginCode];
  // A getter stays, and computes its value again.
  for (const name of names) Reflect.deleteProperty(mayHaveUnusualProperties && isAccessor(target, name) ? contents : target, name);
  const isEmpty = names.length === 0 || (!mayHaveUnusualProperties && Object.keys(target).length === 0);
  if (isEmpty && Object.getPrototypeOf(target) === Object.prototype && !Object.hasOwn(contents, '__proto__')) Object.assign(target, contents);
  // A sealed object accepts only the assignment.
  else for (const name of Object.keys(contents)) if (!setField(target, name, contents[name])) target[name] = contents[name];
}

/** @type {(container: unknown, key: any) => string} The last step of a member's path. */
export function stepTo(container, key) {
  if (container instanceof Map) return `.get(${Object(key) === key ? '…' : String(key).slice(0, 40)})`;
  return Array.isArray(container) || container instanceof Set ? `[${key}]` : `.${key.slice(0, 40)}`;
}

/**
 * Replaces each member of a container that is an object, a function or a symbol. The keys of a map count too.
 * @param {any} container
 * @param {(member: any, key: any) => unknown} change an entry of a set or a map is removed if this returns `undefined`
 * @returns {void}
 */
export function replaceMembers(container, change) {
  if (!(container instanceof Map || container instanceof Set)) {
    for (const name of Object.keys(container)) {
      const member = pluginCode.mayHaveUnusualProperties ? Object.getOwnPropertyDescriptor(container, name).value : container[name];
      if (typeof member === 'object' ? member === null : typeof member !== 'symbol' && typeof member !== 'function') continue;
      const result = change(member, name);
      if (result !== member) Reflect.set(container, name, result);
    }
    return;
  }
  let isChanged = false;
  const removed = {};
  const changed = (/** @type {unknown} */ member, /** @type {unknown} */ key) => {
    if (Object(member) !== member && typeof member !== 'symbol') return member;
    const result = change(member, key);
    isChanged ||= result !== member;
    return result === undefined ? removed : result;
  };
  if (container instanceof Map) {
    const pairs = Array.from(container, ([key, member]) => [changed(key, removed), changed(member, key)]);
    if (isChanged) refill(container, pairs.filter((pair) => !pair.includes(removed)));
  } else {
    const elements = Array.from(container, changed);
    if (isChanged) refill(container, elements.filter((element) => element !== removed));
  }
}
