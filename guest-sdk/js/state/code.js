/* What the build tells the SDK about the plugin's code: its top-level names and its object literals. A unit test has no build. */
import { literalsOf, membersOfClass, outlineOf } from './syntax.js';

/** A top-level object with more members is data, and not a group of constants. */
const MAX_CONSTANTS = 64;

/** Matches all code that can give an object a getter, a hidden property or a symbol as a key. */
const UNUSUAL_PROPERTY = /\b[gs]et [^\n(]+\(|definePropert|__define[GS]etter|\bSymbol\b|Object\.create\((?!null\))/;

/** Captures the variable that an assignment or a container's method changes. */
const CHANGE = /(?<![.#\w$])(\w+)(?:\.\w+|\[[^\]]*\])*(?:\+\+|--| [-+*|^?]{0,2}= |\.(?:add|set|delete|clear|push|pop|shift|unshift|splice|next)\()|(?:\+\+|--)(\w+)/g;

export const pluginCode = {
  isKnown: false,
  source: '',
  /** If this is false, saving skips a check that would double its time. */
  mayHaveUnusualProperties: true,
  /** @type {Map<string, any>} The top-level values and their members, by names such as `NONE` and `Role.LEADER`. */
  constants: new Map(),
  /** @type {import('./syntax.js').Template[]} */
  literals: [],
  /** @type {Record<string, string>[]} The saved form of each literal. */
  outlines: [],
  /** @type {Set<string>} The properties that an assignment may add to an object. */
  assigned: new Set(),
};

/**
 * @param {string} source the author's modules
 * @param {boolean} isWhole whether the plugin has no other code, such as a package
 * @param {Record<string, any>} values
 * @param {(value: unknown) => boolean} isState
 * @returns {void}
 */
export function readCode(source, isWhole, values, isState) {
  pluginCode.isKnown = true;
  pluginCode.source = source;
  pluginCode.mayHaveUnusualProperties = !isWhole || UNUSUAL_PROPERTY.test(source);
  pluginCode.literals = literalsOf(source);
  pluginCode.outlines = pluginCode.literals.map(outlineOf);
  pluginCode.assigned = new Set(Array.from(source.matchAll(/\.([\w$]+) [?|]{0,2}= /g), (match) => match[1]));
  pluginCode.constants = new Map(Object.entries(values));
  for (const [name, value] of Object.entries(values)) {
    const keys = Object(value) === value && !isState(value) && !ArrayBuffer.isView(value) ? Object.keys(value) : [];
    if (keys.length > MAX_CONSTANTS) continue;
    for (const key of keys) pluginCode.constants.set(`${name}.${key}`, Object.getOwnPropertyDescriptor(value, key).value);
  }
}

/** @type {Map<string, Set<string>>} */
const uses = new Map();

/** @type {(name: string) => Set<string>} The line and the object of each use of a property. A destructured one has no object. */
export function usesOf(name) {
  if (!uses.has(name)) {
    const use = RegExp(`(?:([\\w$]+|[)\\]])\\??\\.|(?<![.\\w$]))${name.replace(/\W/g, '\\$&')}(?![\\w$]|["']?:)`, 'g');
    const usesIn = (/** @type {string} */ line, /** @type {number} */ index) => Array.from(line.matchAll(use), (match) => `${index} ${match[1] ?? ''}`);
    uses.set(name, new Set(pluginCode.source.split('\n').flatMap((line, index) => (line.includes(name) ? usesIn(line, index) : []))));
  }
  return uses.get(name);
}

/** @type {(closure: Function) => boolean} Whether a function changes a variable that is neither its own nor at the top level. */
export function hasHiddenState(closure) {
  const source = Function.prototype.toString.call(closure);
  const changed = Array.from(source.matchAll(CHANGE), (it) => it[1] ?? it[2]);
  const isOwn = (/** @type {string} */ name) => RegExp(`(?:^[^)]*|\\b(?:let|const|var) (?:[^;\\n]*[,{[] ?)?)\\b${name}\\b`).test(source);
  return changed.some((name) => name !== 'this' && !pluginCode.constants.has(name) && !isOwn(name));
}

/** Only constants and classes, which begin with a capital, mean the same for every object and at every time. */
const constantScope = new Proxy({}, {
  has: () => true,
  get(_, name) {
    if (typeof name !== 'string' || name === 'undefined') return undefined;
    if (/^[A-Z]/.test(name) && pluginCode.constants.has(name)) return pluginCode.constants.get(name);
    if (/^[A-Z]/.test(name) && name in globalThis) return globalThis[name];
    throw new ReferenceError(name);
  },
  set(_, name) {
    throw new ReferenceError(String(name));
  },
});

/** @type {Map<string, Function | undefined>} */
const compiledCode = new Map();

const CLOCK_OR_CHANCE = /\b(?:Date|performance)\.now\b|\bDate\(\)|\bMath\.random\b|\bcrypto\./;

/**
 * Whether code reads a clock or a random number, itself or through the plugin's top-level functions and classes.
 * @param {string} code
 * @param {Set<string>} [seen]
 * @returns {boolean}
 */
export function isChanging(code, seen = new Set()) {
  const sourceOf = (/** @type {string} */ name) => {
    const called = pluginCode.constants.get(name);
    if (typeof called !== 'function') return '';
    return classInitializers(called) ?? Function.prototype.toString.call(called);
  };
  const names = Array.from(code.matchAll(/([\w$.]+)\(/g), (it) => it[1]).filter((name) => !seen.has(name) && seen.add(name));
  return CLOCK_OR_CHANCE.test(code) || names.some((name) => isChanging(sourceOf(name), seen));
}

/** @type {(type: Function) => string | undefined} The code that gives the fields of a class their values. */
function classInitializers(type) {
  const source = Function.prototype.toString.call(type);
  return source.startsWith('class') ? Array.from(membersOfClass(source).fields.values(), (it) => (it.fallback ?? it).code).join(';') : undefined;
}

/** @type {(value: any) => boolean} Whether a value is zero, false, null or empty. */
export function isBlank(value) {
  const isContainer = [Object, Array, Set, Map].includes(value?.constructor);
  return isContainer ? (value.size ?? Object.keys(value).length) === 0 : !value && !Number.isNaN(value);
}

/**
 * Evaluates a field's initializer, unless it depends on an argument, the object, a variable, a clock or a random number.
 * @param {import('./syntax.js').Initializer | undefined} initializer
 * @returns {{ value: unknown } | undefined}
 */
export function constantValue(initializer) {
  const code = initializer?.code;
  try {
    if (!compiledCode.has(code)) {
      if (code === undefined || /\b(?:this|function)\b|=>|\) \{|\+\+|--/.test(code)) return undefined;
      compiledCode.set(code, isChanging(code) ? undefined : new Function('scope', `with (scope) return (${code});`));
    }
    return compiledCode.get(code) && { value: compiledCode.get(code)(constantScope) };
  } catch {
    return undefined;
  }
}
