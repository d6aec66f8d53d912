/*
 * Converts a declared state to JSON and a table of types, as wit/state.md specifies. It never fails: a value that cannot be saved
 * becomes a marker, and the successor decides whether that is a loss.
 */
import { picture } from '../console.js';
import { rawValues } from '../fidelity.js';
import { hasHiddenState, pluginCode } from './code.js';
import { LEAVES, className, classes, hasFields, hasMembers, isAccessor, isTask, kindOf, stepTo } from './kinds.js';
import { pack } from './packing.js';

/** @typedef {[kind: string, ...details: any[]]} Type A row of the table. */

/**
 * @typedef {object} Context
 * @property {Map<unknown, string>} names the top-level constants
 * @property {Map<unknown, string>} origins the path at which each function was when the node started
 * @property {Set<unknown>} declared the containers that a successor refills, so that their getters stay
 * @property {Set<unknown>} handles the SDK's own objects
 * @property {Map<unknown, Set<string>>} excluded the excluded fields, by their object or its prototype
 */

/** @typedef {{ parent?: object, members?: unknown[], finish: (runs: any[]) => unknown }} Parts `finish` needs the members converted. */

/** Deeper values would exhaust the engine's stack. */
const MAX_DEPTH = 200;

/** A row with more numbers is packed. */
const MAX_UNPACKED = 64;

/** A container with more members first tries the faster path. */
const MANY = 16;

/** The faster path checks at most this many members at once. */
const MAX_BATCH = 4096;

/** A shared container with more members is written only once. */
const MAX_COPIED = 256;

const MAX_WARNINGS = 10;

/** The kinds of format 1, apart from classes. */
const FIRST_KINDS = new Set(['Object', 'Dictionary', 'Array', 'Set', 'Map', 'bigint', 'number', 'undefined', 'Date', 'Uint8Array', 'Message']);

export const EXCLUDE_ADVICE = 'keep it outside the state, or name its field in the option `exclude` of node.state';

/** These stand for the values of fields that are not read. */
const [EXCLUDED, GETTER] = [Symbol('excluded'), Symbol('getter')];

const { getPrototypeOf, keys: keysOf, values: valuesOf, prototype: OBJECT } = Object;
const ARRAY = Array.prototype;

/**
 * An object needs a number from its first occurrence on, so a state with shared objects takes a second pass.
 * @param {object} root
 * @param {Context} context
 * @returns {Encoder}
 */
export function encodeState(root, context) {
  const first = new Encoder(root, context, new Set());
  return first.repeated.size > 0 ? new Encoder(root, context, first.repeated) : first;
}

/** @type {(one: object, other: object, context: Context) => boolean} */
export const haveSameJson = (one, other, context) => JSON.stringify(encodeState(one, context).json) === JSON.stringify(encodeState(other, context).json);

/** @type {(value: object, context: Context) => Set<string> | undefined} */
export const excludedFrom = (value, { excluded }) => excluded.get(value) ?? excluded.get(getPrototypeOf(value));

/** Converts one state. */
class Encoder {
  /** @type {Type[]} */
  table = [['']];
  /** The type of the value that was last converted. */
  type = 0;
  /** Whether a reader of format 1 would change the state. */
  needsFormat2 = false;
  /** @type {number[]} For each reference, the number of its anchor minus that of the previous one. */
  references = [];
  /** @type {Set<object>} The objects that need an anchor. */
  repeated = new Set();
  /** @type {Map<string, string>} One sentence for each field of the root and each problem. */
  warnings = new Map();
  /** @type {string[]} The warnings about data that has no marker. */
  losses = [];
  /** @type {string | undefined} Something that a reader of the JSON alone would lose. */
  caveat;
  #context;
  #shared;
  #seen;
  #lastReference = 0;
  /** @type {Map<object, { number: number, copy: unknown, references: number }>} */
  #anchors = new Map();
  /** @type {Map<string, number>} */
  #rows = new Map();
  /** @type {any[]} The containers around the current value. */
  #parents = [];
  /** @type {number[]} Its position in each. */
  #positions = [];

  /**
   * @param {object} root
   * @param {Context} context
   * @param {Set<object>} shared
   */
  constructor(root, context, shared) {
    this.#context = context;
    this.#shared = shared;
    this.#seen = new Set([...shared, ...context.names.keys()]);
    this.json = this.#encode(root);
  }

  /** @type {(value: any) => unknown} */
  #encode(value) {
    const kind = kindOf(value);
    if (kind === 'raw') {
      rawValues.count++;
      return this.#typed(value, ['']);
    }
    if (value === EXCLUDED) return this.#typed(null, ['excluded']);
    if (!(hasMembers(kind) || kind in LEAVES) || this.#context.handles.has(value)) return this.#markerFor(value);
    if (typeof value !== 'object') return this.#typed(LEAVES[kind][0](value), [kind]);
    if (this.#parents.length >= MAX_DEPTH && !this.#anchors.has(value)) return this.#marker(`nested more than ${MAX_DEPTH} levels deep`, 'data');
    let anchor;
    if (this.#seen.has(value)) {
      if (this.#anchors.has(value) || !(this.#shared.has(value) || this.#context.names.has(value))) return this.#reference(value);
      anchor = { number: this.#anchors.size, copy: null, references: this.references.length };
      this.#anchors.set(value, anchor);
    }
    if (!anchor) this.#seen.add(value);
    // The engine's stack has room for only two calls at each level.
    const { parent = value, members, finish } = this.#partsOf(value, kind);
    const json = finish(members ? this.#encodeMembers(parent, members) : []);
    if (!anchor) return json;
    // Copies inside copies could grow exponentially.
    if (anchor.references === this.references.length && (members?.length ?? value.size ?? 0) <= MAX_COPIED) anchor.copy = json;
    return this.#typed(json, ['anchor', this.type, this.#context.names.get(value) ?? '']);
  }

  /** @type {(value: object) => unknown} */
  #reference(value) {
    const anchor = this.#anchors.get(value);
    if (anchor) {
      this.references.push(anchor.number - this.#lastReference);
      this.#lastReference = anchor.number;
      if (anchor.copy === null || !Object.isFrozen(value)) this.caveat ??= `${this.#path()} is an object that the state refers to twice`;
    } else {
      this.repeated.add(value);
    }
    return this.#typed(anchor?.copy ?? null, ['reference']);
  }

  /** @type {(value: any, kind: string) => Parts} */
  #partsOf(value, kind) {
    if (hasFields(kind)) return this.#fieldsOf(value, kind);
    if (kind === 'Message') return this.#partsOfMessage(value);
    if (kind === 'Array') {
      const members = valuesOf(value);
      const isDense = members.length === value.length && (!value.includes(undefined) || keysOf(value).at(-1) === String(value.length - 1));
      if (isDense) return { members, finish: (runs) => this.#typed(members, [kind, ...runs]) };
      this.caveat ??= `${this.#path()} is an array with holes or properties`;
      return this.#fieldsOf({ ...value, length: value.length }, 'Sparse');
    }
    if (ArrayBuffer.isView(value)) {
      if (this.#seen.has(value.buffer)) this.#lose('shares its buffer with another array', 'copy it with `slice`');
      this.#seen.add(value.buffer);
    } else if (keysOf(value).length > 0) {
      this.#lose(`is a ${kind} with properties of its own`, 'keep those in an object');
    }
    if (kind in LEAVES) return { finish: () => this.#typed(LEAVES[kind][0](value), [kind]) };
    const members = [...value];
    const hasPlainKeys = kind === 'Map' && members.length > MANY && this.#arePlain([...value.keys()], 0);
    const type = hasPlainKeys ? this.#commonType([...value.values()]) : undefined;
    if (type === undefined) return { members, finish: (runs) => this.#typed(members, [kind, ...runs]) };
    return { finish: () => this.#typed(members, type === 0 ? [kind] : [kind, this.#numberOf(['Array', 0, 1, type])]) };
  }

  /** @type {(message: any) => Parts} The plugin may have changed the body, or added fields. */
  #partsOfMessage(message) {
    const { body, ...fields } = message;
    this.needsFormat2 ||= picture(body) !== picture(message.constructor.from(message).body);
    return this.#fieldsOf({ ...message.toJSON(), ...fields, '~body': body }, 'Message');
  }

  /** @type {(value: any, kind: string) => Parts} */
  #fieldsOf(value, kind) {
    const { excluded, declared } = this.#context;
    const left = excluded.size > 0 ? excludedFrom(value, this.#context) : undefined;
    const isUnusual = pluginCode.mayHaveUnusualProperties && !declared.has(value);
    const names = keysOf(value);
    if (pluginCode.mayHaveUnusualProperties && Reflect.ownKeys(value).length > names.length) this.#checkHidden(value);
    if (classes.has(kind)) this.#checkClass(value, kind);
    const members = left || isUnusual
      ? names.map((name) => (left?.has(name) ? EXCLUDED : isUnusual && isAccessor(value, name) ? GETTER : value[name]))
      : valuesOf(value);
    const finish = (/** @type {any[]} */ runs) => {
      if (runs.length === 0 && value.toJSON === undefined) return this.#typed(value, [kind]);
      const json = Object.create(null);
      // A prefix would move an integer key to another position.
      const keys = left ? names.map((name) => (left.has(name) && !/^\d+$/.test(name) ? `~${name}` : name)) : names;
      for (let index = 0; index < keys.length; index++) json[keys[index]] = members[index];
      return this.#typed(json, [kind, ...runs]);
    };
    return { parent: value, members, finish };
  }

  /** @type {(value: object) => void} A declared container keeps the hidden properties of the new version. */
  #checkHidden(value) {
    const isLost = !this.#context.declared.has(value) || Object.getOwnPropertySymbols(value).some((key) => typeof value[key] !== 'function');
    if (isLost) this.#lose('has a symbol as a key, or a property that is not enumerable', 'use an ordinary field');
  }

  /** @type {(value: object, kind: string) => void} */
  #checkClass(value, kind) {
    const { privateField, privateMethod, isListed } = classes.get(kind);
    if (privateField) this.#lose(`has the private field ${privateField} of ${kind}`, 'make it an ordinary field');
    else if (this.#context.origins.has(value)) return;
    else if (privateMethod) this.#warn(`has the private method ${privateMethod} of ${kind}`, 'make it an ordinary method');
    else if (!isListed && pluginCode.isKnown) this.#warn(`is an instance of the unlisted ${kind}`, 'list it in the option `classes` of node.state');
  }

  /**
   * Converts the members in place, and returns their types. The result is empty if all have type 0.
   * @param {object} parent
   * @param {unknown[]} members
   * @returns {import('./packing.js').Packed}
   */
  #encodeMembers(parent, members) {
    const common = members.length > MANY ? this.#commonType(members) : undefined;
    if (common !== undefined) return common === 0 ? [] : [common];
    const depth = this.#parents.push(parent) - 1;
    const runs = [];
    let current = 0;
    let start = 0;
    for (let index = 0; index < members.length; index++) {
      const member = members[index];
      let type = 0;
      if (!(typeof member === 'number' ? member * 0 === 0 && 1 / member !== -Infinity : typeof member === 'string' || typeof member === 'boolean' || member === null)) {
        this.#positions[depth] = index;
        members[index] = this.#encode(member);
        type = this.type;
      }
      if (type === current) continue;
      if (index > 0) runs.push(current, index - start);
      current = type;
      start = index;
    }
    if (current !== 0 || runs.length > 0) runs.push(current);
    this.#parents.pop();
    if (runs.length <= MAX_UNPACKED) return runs;
    this.needsFormat2 = true;
    return pack(runs);
  }

  /** @type {(values: any[]) => number | undefined} The type of values that are plain, or instances of one class with plain fields. */
  #commonType(values) {
    const [kind, levels] = [kindOf(values[0]), Math.max(0, Math.min(8, MAX_DEPTH - 2 - this.#parents.length))];
    if (!classes.has(kind)) return this.#arePlain(values, levels) ? 0 : undefined;
    const { prototype, isListed, privateField, privateMethod } = classes.get(kind);
    const isUsual = isListed && !privateField && !privateMethod && !('toJSON' in prototype) && !this.#context.excluded.has(prototype);
    return isUsual && values.every((it) => it && getPrototypeOf(it) === prototype) && this.#arePlain(values, levels, prototype) ? this.#numberOf([kind]) : undefined;
  }

  /**
   * Whether JSON keeps all these values as they are, and none is shared. Most of a large state is like that.
   * @param {any[]} values
   * @param {number} depth
   * @param {object} [outer] the prototype of the values themselves
   * @returns {boolean}
   */
  #arePlain(values, depth, outer = OBJECT) {
    const [seen, { excluded }] = [this.#seen, this.#context];
    /** @type {object[][]} */
    const added = [];
    /** @type {(batch: any[]) => boolean} */
    const visit = (batch) => {
      let objects = objectsIn([batch], OBJECT);
      for (let level = 0; objects?.length > 0; level++) {
        if (level === depth || objects.some(seen.has, seen) || (excluded.size > 0 && objects.some(excluded.has, excluded))) return false;
        const size = seen.size + objects.length;
        added.push(objects);
        objects.forEach(seen.add, seen);
        if (seen.size !== size) return false;
        objects = objectsIn(objects, level === 0 ? outer : OBJECT);
      }
      return objects !== undefined;
    };
    // The batches grow, so a value that is not plain wastes little work.
    for (let start = 0, length = MANY; start < values.length; start += length, length = Math.min(4 * length, MAX_BATCH)) {
      if (visit(values.slice(start, start + length))) continue;
      for (const objects of added) objects.forEach(seen.delete, seen);
      return false;
    }
    return true;
  }

  /** @type {(value: any) => unknown} */
  #markerFor(value) {
    const { names, origins, handles } = this.#context;
    if (value === GETTER) return this.#marker('a getter', 'code', '', origins.get(this.#parents.at(-1)));
    if (handles.has(value)) return this.#typed(null, ['marker', 'an object of the SDK', 'code', names.get(value), '']);
    if (typeof value === 'function' && origins.has(value) && !names.has(value) && hasHiddenState(value)) return this.#marker('a function with its own variables', 'data');
    if (typeof value !== 'object') return this.#marker(`a ${typeof value}`, 'code', names.get(value), origins.get(value));
    if (isTask(value)) return this.#marker('then' in value ? 'a promise' : 'a timer', 'task', '', origins.get(value));
    return this.#marker(`an instance of ${className(value.constructor)}`, 'data');
  }

  /** @type {(description: string, role: string, name?: string, origin?: string) => unknown} */
  #marker(description, role, name = '', origin = '') {
    this.#warn(`is ${description}`, EXCLUDE_ADVICE, name || origin || (role === 'code' && !pluginCode.isKnown) ? "replaces with the new version's own, if it has one" : undefined);
    this.caveat ??= `${this.#path()} is ${description}`;
    return this.#typed(null, ['marker', description, role, name, origin]);
  }

  /** @type {(json: unknown, row: Type) => unknown} */
  #typed(json, row) {
    this.type = this.#numberOf(row);
    return json;
  }

  /** @type {(row: Type) => number} */
  #numberOf(row) {
    const key = row.length === 1 ? row[0] : row.join('\n');
    if (key === 'Object' || key === 'Array' || key === '') return 0;
    if (!this.#rows.has(key)) {
      this.#rows.set(key, this.table.push(row) - 1);
      this.needsFormat2 ||= !FIRST_KINDS.has(row[0]) && !classes.has(row[0]);
    }
    return this.#rows.get(key);
  }

  /** @type {(problem: string, advice: string, effect?: string) => void} */
  #warn(problem, advice, effect = 'cannot keep') {
    const key = `${this.#positions[0]} ${problem}`;
    if (!this.warnings.has(key) && this.warnings.size < MAX_WARNINGS) this.warnings.set(key, `${this.#path()} ${problem}, which a swap ${effect}; ${advice}`);
  }

  /** @type {(problem: string, advice: string) => void} */
  #lose(problem, advice) {
    this.#warn(problem, advice);
    this.needsFormat2 = true;
    this.caveat ??= `${this.#path()} ${problem}`;
    if (!this.losses.some((loss) => loss.includes(problem))) this.losses.push(`${this.#path()} ${problem}, which a swap cannot keep: ${advice}`);
  }

  /** @returns {string} */
  #path() {
    const steps = this.#parents.slice(0, 12).map((parent, depth) => {
      const [outer, position] = [this.#parents[depth - 1], this.#positions[depth]];
      if (parent instanceof Map) return '';
      if (outer instanceof Map) return position === 0 ? '.keys()' : stepTo(outer, parent[0]);
      return stepTo(parent, hasFields(kindOf(parent)) ? keysOf(parent)[position] : position);
    });
    return `state${steps.join('')}`.toWellFormed();
  }
}

/**
 * The objects among the members of plain containers, or `undefined` if a container or a member is not plain. One loop for a whole
 * level is several times faster than a call for each value.
 * @param {any[]} containers
 * @param {object} expected the prototype of those that are not arrays
 * @returns {object[] | undefined}
 */
function objectsIn(containers, expected) {
  const { mayHaveUnusualProperties } = pluginCode;
  const objects = [];
  let count = 0;
  for (let at = containers.length; at--;) {
    let members = containers[at];
    const prototype = getPrototypeOf(members);
    if (prototype === ARRAY) {
      if (valuesOf(members).length !== members.length) return undefined;
    } else {
      if (prototype !== expected || (mayHaveUnusualProperties && !isOrdinary(members))) return undefined;
      members = valuesOf(members);
    }
    for (let index = members.length; index--;) {
      const member = members[index];
      const type = typeof member;
      if (type === 'string') continue;
      if (type === 'number') {
        if (member ? member - member === 0 : 1 / member > 0) continue;
        return undefined;
      }
      if (type === 'object') {
        if (member !== null) objects[count++] = member;
      } else if (type !== 'boolean') {
        return undefined;
      }
    }
  }
  return objects;
}

/** @type {(object: object) => boolean} Whether an object has neither a getter nor a hidden property. */
function isOrdinary(object) {
  const names = keysOf(object);
  return Reflect.ownKeys(object).length === names.length && !names.some(Reflect.get(OBJECT, '__lookupGetter__'), object);
}
