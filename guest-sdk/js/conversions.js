/*
 * Recognizes a map or a set that `load` has rebuilt, and that `save` converts to an array, as in `[...map]`. The result of such a
 * `save` looks as if `load` had kept the array, so this watches which maps and sets it reads.
 */
import { valuesAt } from './fidelity.js';

/** @typedef {import('./fidelity.js').Note} Note */

const READERS = [Symbol.iterator, 'entries', 'keys', 'values', 'forEach'];

/**
 * Leaves out the notes whose arrays `save` creates from maps or sets with the same contents.
 * @param {Note[]} lost
 * @param {() => unknown} save
 * @param {(value: unknown) => string} textOf
 * @returns {Note[]}
 */
export function withoutConverted(lost, save, textOf) {
  if (lost.length === 0) return lost;
  /** @type {(kind: string, elements: Iterable<unknown>) => string} */
  const keyOf = (kind, elements) => `${kind} ${Array.from(elements, (element) => textOf([element])).sort()}`;
  const [earlier, { state, read }] = [save(), watch(save)];
  const sources = new Set();
  for (const collection of read) {
    try {
      sources.add(keyOf(collection.constructor.name, collection));
    } catch {
      // `save` may also read a collection that JSON cannot hold.
    }
  }
  return lost.filter(([path, kind, , count]) => {
    // An array that two calls return is itself part of the state.
    const stored = new Set(valuesAt(earlier, path));
    const created = valuesAt(state, path).filter((value) => Array.isArray(value) && !stored.has(value));
    return created.filter((array) => sources.has(keyOf(kind, array))).length < count;
  });
}

/**
 * Calls `save`, and lists the maps and sets that it iterates over.
 * @param {() => unknown} save
 * @returns {{ state: unknown, read: Set<Iterable<unknown>> }}
 */
function watch(save) {
  const read = new Set();
  /** @type {any[]} */
  const prototypes = [Map.prototype, Set.prototype];
  const methods = prototypes.flatMap((prototype) => READERS.map((name) => ({ prototype, name, original: prototype[name] })));
  for (const { prototype, name, original } of methods) {
    prototype[name] = function watched(/** @type {unknown[]} */ ...values) {
      read.add(this);
      return original.apply(this, values);
    };
  }
  try {
    return { state: save(), read };
  } finally {
    for (const { prototype, name, original } of methods) prototype[name] = original;
  }
}
