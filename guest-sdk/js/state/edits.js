/*
 * Fits a decoded state to this version: it adds the new fields of classes and literals, and replaces the markers. An object's
 * *counterpart* is the object at the same place in this version's initial state. Without one, a literal is only a guess, because
 * a client's data can have the same keys, and old records need not resemble new ones.
 */
import { log, picture } from '../console.js';
import { memberAt, stepsOf } from '../fields.js';
import { constantValue, isBlank, isChanging, pluginCode, usesOf } from './code.js';
import { StateDecoder } from './decoder.js';
import { EXCLUDE_ADVICE, encodeState, excludedFrom, haveSameJson } from './encoder.js';
import { classes, create, hasFields, hasMembers, isAccessor, isScalar, kindOf, refill, replaceMembers, setField, stepTo, withKind } from './kinds.js';
import { keepFormer, literalEdits, literalFor } from './literals.js';
import { outlineOf, scalarOf } from './syntax.js';

/** @typedef {import('./syntax.js').Template} Template */
/** @typedef {import('./literals.js').LiteralEdit} LiteralEdit */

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

/** @type {Map<string, boolean>} */
const changingCode = new Map();

/** @type {(initializer: import('./syntax.js').Initializer | undefined) => boolean} Whether it gives a time or a random number. */
function isFromClock(initializer) {
  const code = (initializer?.fallback ?? initializer)?.code ?? '';
  if (!changingCode.has(code)) changingCode.set(code, isChanging(code));
  return changingCode.get(code);
}

/**
 * Whether a new field of an object would get the value that it has in the counterpart. Its initializer may use arguments, and the
 * plugin may have replaced the initial object. The fields that hold those arguments show that.
 * @type {(value: any, counterpart: any, name: string) => boolean}
 */
export function hasSameInputs(value, counterpart, name) {
  const fields = classes.get(kindOf(counterpart))?.fields ?? literalFor(counterpart) ?? new Map();
  if (classes.has(kindOf(counterpart)) && typeof counterpart[name] !== 'function' && isFromClock(fields.get(name))) return false;
  const words = new Set(fields.get(name)?.code?.match(/(?<![.\w$"'])(?:this\.)?[a-z_$][\w$]*/g));
  const inputs = [...fields].filter(([field, { code }]) => words.has(`this.${field}`) || (words.has(code) && !constantValue({ kind: '', code })));
  return typeof counterpart[name] === 'function' || inputs.every(([field]) => !Object.hasOwn(value, field) || picture(value[field]) === picture(counterpart[field]));
}

/**
 * Whether the code reads a literal's new field, and does not fall back on the former one, as `it.total ?? it.sum` does. Then a record
 * that has only the former field has lost its value, whichever code created it.
 * @type {(name: string, former: string) => boolean}
 */
const isReadInstead = (name, former) => usesOf(name).size > 0 && ![...usesOf(name)].some((use) => usesOf(former).has(use));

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
    const former = (types.former ?? []).filter((it) => Object.keys(it).every((name) => text.includes(`${name}":`)));
    former.forEach(keepFormer);
    this.#literalEdits = literalEdits([...(types.literals ?? []), ...former], text);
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
    // Two fields may have the same problem, but the members of a collection count as one.
    const key = /^state(?:\.[^.[(]+)$/.test(path) ? path + problem : problem;
    if (!this.losses.has(key)) this.losses.set(key, `${path}${problem}`);
  }

  /** @type {(path: string, name: string, owner: string) => void} */
  lacksValue(path, name, owner) {
    this.warn(path, ` lacks the new field \`${name}\` of ${owner}, which has no constant default; if it needs that, ${CONVERT_ADVICE}`);
  }

  /**
   * Gives a value the kind that its field is now declared with. If it cannot be converted, a forced swap uses `initial` instead.
   * @param {unknown} value
   * @param {string} kind
   * @param {string} path
   * @param {() => unknown} initial
   * @returns {unknown}
   */
  retyped(value, kind, path, initial) {
    const [own, converted] = [kindOf(value), withKind(value, kind)];
    const change = ` was saved as ${own === 'raw' ? 'number' : own}, and is now declared as ${kind}`;
    if (!converted) this.lose(path, `${change}: increase the version, and add \`convert\``);
    else if (own === 'Map' && kind === 'Array' && !isBlank(value)) this.warn(path, `${change}, so it holds the pairs of that map`);
    return converted ? converted.value : initial();
  }

  /** @type {(path: string, text: string) => void} */
  warn(path, text) {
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
    } else if (edit?.isCertain && this.#isDeclaredBy(edit, value)) {
      if (edit.kind) create(edit.kind, value);
      this.#editFields(value, edit.old, edit.fields, path, edit.kind ?? 'its object literal');
    } else if (edit) {
      this.#extendRecord(value, edit, path);
    }
  }

  /** @type {(edit: LiteralEdit, value: object) => boolean} Whether the object's counterpart comes from the new literal. */
  #isDeclaredBy({ fields, kind = 'Object' }, value) {
    const counterpart = this.#counterparts.get(value);
    return kindOf(counterpart) === kind && [...fields.keys()].every((name) => Object.hasOwn(counterpart, name));
  }

  /** @type {(value: any, edit: LiteralEdit, path: string) => void} Adds the new fields that start blank, loses a renamed one, and warns of all other edits. */
  #extendRecord(value, { old, fields, isCertain, kind }, path) {
    const advice = `; if it needs that, ${CONVERT_ADVICE}`;
    if (kind) return this.warn(path, ` is no instance of ${kind}, which has replaced a similar object literal${advice}`);
    const mayGain = isCertain && Object.keys(old).every((name) => fields.has(name));
    const strays = this.#isConverted ? [] : Object.keys(old).filter((name) => !fields.has(name));
    for (const [name, initializer] of fields) {
      if (Object.hasOwn(value, name)) {
        const isRetyped = initializer.kind && Object.hasOwn(old, name) && ![old[name], kindOf(value[name])].includes(initializer.kind);
        if (isRetyped) this.warn(path, ` has no ${initializer.kind} in \`${name}\`, as a similar object literal now has${advice}`);
        continue;
      }
      const initial = mayGain ? constantValue(initializer) : undefined;
      if (initial && isBlank(initial.value)) {
        setField(value, name, initial.value);
        this.warn(path, ` has the keys of an object literal that gained \`${name}\`, so all such objects get that field`);
      } else if (strays.length > 0 && strays.every((stray) => isReadInstead(name, stray))) {
        this.lose(path, `.${strays[0]} is no longer a field of its object literal, and \`${name}\` is new: keep the old field, or ${CONVERT_ADVICE}`);
      } else {
        this.warn(path, ` lacks the field \`${name}\`, which a similar object literal has gained${advice}`);
      }
    }
    const kept = Array.from(fields).filter(([name]) => Object.hasOwn(value, name));
    if (kept.length < fields.size) keepFormer({ ...outlineOf(new Map(kept)), ...old });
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
    this.#editFields(value, old, fields, path, kind, this.#types.classScalars?.[savedKind]);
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

  /** @type {(value: any, old: Record<string, string>, fields: Template, path: string, owner: string, scalars?: Record<string, string>) => void} */
  #editFields(value, old, fields, path, owner, scalars = {}) {
    const removed = Object.keys(old).filter((name) => !fields.has(name) && Object.hasOwn(value, name));
    // A former field must not hide a new getter or method. The host then reports its loss.
    for (const name of removed) {
      if ((this.#decoder.markers.get(value[name])?.role ?? 'data') !== 'data' || name in Object.getPrototypeOf(value)) delete value[name];
    }
    const stray = !this.#isConverted && removed.find((name) => Object.hasOwn(value, name));
    for (const [name, initializer] of fields) {
      if (Object.hasOwn(old, name)) {
        const [before, own] = [old[name] || scalars[name], kindOf(value[name])];
        const kind = initializer.kind || (before && scalarOf(initializer));
        const isOldKind = own === before || (initializer.kind && isScalar(own));
        if (kind && kind !== before && isOldKind && this.#types.format) this.#retype(value, name, kind, path, initializer);
        continue;
      }
      if (Object.hasOwn(value, name)) continue;
      // Format 1 does not show whether a field is new, or was deleted.
      const initial = this.#types.format || this.#counterparts.has(value) ? this.#initialValue(value, name, initializer) : undefined;
      if (stray && picture(value[stray]) !== picture(initial?.value)) this.lose(path, `.${stray} is no longer a field of ${owner}, and \`${name}\` is new: keep the old field, or ${CONVERT_ADVICE}`);
      if (initial) setField(value, name, initial.value);
      else if (!this.#types.format) this.warn(path, ` lacks the field \`${name}\` of ${owner}; if it needs that, ${CONVERT_ADVICE}`);
      else if (!excludedFrom(value, this.#context)?.has(name)) this.lacksValue(path, name, owner);
    }
  }

  /** @type {(holder: any, name: string, kind: string, path: string, initializer: import('./syntax.js').Initializer) => void} */
  #retype(holder, name, kind, path, initializer) {
    const value = holder[name];
    holder[name] = this.replacements.get(value) ?? this.retyped(value, kind, `${path}.${name}`, () => constantValue(initializer)?.value);
    if (typeof value === 'object' && typeof holder[name] === 'object') this.replacements.set(value, holder[name]);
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
    if (!example || !Object.hasOwn(example, name) || isFromClock(initializer)) return constantValue(initializer) ?? constantValue(initializer?.fallback);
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
    if (initializer && !own) this.warn(path, ` is now undefined, because the initial value of \`${key}\` is not a constant; set it in the start hook`);
    return own?.value;
  }
}
