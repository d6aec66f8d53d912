/** Reports the parts of Node.js that the simulator lacks. A program may import them; using one ends the run without a verdict. */
import { unsupported } from 'glomers:script/system';

/** Properties that code reads to find out what an object is, or where it runs. Node.js does not have them either. */
const PROBES = new Set(['__esModule', 'default', 'then', 'toJSON', 'browser', 'type', 'send', 'electron', 'isTTY']);

/**
 * A stand-in that ends the run when it is called, constructed or converted. Its properties are stand-ins too.
 * @param {string} name
 * @returns {any}
 */
export function missing(name) {
  function stop() {
    unsupported(`uses ${name}, which the simulator does not provide`);
  }
  return withMissing(Object.assign(stop, { [Symbol.toPrimitive]: stop }), name);
}

/**
 * Makes every property that an object lacks a stand-in. They are inherited, so that they survive a bundler's copy of a module.
 * @template {object} T
 * @param {T} object
 * @param {string} name
 * @returns {T}
 */
export function withMissing(object, name) {
  const fallback = new Proxy(Object.create(Object.getPrototypeOf(object)), {
    get(inherited, key, receiver) {
      const isKnown = typeof key === 'symbol' || key in inherited || PROBES.has(key) || key.startsWith('_');
      return isKnown ? Reflect.get(inherited, key, receiver) : missing(`${name}.${key}`);
    },
  });
  return Object.setPrototypeOf(object, fallback);
}
