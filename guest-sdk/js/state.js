/*
 * The state that `node.state` declares. A swap refills the declared containers, so a variable that refers to one stays valid.
 */
import { fieldsOf, nameOf, valueAt } from './fields.js';
import { Encoder, LEAVES, addClass, create, decode, hasFields, kindOf, refill } from './types.js';

/** @typedef {import('./fields.js').Field} Field */

/**
 * What travels behind the JSON: the root's type, the table of types, the declared kind of each container, and the fields that no
 * longer hold their declared containers.
 * @typedef {{ type: number, table: import('./types.js').Type[], kinds: Record<string, string>, replaced: string[] }} Types
 */

const LISTS = ['Array', 'Set', 'Map'];

export class DeclaredState {
  /** @type {{ field: Field, name: string, value: any, kind: string }[]} The declared values that need a type, innermost first. */
  #declared;

  /**
   * @param {object} root
   * @param {Function[]} classes
   */
  constructor(root, classes) {
    this.root = root;
    const all = fieldsOf(root).reverse().map((field) => ({ field, name: nameOf(field), value: valueAt(root, field) }));
    const instances = [root, ...all.map(({ value }) => value)].filter((value) => kindOf(value) === undefined);
    for (const type of [...classes, ...instances.map((value) => value.constructor)]) addClass(type);
    if (!hasFields(kindOf(root))) throw new TypeError('node.state needs an object with fields, as in node.state({ values: new Set() })');
    this.#declared = all
      .map((it) => ({ ...it, kind: kindOf(it.value) }))
      .filter(({ kind }) => hasFields(kind) || [...LISTS, 'bigint', 'Date', 'Uint8Array'].includes(kind));
  }

  /** @returns {{ json: unknown, types: Types }} */
  encode() {
    const encoder = new Encoder();
    const json = encoder.encode(this.root);
    if (encoder.problems.size > 0) {
      const advice = 'keep such a value outside the state, or list a class without private fields in the option `classes` of node.state';
      throw new Error(`${[...encoder.problems.values()].slice(0, 10).join(', ')}; ${advice}`);
    }
    const kinds = Object.fromEntries(this.#declared.map(({ name, kind }) => [name, kind]));
    const replaced = this.#declared.filter(({ field, value }) => valueAt(this.root, field) !== value).map(({ name }) => name);
    return { json, types: { type: encoder.type, table: encoder.table, kinds, replaced } };
  }

  /**
   * Replaces the state with a saved one.
   * @param {unknown} json
   * @param {Types | undefined} types without them, each field gets the kind of its initial value
   * @param {((saved: any) => any) | undefined} convert
   * @param {(saved: any) => void} alignFields adds this version's new fields, and removes those that it no longer has
   * @returns {void}
   */
  load(json, types, convert, alignFields) {
    const reusable = this.#declared.filter(({ field, name, value, kind }) => {
      const isShared = Object.isFrozen(value) || this.#declared.some((other) => other.value === value && other.name !== name);
      return !(kind in LEAVES) && !isShared && valueAt(this.root, field) === value && !types?.replaced.includes(name);
    });
    // Filling a large set directly saves building it twice.
    const direct = reusable.filter(({ field, kind }) => !convert && field.length === 1 && (kind === 'Set' || kind === 'Map'));
    const decoded = types ? decode(json, types.type, types.table, Object.fromEntries(direct.map((it) => [it.field[0], it.value]))) : json;
    const saved = this.#withFields(convert ? convert(decoded) : decoded);
    alignFields(saved);
    for (const declared of this.#declared) {
      const { field, name, kind } = declared;
      let value = valueAt(saved, field);
      if (value === undefined || value === null || value === declared.value) continue;
      if (convert || types?.kinds[name] !== kind) value = withKind(value, kind, name);
      if (kindOf(value) === kind && reusable.includes(declared)) value = refill(declared.value, value);
      Reflect.set(Object(valueAt(saved, field.slice(0, -1))), field[field.length - 1], value);
    }
    if (saved !== this.root) refill(this.root, saved);
    // Go saves an empty slice or map as null.
    for (const { field, value, kind } of types || convert ? [] : reusable) {
      if (field.length === 1 && valueAt(this.root, field) === null) Reflect.set(this.root, field[0], refill(value, hasFields(kind) ? {} : []));
    }
  }

  /**
   * A state with one field can take over from a plugin that saved only that value.
   * @param {unknown} saved
   * @returns {unknown}
   */
  #withFields(saved) {
    if (hasFields(kindOf(saved))) return saved;
    const names = Object.keys(this.root);
    if (names.length !== 1) throw new Error('the saved state is not an object; increase the version, and add `convert`');
    return { [names[0]]: saved };
  }
}

/**
 * Converts a value to the kind that its field is declared with.
 * @param {any} value
 * @param {string} kind
 * @param {string} path
 * @returns {unknown}
 */
function withKind(value, kind, path) {
  const own = kindOf(value);
  if (own === kind) return value;
  if (kind in LEAVES) return LEAVES[kind][1](own === 'raw' ? value.rawJSON : value);
  const isList = LISTS.includes(own) && (kind !== 'Map' || [...value].every((pair) => Array.isArray(pair) && pair.length === 2));
  if (hasFields(kind) ? hasFields(own) : isList) return create(kind, value);
  throw new Error(`${path} was saved as ${own}, and is now declared as ${kind}; increase the version, and add \`convert\``);
}
