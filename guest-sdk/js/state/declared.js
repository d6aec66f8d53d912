/*
 * The state that `node.state` declares. A swap refills the declared containers, so a variable that refers to one stays valid.
 */
import { fill, isNearRoot } from '../defaults.js';
import { fieldsOf, nameOf, placesOf, valueAt } from '../fields.js';
import { stringifyListing } from '../json.js';
import { linKv, lwwKv, seqKv } from '../kv.js';
import { node } from '../node.js';
import { pluginCode, readCode } from './code.js';
import { StateDecoder } from './decoder.js';
import { StateEdits, hasSameInputs } from './edits.js';
import { EXCLUDE_ADVICE, encodeState, haveSameJson } from './encoder.js';
import { LEAVES, classOf, classes, findClass, hasElements, hasFields, hasMembers, isScalar, kindOf, refill, replaceMembers, stepTo } from './kinds.js';
import { formerLiterals } from './literals.js';
import { pack } from './packing.js';
import { outlineOf, scalarsOf } from './syntax.js';

/** @typedef {import('../fields.js').Field} Field */
/** @typedef {import('./encoder.js').Type} Type */

/**
 * What travels behind the JSON. wit/state.md describes each member.
 * @typedef {{ type: number, table: Type[], kinds: Record<string, string>, replaced: string[], format?: number, rows?: Type[],
 *   root?: number, references?: import('./packing.js').Packed, classes?: Record<string, Record<string, string>>,
 *   literals?: Record<string, string>[], former?: Record<string, string>[], checksums?: Record<string, number>, losses?: string[], caveat?: string,
 *   scalars?: Record<string, string>, classScalars?: Record<string, Record<string, string>>, reset?: string[] }} Types
 */

/** A reader of format 1 refuses this table, and quotes its kind. */
const NEWER_FORMAT = { type: 1, table: /** @type {Type[]} */ ([[''], ['a newer SDK (run `host new .` to update this one)']]) };

/** The number of objects and functions of the initial state that are recorded. More than that are data from the disk. */
const MAX_ORIGINS = 2000;

const MAX_LOSSES = 10;

/** The kinds that `stringifyListing` writes as the encoder does, apart from classes. */
const LISTED_KINDS = ['', 'Object', 'Dictionary', 'Array', 'Set', 'Map'];

export class DeclaredState {
  /** @type {string[]} The warnings of the latest `encode`. */
  latestWarnings = [];
  hasLoadedPlainJson = false;
  /** @type {{ field: Field, name: string, value: any, kind: string }[]} The declared values that need a type, innermost first. */
  #declared;
  /** @type {{ field: Field, name: string, kind: string }[]} The declared numbers, strings and booleans. */
  #scalars;
  /** @type {Map<unknown, string>} */
  #origins = new Map();
  /** @type {string[][]} */
  #excluded;

  /**
   * @param {object} root
   * @param {any[]} listed classes, or example instances
   * @param {string[]} excluded
   */
  constructor(root, listed, excluded) {
    if (!Array.isArray(excluded) || excluded.some((path) => typeof path !== 'string')) {
      throw new TypeError("the option `exclude` of node.state needs a list of paths, as in ['cache', 'peers.*.timer']");
    }
    for (const it of listed) listClass(typeof it === 'function' ? it.prototype : Object.getPrototypeOf(it), typeof it === 'function' ? undefined : it);
    if (!hasFields(kindOf(root))) throw new TypeError('node.state needs an object with fields, as in node.state({ values: new Set() })');
    this.root = root;
    /** The fields of the declaration, without those that `init` adds. */
    this.fields = fieldsOf(root).filter((field) => !field.includes(null));
    this.#excluded = excluded.map((path) => path.replace(/(\.\*)+$/, '').split('.'));
    const all = this.fields.toReversed().map((field) => ({ field, name: nameOf(field), value: valueAt(root, field), kind: kindOf(valueAt(root, field)) }));
    this.#scalars = all.filter(({ kind }) => isScalar(kind));
    this.#declared = all.filter(({ kind }) => hasFields(kind) || hasElements(kind) || (kind in LEAVES && kind !== 'number' && kind !== 'undefined'));
    this.recordOrigins();
    Reflect.set(globalThis, 'glomersReadCode', this.#readCode.bind(this));
  }

  /** @type {(source: string, isWhole: boolean, values: Record<string, any>) => void} The build calls this after the top level. */
  #readCode(source, isWhole, values) {
    readCode(source, isWhole, values, (value) => value === this.root || this.#declared.some((it) => it.value === value));
    for (const [name, value] of Object.entries(values)) if (typeof value === 'function' && /^[A-Z]/.test(name)) listClass(value.prototype);
  }

  /** @type {(value: unknown) => boolean} Whether this is a declared container that is still at its place, and so is refilled. */
  holds(value) {
    return this.#declared.some((it) => it.value === value && !(it.kind in LEAVES) && valueAt(this.root, it.field) === value);
  }

  /** @returns {void} Records where the functions and objects of the initial state are. */
  recordOrigins() {
    this.#origins = new Map([[this.root, 'state']]);
    for (const [value, path] of /** @type {Map<any, string>} */ (this.#origins)) {
      const kind = kindOf(value);
      if (!hasMembers(kind) || this.#origins.size + (hasElements(kind) ? (value.size ?? value.length) : Object.keys(value).length) > MAX_ORIGINS) continue;
      listClass(Object.getPrototypeOf(value));
      replaceMembers(value, (member, key) => {
        if (!this.#origins.has(member)) this.#origins.set(member, path + stepTo(value, key));
        return member;
      });
    }
  }

  /** @type {(state: object) => import('./encoder.js').Context} */
  #context(state) {
    const declared = new Set([this.root, ...this.#declared.filter(({ field, value }) => valueAt(this.root, field) === value).map((it) => it.value)]);
    const handles = Object.entries({ ':node': node, ':linKv': linKv, ':seqKv': seqKv, ':lwwKv': lwwKv, ':console': console });
    const names = new Map();
    for (const [name, value] of [...handles, ...pluginCode.constants]) {
      const isRefilled = value === this.root || (declared.has(value) && !Object.isFrozen(value) && !/^[A-Z].*\./.test(name));
      if ((Object(value) === value || typeof value === 'symbol') && !isRefilled && !names.has(value)) names.set(value, name);
    }
    return { names, declared, origins: this.#origins, handles: new Set(handles.map(([, handle]) => handle)), excluded: this.#excludedIn(state) };
  }

  /** @type {(state: object) => Map<unknown, Set<string>>} */
  #excludedIn(state) {
    const excluded = new Map();
    for (const path of this.#excluded) {
      const base = path.length === 2 && findClass(`class ${path[0]}`)?.prototype;
      const holders = base
        ? Array.from(classes.values(), (it) => it.prototype).filter((it) => it === base || it instanceof base.constructor)
        : placesOf(state, path.slice(0, -1).map((step) => (step === '*' ? null : step))).map(({ value }) => Object(value));
      for (const holder of holders) excluded.set(holder, (excluded.get(holder) ?? new Set()).add(path.at(-1)));
    }
    for (const [holder, names] of excluded) excluded.get(Object.getPrototypeOf(holder))?.forEach(names.add, names);
    return excluded;
  }

  /** @returns {{ json: unknown, types: Types }} */
  encode() {
    const { json, type, table, needsFormat2, references, warnings, losses, caveat } = encodeState(this.root, this.#context(this.root));
    this.latestWarnings = [...warnings.values()];
    const encoded = needsFormat2 ? { ...NEWER_FORMAT, root: type, rows: table, references: pack(references), losses, caveat } : { type, table };
    return { json, types: this.#withDeclarations(encoded, table) };
  }

  /**
   * Saves a state that has just been loaded, without the walk of `encode`, which takes longer than writing it. That is possible if
   * this version declares the same types, and the JSON is still that which was loaded.
   * @type {(loaded: string, loadedTypes: Types | undefined) => { text: string, types: Types } | undefined}
   */
  ifUnchanged(loaded, loadedTypes) {
    if (!loadedTypes || loadedTypes.rows || !loadedTypes.table.every(([kind]) => LISTED_KINDS.includes(kind) || classes.has(kind))) return undefined;
    const types = this.#withDeclarations({ type: loadedTypes.type, table: loadedTypes.table }, loadedTypes.table);
    const declarations = (/** @type {Types} */ it) => JSON.stringify([it.kinds, it.scalars, it.checksums]);
    try {
      return declarations(types) === declarations(loadedTypes) && stringifyListing(this.root) === loaded ? { text: loaded, types } : undefined;
    } catch {
      // The start hook has added a cycle or a BigInt.
      return undefined;
    }
  }

  /** @type {(encoded: { type: number, table: Type[] }, table: Type[]) => Types} */
  #withDeclarations(encoded, table) {
    const used = table.map(([kind]) => kind).filter(classes.has, classes);
    return {
      ...encoded,
      kinds: Object.fromEntries(this.#declared.map(({ name, kind }) => [name, kind])),
      replaced: this.#declared.filter(({ field, value }) => valueAt(this.root, field) !== value).map(({ name }) => name),
      format: 2,
      classes: Object.fromEntries(used.map((kind) => [kind, outlineOf(classes.get(kind).fields)])),
      checksums: Object.fromEntries(used.map((kind) => [kind, classes.get(kind).checksum])),
      literals: pluginCode.outlines,
      former: [...formerLiterals.values()],
      scalars: Object.fromEntries(this.#scalars.map(({ name, kind }) => [name, kind])),
      classScalars: Object.fromEntries(used.map((kind) => [kind, scalarsOf(classes.get(kind).fields)])),
      reset: [],
    };
  }

  /** @returns {string[]} Describes the values that a swap cannot keep. */
  warnings() {
    this.encode();
    return this.latestWarnings;
  }

  /**
   * Replaces the state with a saved one.
   * @param {string} text
   * @param {unknown} json its parsed form
   * @param {Types | undefined} types without them, each field gets the kind of its initial value
   * @param {((saved: any) => any) | undefined} convert
   * @param {(saved: any) => { removed: Field[], defaults: import('../defaults.js').Default[] }} compareFields
   * @returns {string[]} the losses
   */
  load(text, json, types, convert, compareFields) {
    this.recordOrigins();
    this.hasLoadedPlainJson = !types;
    const reset = types?.reset ?? [];
    const reusable = this.#declared.filter(({ field, name, value, kind }) => {
      if (reset.includes(field[0])) return false;
      // Without types, it is unknown whether two fields still share their declared container.
      const isDoubtful = (!types || convert) && this.#declared.some((other) => other.value === value && other.name !== name);
      return !(kind in LEAVES) && !isDoubtful && !Object.isFrozen(value) && valueAt(this.root, field) === value && !types?.replaced.includes(name);
    });
    // Filling a large set directly saves building it twice.
    const direct = reusable.filter(({ field, value, kind }) => {
      const isPlainField = field.length === 1 && !this.#excluded.some(([name]) => name === field[0] || findClass(`class ${name}`));
      return !convert && isPlainField && hasElements(kind) && value.size === 0 && reusable.filter((it) => it.value === value).length === 1;
    });
    const decoder = new StateDecoder(types ?? {});
    const decoded = decoder.decode(json, types?.root ?? types?.type ?? 0, Object.fromEntries(direct.map((it) => [it.field[0], it.value])));
    for (const name of reset) delete decoded[name];
    const { saved, omitted } = convert ? this.#converted(decoded, convert) : { saved: this.#withFields(decoded), omitted: [] };
    const edits = new StateEdits(decoder, types ?? {}, this.#context(saved), convert !== undefined, text);
    for (const name of this.#hiddenResets(omitted, text)) edits.lose(nameOf([name]), ' is reset, because `convert` leaves it out: pass the other fields on with `...rest`');
    const { removed, defaults } = compareFields(saved);
    for (const field of removed) {
      const marker = decoder.markers.get(valueAt(saved, field));
      if (marker?.role === 'data' && !convert) edits.lose(nameOf(field), ` is ${marker.description}, which a swap cannot keep: ${EXCLUDE_ADVICE}`);
      Reflect.deleteProperty(Object(valueAt(saved, field.slice(0, -1))), field.at(-1));
    }
    if (!convert && types) this.#retypeScalars(saved, types, edits);
    const added = fill(saved, defaults).filter(({ field }) => {
      const [parent, name] = [field.slice(0, -1), field.at(-1)];
      if (parent.length === 0 || hasSameInputs(valueAt(saved, parent), valueAt(this.root, parent), name)) return true;
      delete valueAt(saved, parent)[name];
      if (!classes.has(kindOf(valueAt(saved, parent)))) edits.lacksValue(nameOf(parent), name, 'its object literal');
      return false;
    });
    edits.apply(saved, this.root, added.filter(({ value }) => Object(value) === value).map(({ field, value }) => ({ holder: valueAt(saved, field.slice(0, -1)), value })));
    this.#refillDeclared(saved, reusable, convert ? undefined : types?.kinds, edits, new Set(decoder.anchors));
    if (saved !== this.root) refill(this.root, saved);
    edits.replacements.set(saved, this.root);
    // The members of a converted state may still refer to its old root.
    if (decoder.anchors[0] === decoded) edits.replacements.set(decoded, this.root);
    edits.relink(this.root, new Set([node.peers, node.nodes, ...this.#declared.map(({ value }) => value)]));
    // Go saves an empty slice or map as null.
    for (const { field, value, kind } of types || convert ? [] : reusable) {
      if (field.length === 1 && valueAt(this.root, field) === null) Reflect.set(this.root, field[0], refill(value, hasFields(kind) ? {} : []));
    }
    const isKept = (/** @type {string} */ loss) => !reset.some((name) => loss.startsWith(nameOf([name])) && !/[\w$]/.test(loss[nameOf([name]).length]));
    return [...(types?.losses ?? []).filter(isKept), ...edits.losses.values()].slice(0, MAX_LOSSES);
  }

  /**
   * `omitted` has the names and the old values of the fields that both versions have, but the conversion's result lacks.
   * @type {(decoded: any, convert: (saved: any) => any) => { saved: any, omitted: [string, unknown][] }}
   */
  #converted(decoded, convert) {
    // An excluded field gets its initial value afterwards.
    for (const [name, ...rest] of this.#excluded) if (rest.length === 0) Reflect.deleteProperty(Object(decoded), name);
    const kept = Object.keys(this.root).filter((name) => valueAt(decoded, [name]) !== undefined && typeof decoded[name] !== 'symbol');
    const before = kept.map((name) => /** @type {[string, unknown]} */ ([name, decoded[name]]));
    const saved = this.#withFields(convert(decoded));
    return { saved, omitted: before.filter(([name]) => !Object.hasOwn(saved, name)) };
  }

  /**
   * The host finds an omitted field by its JSON. It misses one that was saved like its initial value, although it differs: a
   * reference to a large shared object is saved as `null`.
   * @type {(omitted: [string, unknown][], text: string) => string[]}
   */
  #hiddenResets(omitted, text) {
    if (omitted.length === 0) return [];
    const [json, context] = [JSON.parse(text), this.#context(this.root)];
    const isHidden = (/** @type {[string, unknown]} */ [name, value]) => {
      const initial = valueAt(this.root, [name]);
      return haveSameJson([json[name]], [initial], context) && !haveSameJson([value], [initial], context);
    };
    return omitted.filter(isHidden).map(([name]) => name);
  }

  /** @type {(saved: object, types: Types, edits: StateEdits) => void} Converts the fields that are now declared as another scalar. */
  #retypeScalars(saved, { kinds, scalars }, edits) {
    for (const { field, name, kind } of this.#scalars) {
      const [value, before] = [valueAt(saved, field), kinds[name] ?? scalars?.[name]];
      const own = kindOf(value) === 'raw' ? 'number' : kindOf(value);
      // A field may hold other types than it starts with, so only an edit counts.
      if (before === kind || own === kind || value === null || value === undefined || own === 'symbol' || own === kindOf(valueAt(this.root, field))) continue;
      if (before) valueAt(saved, field.slice(0, -1))[field.at(-1)] = edits.retyped(value, kind, name, () => valueAt(this.root, field));
      else edits.warn(name, ` was saved as ${own}, but is declared as ${kind}; to change its value, increase the version and add \`convert\``);
    }
  }

  /**
   * Gives each declared field its kind, and moves its contents into the declared container.
   * @param {object} saved
   * @param {object[]} reusable
   * @param {Record<string, string> | undefined} kinds those that the predecessor declared
   * @param {StateEdits} edits
   * @param {Set<unknown>} shared
   * @returns {void}
   */
  #refillDeclared(saved, reusable, kinds, edits, shared) {
    const refilled = new Set();
    for (const declared of this.#declared) {
      const { field, name, kind } = declared;
      const loaded = valueAt(saved, field);
      // The predecessor declared the field as null, and has not set it.
      if (loaded === null && kinds && !kinds[name] && hasElements(kind) && isNearRoot(field)) valueAt(saved, field.slice(0, -1))[field.at(-1)] = declared.value;
      if (loaded === undefined || loaded === null || loaded === declared.value || refilled.has(loaded)) continue;
      // Two fields that shared their declared container get copies if this version declares one for each.
      const isSeparated = kinds?.[name] && reusable.includes(declared) && refilled.has(edits.replacements.get(loaded)) && !refilled.has(declared.value);
      if (!isSeparated && shared.has(loaded) && kindOf(edits.replacements.get(loaded)) === kind) continue;
      // Format 1 lists three levels.
      const isRetyped = kinds?.[name] !== kind && !(kinds && !isNearRoot(field) && !kinds[name]);
      let value = isRetyped ? edits.retyped(loaded, kind, name, () => valueAt(this.root, field)) : loaded;
      if (value !== declared.value && kindOf(value) === kind && reusable.includes(declared)) {
        if (!refilled.has(declared.value)) value = refill(declared.value, value);
        else if (haveSameJson(value, declared.value, this.#context(saved))) value = declared.value;
        else edits.lose(name, ' now shares its container with another field, whose contents differ: increase the version, and add `convert`');
        refilled.add(declared.value);
      }
      if (value !== loaded && typeof loaded === 'object') edits.replace(loaded, value);
      Reflect.set(Object(valueAt(saved, field.slice(0, -1))), field.at(-1), value);
    }
  }

  /**
   * A state with one field can take over from a plugin that saved only that value.
   * @param {unknown} saved
   * @returns {any}
   */
  #withFields(saved) {
    if (hasFields(kindOf(saved))) return saved;
    const names = Object.keys(this.root);
    if (names.length !== 1) throw new Error('the saved state is not an object; increase the version, and add `convert`');
    return { [names[0]]: saved };
  }
}

/** @type {(prototype: object | undefined, example?: object) => void} */
function listClass(prototype, example) {
  const listed = prototype && classOf(prototype);
  if (listed) Object.assign(listed, { isListed: true, example: example ?? listed.example });
}
