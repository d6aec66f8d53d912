/*
 * Fits a decoded state to this version: it adds the new fields of classes and literals, and replaces the markers. An object's
 * *counterpart* is the object at the same place in this version's initial state.
 */
import { log, picture } from '../console.js';
import { memberAt, stepsOf } from '../fields.js';
import { constantValue, pluginCode } from './code.js';
import { StateDecoder } from './decoder.js';
import { EXCLUDE_ADVICE, encodeState, excludedFrom, haveSameJson } from './encoder.js';
import { classes, create, hasFields, hasMembers, isAccessor, kindOf, refill, replaceMembers, setField, stepTo, withKind } from './kinds.js';
import { literalEdits, literalFor } from './literals.js';

/** @typedef {import('./syntax.js').Template} Template */

/** The elements of a longer array share one path. */
const MAX_NUMBERED = 100;

const CONVERT_ADVICE = 'increase the version and add `convert`';

/** @type {(saved: any, initial: any, isWanted?: (member: any) => boolean) => Map<any, any>} */
function counterpartsOf(saved, initial, isWanted = () => true) {
  const pairs = new Map([[saved, initial]]);
  for (const [value, counterpart] of pairs) {
    for (const step of stepsOf(counterpart)) {
      const [member, other] = [memberAt(value, step), memberAt(counterpart, step)];
      if (member !== other && isWanted(member) && hasMembers(kindOf(member)) && hasMembers(kindOf(other)) && !pairs.has(member)) pairs.set(member, other);
    }
  }
  return pairs;
}

/**
 * Whether a new field of an object would get the value that it has in the counterpart. Its initializer may use arguments, and the
 * plugin may have replaced the initial object. The fields that hold those arguments show that.
 * @type {(value: any, counterpart: any, name: string) => boolean}
 */
export function hasSameInputs(value, counterpart, name) {
  const fields = classes.get(kindOf(counterpart))?.fields ?? literalFor(counterpart) ?? new Map();
  const words = new Set(fields.get(name)?.code?.match(/(?<![.\w$"'])(?:this\.)?[a-z_$][\w$]*/g));
  const inputs = [...fields].filter(([field, { code }]) => words.has(`this.${field}`) || (words.has(code) && !constantValue({ kind: '', code })));
  return typeof counterpart[name] === 'function' || inputs.every(([field]) => !Object.hasOwn(value, field) || picture(value[field]) === picture(counterpart[field]));
}

export class StateEdits {
  /** @type {Map<string, string>} The first loss of each kind. */
  losses = new Map();
  /** @type {Map<any, any>} The objects that others have replaced. */
  replacements = new Map();
  /** @type {Map<any, any>} The objects whose contents must move to another one, which has a private method or is bound to a function. */
  #moves = new Map();
  /** @type {Map<any, any>} */
  #counterparts = new Map();
  /** @type {Set<string>} */
  #logged = new Set();
  /** @type {Set<any>} The objects that have taken values from the initial state, which may refer to its other parts. */
  #holders = new Set();
  #decoder;
  #types;
  #context;
  #isConverted;
  #literalEdits;

  /**
   * @param {StateDecoder} decoder
   * @param {Partial<import('./declared.js').Types>} types
   * @param {import('./encoder.js').Context} context
   * @param {boolean} isConverted
   * @param {string} text the saved JSON
   */
  constructor(decoder, types, context, isConverted, text) {
    [this.#decoder, this.#types, this.#context, this.#isConverted] = [decoder, types, context, isConverted];
    this.#literalEdits = literalEdits(types.literals ?? [], text);
  }

  /**
   * @param {object} saved
   * @param {object} root
   * @param {{ holder: object, value: unknown }[]} added the objects and functions that new fields have taken from the initial state
   * @returns {void}
   */
  apply(saved, root, added) {
    const { markers, outdated, unfinished, names, anchors } = this.#decoder;
    const { excluded, handles } = this.#context;
    for (const [value, name] of names) this.#restoreConstant(value, name);
    this.#holders = new Set(added.map(({ holder }) => holder));
    const open = markers.size + outdated.size;
    if (open + excluded.size + added.length === 0 && !this.#literalEdits) return;
    const editsMembers = this.#literalEdits && (this.#isConverted || !this.#literalEdits.areOnlyFor(saved));
    this.#counterparts = (!editsMembers && this.#fewCounterparts(saved, root, added.map(({ value }) => value))) || counterpartsOf(saved, root);
    // Walking a large state takes longer than loading it.
    const walksAll = editsMembers || [...excluded.keys()].some((it) => it !== saved) || (open > 0 && (this.#isConverted || anchors.length > 0));
    const paths = new Map([[saved, 'state']]);
    for (const [value, path] of paths) {
      if (hasFields(kindOf(value))) this.#editRecord(value, path);
      if (excluded.size > 0) this.#exclude(value);
      const anyElement = Array.isArray(value) && value.length > MAX_NUMBERED && `${path}[*]`;
      replaceMembers(value, (member, key) => {
        if (markers.has(member)) return this.#resolve(member, value, key, path + stepTo(value, key));
        if (!walksAll && !unfinished.has(member) && !outdated.has(member)) return member;
        if (hasMembers(kindOf(member)) && !paths.has(member) && !handles.has(member)) paths.set(member, anyElement || path.slice(0, 200) + stepTo(value, key));
        return member;
      });
    }
  }

  /**
   * The counterparts of the objects that `apply` changes, or `undefined` if it may need others too. Pairing all the records that
   * `init` has read takes much longer than loading them.
   * @param {object} saved
   * @param {object} root
   * @param {unknown[]} added the values of the new fields
   * @returns {Map<any, any> | undefined}
   */
  #fewCounterparts(saved, root, added) {
    const { outdated, unfinished, names, anchors } = this.#decoder;
    const { excluded, declared } = this.#context;
    const isOpen = (/** @type {any} */ it) => it !== saved && (unfinished.has(it) || outdated.has(it));
    if (this.#isConverted || names.size > 0 || anchors.some(isOpen)) return undefined;
    // This finds the fields that only this version excludes, and those that are excluded by their class.
    if ([...excluded.keys()].some((holder) => holder !== saved && !isOpen(holder))) return undefined;
    const pairs = counterpartsOf(saved, root, isOpen);
    // A value from the initial state may refer to any other part of it, and `relink` must then find the loaded one.
    const taken = new Set(added);
    for (const [value, counterpart] of pairs) {
      const left = excludedFrom(value, this.#context);
      for (const step of stepsOf(counterpart)) {
        if (left?.has(/** @type {string} */ (step)) || !hasMembers(kindOf(memberAt(value, step)))) taken.add(memberAt(counterpart, step));
      }
    }
    for (const value of taken) {
      if (!hasMembers(kindOf(value))) continue;
      if (!declared.has(value)) return undefined;
      replaceMembers(value, (member) => {
        taken.add(member);
        return member;
      });
    }
    return pairs;
  }

  /**
   * Makes every reference lead to the object that is now in the state.
   * @param {object} root
   * @param {Set<unknown>} independent the initial objects that do not stand for the loaded ones at their places
   * @returns {void}
   */
  relink(root, independent) {
    const { replacements } = this;
    for (const [value, target] of this.#moves) if (!replacements.has(value)) replacements.set(value, refill(target, value));
    const walksAll = this.#isConverted || this.#moves.size > 0 || this.#decoder.anchors.some(replacements.has, replacements);
    const kept = new Set(replacements.values());
    for (const [value, initial] of this.#counterparts) {
      if (value === initial || kept.has(initial) || independent.has(initial) || this.#context.names.has(initial)) continue;
      replacements.set(initial, value);
    }
    const containers = new Set(walksAll ? [root] : Array.from(this.#holders, (it) => replacements.get(it) ?? it));
    for (const container of containers) {
      replaceMembers(container, (member) => {
        const replaced = replacements.get(member) ?? member;
        const result = replacements.get(replaced) ?? replaced;
        const isInitial = this.#context.origins.has(result) && !kept.has(result) && result === member;
        if ((walksAll || isInitial) && hasMembers(kindOf(result)) && !this.#context.handles.has(result)) containers.add(result);
        return result;
      });
    }
  }

  /** @type {(value: object, container: object) => void} Records that a declared container has taken a value's contents. */
  replace(value, container) {
    this.#moves.delete(value);
    this.replacements.set(value, container);
  }

  /** @type {(value: object) => void} */
  #exclude(value) {
    for (const name of excludedFrom(value, this.#context) ?? []) {
      if (Object.hasOwn(value, name)) setField(value, name, this.#decoder.placeholder({ role: 'excluded' }));
    }
  }

  /** @type {(path: string, problem: string) => void} */
  lose(path, problem) {
    if (!this.losses.has(problem)) this.losses.set(problem, `${path}${problem}`);
  }

  /** @type {(path: string, name: string, owner: string) => void} */
  lacksValue(path, name, owner) {
    const example = classes.has(owner) ? 'put an example instance into the option `classes`, ' : '';
    this.lose(path, `.${name} is new in ${owner}, and its initial value is not one known constant: assign one, ${example}or increase the version and set it in \`convert\``);
  }

  /** @type {(path: string, text: string) => void} */
  #logOnce(path, text) {
    if (!this.#logged.has(text)) log('warn', `${path}${text}`);
    this.#logged.add(text);
  }

  /** @type {(value: object, name: string) => void} This keeps a comparison such as `role === Role.LEADER` true. */
  #restoreConstant(value, name) {
    const constant = pluginCode.constants.get(name);
    if (kindOf(constant) === kindOf(value) && haveSameJson(constant, value, this.#context)) {
      for (const [part, own] of counterpartsOf(value, constant)) this.replacements.set(part, own);
    } else if (/^[A-Z]/.test(name)) {
      log('warn', `the state refers to ${name}, which has changed; it keeps a copy of the old value, ${picture(value).slice(0, 80)}`);
    }
  }

  /** @type {(value: any, path: string) => void} */
  #editRecord(value, path) {
    const savedKind = this.#decoder.outdated.get(value);
    const edit = !savedKind && kindOf(value) === 'Object' ? this.#literalEdits?.of(value) : undefined;
    if (savedKind) {
      this.#editInstance(value, savedKind, path);
    } else if (edit?.isCertain) {
      if (edit.kind) create(edit.kind, value);
      this.#editFields(value, edit.old, edit.fields, path, edit.kind ?? 'its object literal');
    } else if (edit) {
      const name = [...edit.fields.keys()].find((field) => !Object.hasOwn(value, field));
      if (name) this.#logOnce(path, ` lacks the field \`${name}\`, which a similar object literal has gained; if it needs that, ${CONVERT_ADVICE}`);
    }
  }

  /** @type {(value: any, savedKind: string, path: string) => void} */
  #editInstance(value, savedKind, path) {
    const counterpart = this.#counterparts.get(value);
    if (kindOf(value) === 'Object') {
      if (hasFields(kindOf(counterpart))) Object.setPrototypeOf(value, Object.getPrototypeOf(counterpart));
      else this.lose(path, ` is an instance of ${savedKind}: list that class in the option \`classes\` of node.state, or ${CONVERT_ADVICE}`);
    }
    const kind = kindOf(value);
    if (!classes.has(kind)) return;
    const { fields, privateField, privateMethod, prototype } = classes.get(kind);
    // Format 1 does not list the fields of a class.
    const old = this.#types.classes?.[savedKind] ?? Object.fromEntries(Object.keys(value).filter((name) => !pluginCode.assigned.has(name)).map((name) => [name, '']));
    this.#editFields(value, old, fields, path, kind);
    if (!(privateField ?? privateMethod) || this.#moveToCounterpart(value)) return;
    this.lose(path, ` cannot get the private member ${privateField ?? privateMethod} of ${kind} without its constructor: remove the \`#\``);
    try {
      // This instance serves only if the swap is forced.
      this.#moves.set(value, new prototype.constructor());
    } catch {
      // The constructor needs arguments.
    }
  }

  /** @type {(value: object) => boolean} */
  #moveToCounterpart(value) {
    const counterpart = this.#counterparts.get(value);
    const isPossible = kindOf(counterpart) === kindOf(value) && !Object.isFrozen(counterpart);
    if (isPossible) this.#moves.set(value, counterpart);
    return isPossible;
  }

  /** @type {(value: any, old: Record<string, string>, fields: Template, path: string, owner: string) => void} */
  #editFields(value, old, fields, path, owner) {
    const removed = Object.keys(old).filter((name) => !fields.has(name) && Object.hasOwn(value, name));
    // A former field must not hide a new getter or method. The host then reports its loss.
    for (const name of removed) {
      if ((this.#decoder.markers.get(value[name])?.role ?? 'data') !== 'data' || name in Object.getPrototypeOf(value)) delete value[name];
    }
    const stray = !this.#isConverted && removed.find((name) => Object.hasOwn(value, name));
    for (const [name, initializer] of fields) {
      if (Object.hasOwn(old, name)) {
        const isOldKind = [old[name], 'number', 'string', 'boolean'].includes(kindOf(value[name]));
        if (initializer.kind && initializer.kind !== old[name] && isOldKind && this.#types.format) this.#retype(value, name, initializer.kind, path);
        continue;
      }
      if (Object.hasOwn(value, name)) continue;
      const initial = this.#initialValue(value, name, initializer);
      if (stray && picture(value[stray]) !== picture(initial?.value)) this.lose(path, `.${stray} is no longer a field of ${owner}, and \`${name}\` is new: keep the old field, or ${CONVERT_ADVICE}`);
      if (initial) {
        setField(value, name, initial.value);
        // Other data may have the same keys by chance.
        if (!stray && !classes.has(owner)) this.#logOnce(path, ` has the keys of an object literal that gained \`${name}\`, so all such objects get that field`);
      } else if (this.#types.format === undefined && initializer.code === undefined) {
        this.#logOnce(path, ` lacks the field \`${name}\` of ${owner}; if it needs that, ${CONVERT_ADVICE}`);
      } else if (!excludedFrom(value, this.#context)?.has(name)) {
        this.lacksValue(path, name, owner);
      }
    }
  }

  /** @type {(holder: any, name: string, kind: string, path: string) => void} */
  #retype(holder, name, kind, path) {
    const value = holder[name];
    if (!this.replacements.has(value)) this.replacements.set(value, withKind(value, kind, `${path}.${name}`));
    holder[name] = this.replacements.get(value);
  }

  /** @type {(holder: object, name: string, initializer: import('./syntax.js').Initializer | undefined) => { value: unknown } | undefined} */
  #initialValue(holder, name, initializer) {
    const counterpart = this.#counterparts.get(holder);
    if (counterpart && Object.hasOwn(counterpart, name) && (Object.hasOwn(holder, name) || hasSameInputs(holder, counterpart, name))) {
      if (typeof counterpart[name] === 'function') this.#moveToCounterpart(holder);
      this.#holders.add(holder);
      return { value: counterpart[name] };
    }
    const example = classes.get(kindOf(holder))?.example;
    if (!example || !Object.hasOwn(example, name)) return constantValue(initializer);
    const { json, type, table, references } = encodeState([example[name]], this.#context);
    const decoder = new StateDecoder({ table, references });
    const [value] = decoder.decode(JSON.parse(JSON.stringify(json)), type);
    return decoder.markers.size === 0 ? { value } : constantValue(initializer);
  }

  /** @type {(placeholder: symbol, holder: any, key: any, path: string) => unknown} */
  #resolve(placeholder, holder, key, path) {
    const { description, role, name, origin } = this.#decoder.markers.get(placeholder);
    const counterpart = this.#counterparts.get(holder);
    const initial = counterpart instanceof Map ? counterpart.get(key) : counterpart?.[key];
    if (this.replacements.has(holder) && kindOf(this.replacements.get(holder)) === kindOf(holder)) return undefined;
    if (origin && counterpart && this.#context.origins.get(isAccessor(counterpart, key) ? counterpart : initial) === origin) {
      // The function may be bound to its object.
      this.#moveToCounterpart(holder);
      return initial;
    }
    if (name && pluginCode.constants.has(name)) return pluginCode.constants.get(name);
    for (const handle of this.#context.handles) if (this.#context.names.get(handle) === name) return handle;
    if (role !== 'excluded') this.lose(path, ` is ${description}, which a swap cannot keep: ${EXCLUDE_ADVICE}`);
    if (!hasFields(kindOf(holder))) return initial;
    const initializer = (classes.get(kindOf(holder))?.fields ?? literalFor(holder))?.get(key);
    const own = this.#initialValue(holder, key, initializer);
    if (initializer && !own) this.#logOnce(path, ` is now undefined, because the initial value of \`${key}\` is not a constant; set it in the start hook`);
    return own?.value;
  }
}
