/*
 * Verifies that a swap preserves the values in a state which JSON replaces: maps, sets, class instances, NaN and so on.
 *
 * `load` gets plain JSON values, and the plugin converts them back. To check that it did, the predecessor notes where its state
 * has such values, and the successor looks at the same places in its own state after `load`.
 *
 * The notes follow the JSON text as one line of spaces and tabs, so every other SDK and release reads the state as before.
 */
import { decode, encode } from './utf8.js';

/** @typedef {[notes: Note[], fields: string[][], hasOnlyDoubles: boolean, initFields?: string[][], types?: import('./state/declared.js').Types]} Attachment */

/** @typedef {(string | null)[]} Path Names of members. `null` stands for all members or elements. */

/** @typedef {[path: Path, kind: string, becomes: string, count: number]} Note Values that JSON turns into another type. */

const LANGUAGE = 'js';

/** The spaces and tabs of each byte. */
const BLANKS = Array.from({ length: 256 }, (_, byte) => byte.toString(2).padStart(8, '0').replaceAll('0', ' ').replaceAll('1', '\t'));
const BYTES = new Map(BLANKS.map((blanks, byte) => [blanks, byte]));

/** @type {(value: unknown) => boolean} TypeScript does not declare this function yet. */
export const isRawJson = /** @type {any} */ (JSON).isRawJSON;

/** An object with more members is a collection: they share one path. */
const MAX_FIELDS = 32;

/** The keys of a longer array take too long to list. */
const MAX_LISTED_LENGTH = 1000;

/** JSON.stringify allows more, but a successor could not parse it. This also ends the walk through a cycle. */
const MAX_DEPTH = 544;

/** The depth to which `isPlain` looks. It repeats its walk at each level above a value that is not plain. */
const MAX_PLAIN_DEPTH = 4;

/** Stands for `undefined` in an array, which becomes null. As the value of a member, it is the same as no member. */
const HOLE = Symbol('undefined');

/** Classes whose contents JSON cannot see, so that no `load` can restore them. */
const OPAQUE = [WeakMap, WeakSet, ArrayBuffer, DataView, Error];

/** The declaration of a private instance field, as esbuild prints it. */
const PRIVATE_FIELD = /^\s*(#[^\s=;(]+)(?: =|;)/m;

/** Counts the `JSON.rawJSON` objects that `notesOn` has seen. */
export const rawValues = { count: 0 };

/**
 * The notes on all values at a path, and below them. Throws an error that names each field that cannot be saved at all.
 * @param {any[]} values
 * @param {Path} path
 * @param {Note[]} [notes] the list to extend
 * @returns {Note[]}
 */
export function notesOn(values, path, notes = []) {
  /** @type {Set<string | undefined>} */
  const found = new Set();
  collectNotes(values, path, notes, found);
  const problems = [...found].filter((problem) => problem !== undefined);
  if (problems.length > 0) throw new Error(joinProblems(problems));
  return notes;
}

/**
 * @param {string[]} problems
 * @returns {string}
 */
function joinProblems(problems) {
  return (problems.length > MAX_FIELDS ? [...problems.slice(0, MAX_FIELDS), 'and more'] : problems).join('; ');
}

/**
 * @param {any[]} values
 * @param {Path} path
 * @param {Note[]} notes
 * @param {Set<string | undefined>} problems
 * @returns {void}
 */
function collectNotes(values, path, notes, problems) {
  if (path.length > MAX_DEPTH) throw new Error(`${nameOf(path.slice(0, 8))} is nested too deeply`);
  /** @type {Map<string, Note>} */
  const byKind = new Map();
  /** @type {Set<string>} */
  const names = new Set();
  const containers = [];
  let isCollection = false;
  for (const value of values) {
    if (isPlain(value, MAX_PLAIN_DEPTH)) continue;
    const kind = kindOf(value);
    const written = kind === undefined ? value : writtenFor(value);
    if (kind !== undefined) {
      const becomes = jsonTypeOf(written);
      let note = byKind.get(`${kind} ${becomes}`);
      if (note === undefined) {
        problems.add(whyUnwritable(value, kind, path));
        note = [path, kind, becomes, 0];
        byKind.set(`${kind} ${becomes}`, note);
        notes.push(note);
      }
      note[3]++;
    }
    if (isRawJson(written)) rawValues.count++;
    if (!isContainer(written)) continue;
    containers.push(written);
    if (isList(written)) problems.add(lostProperty(written, path));
    isCollection ||= isList(written) || names.size > MAX_FIELDS;
    if (!isCollection) for (const name of Object.keys(written)) names.add(name);
  }
  for (const step of isCollection || names.size > MAX_FIELDS ? [null] : names) {
    collectNotes(childrenOf(containers, step), [...path, step], notes, problems);
  }
}

/**
 * The whitespace that carries notes behind a JSON text.
 * @param {Note[]} notes
 * @param {string[][]} fields the fields that this version starts with
 * @param {boolean} hasOnlyDoubles
 * @param {string[][]} [initFields] the fields that its `init` adds
 * @param {import('./state/declared.js').Types} [types] those of a declared state
 * @returns {string}
 */
export function attach(notes, fields, hasOnlyDoubles, initFields, types) {
  const optional = [hasOnlyDoubles, initFields, types];
  while (optional.length > 0 && !optional.at(-1)) optional.pop();
  if (notes.length === 0 && fields.length === 0 && optional.length === 0) return '';
  return `\n${Array.from(encode(JSON.stringify([LANGUAGE, notes, fields, ...optional])), (byte) => BLANKS[byte]).join('')}`;
}

/**
 * The notes and fields behind a saved state. Another SDK's notes, and ordinary whitespace, count as none.
 * @param {string} text
 * @returns {Attachment}
 */
export function attachedTo(text) {
  const line = text.slice(text.trimEnd().length + 1);
  const bytes = new Uint8Array(line.length / 8).map((_, index) => BYTES.get(line.slice(8 * index, 8 * index + 8)));
  try {
    const [language, notes, fields, hasOnlyDoubles = false, initFields, types] = JSON.parse(decode(bytes));
    return language === LANGUAGE ? [notes, fields, hasOnlyDoubles, initFields ?? undefined, types] : [[], [], false];
  } catch {
    return [[], [], false];
  }
}

/**
 * The notes whose values a loaded state has only in their JSON form.
 * @param {unknown} state
 * @param {Note[]} notes
 * @returns {Note[]}
 */
export function lostNotes(state, notes) {
  return notes.filter(([path, , becomes, count]) => {
    const values = valuesAt(state, path);
    const plain = values.filter((value) => kindOf(value) === undefined);
    return values.length - plain.length < count && plain.some((value) => jsonTypeOf(value) === becomes);
  });
}

/**
 * @param {Note[]} lost
 * @returns {string} empty if nothing was lost
 */
export function describeLosses(lost) {
  const texts = lost.map(([path, kind, becomes]) => {
    const advice = becomes === 'null' ? 'give it a value' : 'convert it back';
    return `${nameOf(path)} has changed from ${kind} to a JSON ${becomes}: ${advice} in \`load\``;
  });
  return joinProblems([...new Set(texts)]);
}

/**
 * @param {unknown} state
 * @param {Path} path
 * @returns {any[]}
 */
export function valuesAt(state, path) {
  let values = [state];
  for (const step of path) values = childrenOf(values.map(writtenFor).filter(isContainer), step);
  return values;
}

/**
 * Whether JSON certainly brings a value back as it is. Most of a large state is like that, and this is much faster than notes.
 * @param {any} value
 * @param {number} depth
 * @returns {boolean}
 */
function isPlain(value, depth) {
  if (typeof value !== 'object') return typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value);
  if (value === null) return true;
  if (depth === 0 || value.toJSON !== undefined) return false;
  const prototype = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype && prototype !== Array.prototype) return false;
  const members = prototype === Array.prototype && value.length > MAX_LISTED_LENGTH ? value : Object.values(value);
  // The lengths differ if an array has holes or named properties.
  if (prototype === Array.prototype && members.length !== value.length) return false;
  for (let index = 0; index < members.length; index++) {
    const member = members[index];
    if (typeof member === 'string' || (typeof member === 'number' && member - member === 0)) continue;
    if (!isPlain(member, depth - 1)) return false;
  }
  return true;
}

/**
 * What a value is, if JSON does not bring it back as such.
 * @param {any} value
 * @returns {string | undefined}
 */
function kindOf(value) {
  if (value === HOLE) return 'undefined';
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : String(value);
  if (typeof value === 'bigint') return 'BigInt';
  if (typeof value === 'function' || typeof value === 'symbol') return typeof value;
  if (typeof value !== 'object' || value === null) return undefined;
  const prototype = Object.getPrototypeOf(value);
  if (prototype === null && isRawJson(value)) {
    const number = JSON.parse(value.rawJSON);
    const isAltered = typeof number === 'number' && String(number) !== value.rawJSON && Math.abs(number) >= 2 ** 53;
    return isAltered ? 'an exact number (see useExactNumbers)' : undefined;
  }
  if (prototype !== null && prototype !== Object.prototype && prototype !== Array.prototype) {
    return value.constructor?.name || 'a class instance';
  }
  return typeof value.toJSON === 'function' ? 'an object with toJSON' : undefined;
}

/**
 * What JSON.stringify writes in place of a value.
 * @param {any} value
 * @returns {any}
 */
function writtenFor(value) {
  return typeof value?.toJSON === 'function' ? value.toJSON() : value;
}

/**
 * @param {any} written
 * @returns {string}
 */
function jsonTypeOf(written) {
  if (isContainer(written)) return isList(written) ? 'array' : 'object';
  if (Number.isFinite(written) || isRawJson(written)) return 'number';
  return typeof written === 'string' || typeof written === 'boolean' ? typeof written : 'null';
}

/**
 * @param {unknown} written
 * @returns {boolean}
 */
function isContainer(written) {
  return typeof written === 'object' && written !== null && !isRawJson(written);
}

/**
 * @param {unknown} written
 * @returns {boolean}
 */
function isList(written) {
  return Array.isArray(written) || written instanceof Map || written instanceof Set;
}

/**
 * @param {any[]} containers
 * @param {string | null} step
 * @returns {any[]}
 */
function childrenOf(containers, step) {
  const children = [];
  for (const container of containers) {
    if (step !== null) {
      if (!isList(container)) children.push(Object.hasOwn(container, step) ? container[step] : undefined);
    } else if (isList(container)) {
      for (const element of container) children.push(element === undefined ? HOLE : element);
    } else {
      for (const member of Object.values(container)) children.push(member);
    }
  }
  return children;
}

/**
 * @param {any} value
 * @param {string} kind
 * @param {Path} path
 * @returns {string | undefined}
 */
function whyUnwritable(value, kind, path) {
  if (typeof value.toJSON === 'function') return undefined;
  const name = nameOf(path);
  if (typeof value === 'bigint') return `${name} is a BigInt: save it as a string, and convert it back in \`load\``;
  if (typeof value !== 'object') return undefined;
  if (path.length === 0 && typeof value.then === 'function') return '`save` must return the state, not a promise';
  if (OPAQUE.some((opaque) => value instanceof opaque)) {
    return `${name} has class ${kind}, whose contents JSON cannot see: convert it in \`save\`, or leave it out`;
  }
  for (let prototype = Object.getPrototypeOf(value); prototype !== null; prototype = Object.getPrototypeOf(prototype)) {
    const field = PRIVATE_FIELD.exec(String(prototype.constructor))?.[1];
    if (field !== undefined) {
      return `${name}.${field} is private, so it would be lost: give ${kind} a toJSON method that returns what to keep`;
    }
  }
  return undefined;
}

/**
 * Describes an array, a map or a set that also has named properties, as after `map[key] = value`.
 * @param {any} list
 * @param {Path} path
 * @returns {string | undefined}
 */
function lostProperty(list, path) {
  if (list.length > MAX_LISTED_LENGTH) return undefined;
  const last = Object.keys(list).at(-1);
  if (last === undefined || (Array.isArray(list) && String(Number(last) >>> 0) === last)) return undefined;
  return `${nameOf([...path, last])} is a property of an array, a map or a set, so it would be lost: use an object`;
}

/**
 * @param {Path} path
 * @returns {string}
 */
function nameOf(path) {
  return `state${path.map((step) => (step === null ? '[*]' : `.${step}`)).join('')}`;
}
