/* Rebuilds the values of a saved state from its JSON and its table of types (wit/state.md). `edits.js` fits them to this version. */
import { Message } from '../node.js';
import { LEAVES, create, findClass, kindOf, refill, setField } from './kinds.js';
import { unpack } from './packing.js';
import { outlineOf, scalarsOf } from './syntax.js';

/** @typedef {import('./declared.js').Types} Types */

/** @typedef {{ description?: string, role: string, name?: string, origin?: string }} Marker */

export class StateDecoder {
  /** @type {any[]} The shared objects, by their numbers. */
  anchors = [];
  /** @type {Map<object, string>} The objects that were top-level constants. */
  names = new Map();
  /** @type {Map<symbol, Marker>} A symbol takes the place of each value that was not saved. */
  markers = new Map();
  /** @type {Map<object, string>} The saved kinds of the instances whose classes have changed or need their constructors. */
  outdated = new Map();
  /** @type {Set<object>} The containers above those markers and instances. */
  unfinished = new Set();
  /** @type {{ kind: string, details: any[], prototype?: object, isOutdated?: boolean }[]} */
  #rows;
  #references;
  #lastReference = 0;

  /** @param {Partial<Types>} types */
  constructor({ table = [], rows = table, references = [], classes = {}, checksums = {}, classScalars = {} }) {
    this.#references = unpack(references).values();
    this.#rows = rows.map(([kind, ...rest]) => {
      const details = rest.some(Array.isArray) ? unpack(rest) : rest;
      if (!kind.startsWith('class ')) return { kind, details };
      const own = findClass(kind, checksums[kind]);
      const isSame = own && !own.privateField && !own.privateMethod && JSON.stringify(outlineOf(own.fields)) === JSON.stringify(classes[kind])
        && JSON.stringify(scalarsOf(own.fields)) === JSON.stringify(classScalars[kind] ?? scalarsOf(own.fields));
      return { kind, details, prototype: own?.prototype ?? Object.prototype, isOutdated: !isSame };
    });
  }

  /** @type {(marker: Marker) => symbol} */
  placeholder(marker) {
    const symbol = Symbol(marker.description);
    this.markers.set(symbol, marker);
    return symbol;
  }

  /**
   * Restores a value in place.
   * @param {any} json
   * @param {number} type
   * @param {any} [target] the empty set or map to fill, or an object with those for the value's fields
   * @returns {any}
   */
  decode(json, type, target) {
    if (type === 0) return json;
    const { kind, details, prototype, isOutdated } = this.#rows[type];
    if (prototype && !isOutdated && details.length === 0) return Object.setPrototypeOf(json, prototype);
    if (kind === 'Array') return this.#fill(json, json, type, undefined);
    if (kind === 'excluded') return this.placeholder({ role: kind });
    if (kind === 'marker') return this.placeholder({ description: details[0], role: details[1], name: details[2], origin: details[3] });
    if (kind === 'reference') {
      this.#lastReference += this.#references.next().value;
      return this.anchors[this.#lastReference];
    }
    const inner = kind === 'anchor' ? details[0] : type;
    // The object exists before its members, which may refer to it.
    const value = this.#create(json, inner, kind === 'anchor' ? undefined : target);
    if (kind === 'anchor') this.anchors.push(value);
    if (kind === 'anchor' && details[1]) this.names.set(value, details[1]);
    return this.#fill(value, json, inner, target);
  }

  /** @type {(json: any, type: number, target: any) => any} */
  #create(json, type, target) {
    const { kind, prototype, isOutdated } = this.#rows[type];
    if (isOutdated) this.outdated.set(json, kind);
    if (prototype) return Object.setPrototypeOf(json, prototype);
    if (kind === 'Object' || kind === 'Array' || kind === '') return json;
    if (kind in LEAVES) return LEAVES[kind][1](json);
    if (kind === 'Set' || kind === 'Map') return kindOf(target) === kind ? target : create(kind, []);
    if (kind === 'Message') return Message.from(json);
    if (kind === 'Sparse') return [];
    if (kind === 'Dictionary') return create(kind, json);
    throw new Error(`the state holds a ${kind}, which this SDK does not know; run \`host new .\` to update the SDK`);
  }

  /** @type {(value: any, json: any, type: number, target: any) => any} */
  #fill(value, json, type, target) {
    const { kind, details: runs } = this.#rows[type];
    const open = this.markers.size + this.outdated.size;
    const names = runs.length === 0 || Array.isArray(json) ? undefined : Object.keys(json);
    for (let run = 0, start = 0; run < runs.length; start += runs[run + 1], run += 2) {
      const end = run + 1 < runs.length ? start + runs[run + 1] : (names ?? json).length;
      const isExcluded = this.#rows[runs[run]].kind === 'excluded';
      for (let index = start; runs[run] !== 0 && index < end; index++) {
        const name = names ? names[index] : index;
        const member = this.decode(json[name], runs[run], target?.[name]);
        if (isExcluded && delete json[name]) setField(json, names[index].replace(/^~/, ''), member);
        else json[name] = member;
      }
    }
    if (this.markers.size + this.outdated.size > open) this.unfinished.add(value);
    if (kind === 'Set' || kind === 'Map') return refill(value, json);
    if (kind === 'Sparse') return Object.assign(value, json);
    if (kind !== 'Message') return value;
    const { request: _, '~body': body = value.body, ...fields } = json;
    return Object.assign(value, fields, { body });
  }
}
