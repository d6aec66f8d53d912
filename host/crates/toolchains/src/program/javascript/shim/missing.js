/**
 * Reports the parts of Node.js that the simulator lacks. A program may import them; using one ends the run without a verdict.
 * A property that Node.js lacks too is undefined. `list-names.cjs` writes the list of those that it has.
 */
import { unsupported } from 'glomers:script/system';
import names from './names.json' with { type: 'json' };

/** @type {Record<string, { functions?: string, objects?: string, values?: string }>} */
export const NAMES = names;

/** Properties that code reads to find out what kind of object it has. */
const PROBES = new Set(['__esModule', 'default', 'then', 'toJSON']);

/** @type {(name: string) => never} */
export const stop = (name) => /** @type {never} */ (unsupported(`uses ${name}, which the simulator does not provide`));

/** @type {(options: any, keys: string[], name: string) => void} Ends the run if one of these options is set. */
export function refuseOptions(options, keys, name) {
  for (const key of keys) if (options?.[key]) stop(`the option ${key} of ${name}`);
}

/** @type {(object: object, name: string) => any} Makes it fatal to read a property that the object does not have. */
function opaque(object, name) {
  const fallback = new Proxy(Object.create(Object.getPrototypeOf(object)), {
    get(inherited, key, receiver) {
      if (key === Symbol.toPrimitive || key === Symbol.iterator || key === Symbol.asyncIterator) stop(name);
      const isKnown = typeof key === 'symbol' || key in inherited || PROBES.has(key);
      return isKnown ? Reflect.get(inherited, key, receiver) : stop(`${name}.${key}`);
    },
  });
  return Object.setPrototypeOf(object, fallback);
}

/** @type {(name: string) => any} Stands in for a function or a class. Calling it ends the run. */
export function missingFunction(name) {
  function standIn() {
    stop(name);
  }
  opaque(standIn.prototype, `${name}.prototype`);
  // The shim's streams would be instances of several missing classes.
  const isInstance = (/** @type {any} */ value) => /^(stream|net|fs)\b/.test(name) && typeof value?.pipe === 'function' && stop(name);
  return opaque(Object.defineProperty(standIn, Symbol.hasInstance, { value: isInstance }), name);
}

/** @type {(name: string) => any} Stands in for an object. */
const missingObject = (name) => (name in NAMES ? complete({}, name) : opaque({}, name));

/** @type {(object: object, key: string, make: () => unknown, enumerable?: boolean) => void} Defines a property whose value is made when read. */
export function defineLazily(object, key, make, enumerable = false) {
  /** @type {unknown} */
  let made;
  Object.defineProperty(object, key, {
    get: () => (made ??= make()),
    set(value) {
      Object.defineProperty(this, key, { value, writable: true, enumerable: true, configurable: true });
    },
    enumerable,
    configurable: true,
  });
}

/**
 * Adds the properties that an object has in Node.js and lacks here. Functions and objects become stand-ins, which are truthy like
 * the real ones. Reading any other value ends the run.
 * @template {Record<string, any>} T
 * @param {T} object
 * @param {string} name Its key in `names.json`.
 * @returns {T}
 */
export function complete(object, name) {
  const isPrototype = Object.hasOwn(object, 'constructor');
  const prefix = name === 'globalThis' ? '' : `${name.replace('.prototype', '')}.`;
  for (const [kind, make] of Object.entries({ functions: missingFunction, objects: missingObject, values: stop })) {
    for (const key of NAMES[name][kind]?.split(' ') ?? []) {
      const nested = `${name}/${key}` in NAMES ? `${name}/${key}` : prefix + key;
      if (!(key in object)) defineLazily(object, key, () => make(nested), !isPrototype && kind !== 'values');
    }
  }
  return object;
}
