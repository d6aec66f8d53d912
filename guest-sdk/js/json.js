/** JSON text to values and back. */
import { object } from './arguments.js';
import { log } from './console.js';
import { ErrorCode, RpcError } from './errors.js';

/** Far deeper than the bodies of any protocol. Much deeper ones would not fit on the engine's stack. */
const MAX_DEPTH = 544;

/** The limit for a client's request is lower, because records and peer messages wrap its values. */
export const MAX_REQUEST_DEPTH = 512;

/** Matches every text with a number that a double might alter. */
const SUSPECT_NUMBER = /\d(?:[.eE]|\d{15})/g;

/** Matches every text with a number that a double might round to another integer, or to infinity. */
const LARGE_NUMBER = /\d(?:\d{15}|[eE]\+?\d{3})/g;

/** The characters that the depth scan takes at once, which limits its memory. */
const CHUNK_LENGTH = 16_384;

/** The characters whose brackets are counted together. So few cannot reach the limit in a list of records. */
const STEP_LENGTH = 512;

/** If a text has more quotes than this in one step, a pattern removes its strings faster than `split`. */
const MANY_QUOTES = 48;

const TYPE_FIRST = '{"type":"';

/** The length from which a saved state takes the quicker paths. */
export const LARGE_STATE = 100_000;

let keepsNumbers = false;

/** A number that the plugin cannot receive without `useExactNumbers`. */
export class InexactNumber extends RpcError {}

/**
 * Makes the SDK parse a number that a double would alter, such as `9007199254740993`, `1e400` or `1.0`, as a
 * `JSON.rawJSON` object, which is written back unchanged. Applies to messages, services, the disk and migration.
 * @returns {void}
 */
export function useExactNumbers() {
  keepsNumbers = true;
}

/**
 * The value of a text from the host, which has checked that it is JSON. Throws if it is nested too deeply, or an integer would change.
 * @param {string} text
 * @param {number} [maxDepth]
 * @returns {any}
 */
export function parse(text, maxDepth = MAX_DEPTH) {
  if (text.length >= 2 * maxDepth && isTooDeep(text, maxDepth)) throw new RpcError(ErrorCode.MALFORMED_REQUEST, 'nested too deeply');
  const pattern = keepsNumbers ? SUSPECT_NUMBER : LARGE_NUMBER;
  // The pattern is slow. If a body begins with its type, no number can come before the next colon.
  pattern.lastIndex = text.startsWith(TYPE_FIRST) ? text.indexOf(':', TYPE_FIRST.length) : 0;
  return pattern.test(text) ? JSON.parse(text, keepNumber) : JSON.parse(text);
}

/**
 * The same for a saved state. If it is large, the scans of `parse` would take longer than parsing it. A depth that exhausts the
 * stack then traps, which also refuses the swap.
 * @param {string} text
 * @param {boolean} hasOnlyDoubles whether it is known that no number needs `useExactNumbers`
 * @returns {any}
 */
export function parseState(text, hasOnlyDoubles) {
  if (text.length < LARGE_STATE) return parse(text);
  return keepsNumbers && !hasOnlyDoubles ? JSON.parse(text, keepNumber) : JSON.parse(text);
}

/**
 * @param {string} _key
 * @param {unknown} value
 * @param {{ source?: string }} [context]
 * @returns {unknown}
 */
function keepNumber(_key, value, { source } = {}) {
  if (typeof value !== 'number' || source === undefined || String(value) === source) return value;
  if (keepsNumbers) return Number.isInteger(value) || !Number.isFinite(value) ? JSON.rawJSON(source) : value;
  if (Number.isFinite(value) && (value === 0 || /[.eE]/.test(source))) return value;
  throw new InexactNumber(ErrorCode.MALFORMED_REQUEST, `JavaScript would change ${source.slice(0, 40)} to ${value}; send it as a string, or call useExactNumbers() in the plugin`);
}

/** The text of a value, with what `replacer` makes of its parts. */
export function stringify(value, replacer) {
  const text = JSON.stringify(value, replacer);
  if (text === undefined) throw new TypeError(`${typeof value} cannot be written as JSON`);
  return text;
}

/** Whether `JSON.stringify` has met a value whose entries it cannot see. */
let hasMetCollection = false;

/** @type {(() => unknown[]) | undefined} The `toJSON` of maps and sets during `stringifyListing`. */
let listing;

const IteratorPrototype = Object.getPrototypeOf(Object.getPrototypeOf([].values()));

// `JSON.stringify` asks each object for `toJSON`, so other values cost nothing. A plugin's own calls see no such method.
for (const prototype of [Map.prototype, Set.prototype, IteratorPrototype]) {
  Object.defineProperty(prototype, 'toJSON', {
    configurable: true,
    get() {
      hasMetCollection = true;
      return prototype === IteratorPrototype ? undefined : listing;
    },
    set(value) {
      Object.defineProperty(this, 'toJSON', { value, configurable: true, writable: true });
    },
  });
}

/**
 * Writes maps and sets as arrays at less than half the cost of a replacer, but misses one that a `toJSON` method returns.
 * @param {unknown} state
 * @returns {string}
 */
export function stringifyListing(state) {
  listing = /** @this {Iterable<unknown>} */ function toJSON() { return [...this]; };
  try {
    return stringify(state);
  } finally {
    listing = undefined;
  }
}

/**
 * The text of a value that leaves the plugin. Throws if it has a collection that JSON would write without its entries.
 * @param {unknown} value
 * @param {string} destination
 * @returns {string}
 */
export function stringifyData(value, destination) {
  hasMetCollection = false;
  const text = stringify(value);
  // Nothing asks for the `toJSON` of a collection that another `toJSON` has returned.
  if (!hasMetCollection && text.split('{}', 2).length === 1) return text;
  return stringify(value, (/** @type {string} */ key, /** @type {any} */ part) => {
    const isIterator = Object.prototype.isPrototypeOf.call(IteratorPrototype, part);
    const kind = isIterator ? 'an iterator' : part instanceof Map ? 'a Map' : part instanceof Set && 'a Set';
    if (!kind || part.size === 0) return part;
    const advice = kind === 'a Map' ? 'Object.fromEntries()' : 'Array.from()';
    const problem = `${destination} has ${kind}${key && ` in \`${key}\``}, which JSON writes as {}; convert it with ${advice}`;
    // A loop that retries a call often catches every error.
    log('warn', `RuntimeWarning: ${problem}`);
    throw new TypeError(problem);
  });
}

/** @type {(body: unknown) => string} The text of a message's body. */
export function stringifyBody(body) {
  return stringifyData(object(body, 'the body of a message'), 'a message');
}

/**
 * Scans only a text with so many brackets that it can be deep. A loop over its characters would take several times as long
 * as parsing it, so built-in functions do the work.
 * @param {string} text
 * @param {number} maxDepth
 * @returns {boolean}
 */
function isTooDeep(text, maxDepth) {
  if (count(text, '[') + count(text, '{') <= maxDepth) return false;
  let depth = 0;
  let unfinished = '';
  for (let start = 0; start < text.length; start += CHUNK_LENGTH) {
    const chunk = withoutStrings(unfinished + text.slice(start, start + CHUNK_LENGTH));
    unfinished = chunk.unfinished;
    for (let at = 0; at < chunk.structure.length; at += STEP_LENGTH) {
      const step = chunk.structure.slice(at, at + STEP_LENGTH);
      const opened = count(step, '[') + count(step, '{');
      if (depth + opened > maxDepth && depth + greatestDepth(step) > maxDepth) return true;
      depth += opened - count(step, ']') - count(step, '}');
    }
  }
  return false;
}

/**
 * @param {string} chunk a part of a JSON text that begins outside a string
 * @returns {{ structure: string, unfinished: string }} a text with its brackets, and the start of a string or an escape that
 * continues in the next chunk
 */
function withoutStrings(chunk) {
  const plain = chunk.split('\\', 2).length === 1 ? chunk : chunk.split('\\\\').join('').split('\\"').join('');
  const isDense = count(plain.slice(0, STEP_LENGTH), '"') > MANY_QUOTES;
  const parts = (isDense ? plain.replace(/"[^"]*"|[^"[\]{}]+/g, '') : plain).split('"');
  let structure = '';
  for (let index = 0; index < parts.length; index += 2) structure += parts[index];
  return { structure, unfinished: (parts.length % 2 === 0 ? '"' : '') + (plain.endsWith('\\') ? '\\' : '') };
}

/** @type {(structure: string) => number} */
function greatestDepth(structure) {
  let depth = 0;
  let greatest = 0;
  for (const letter of structure) {
    if (letter === '[' || letter === '{') greatest = Math.max(greatest, ++depth);
    else if (letter === ']' || letter === '}') depth--;
  }
  return greatest;
}

/** How often a letter occurs, as far as that matters. In QuickJS `split` is several times faster than `indexOf`. */
function count(text, letter) {
  return text.split(letter, MAX_DEPTH + 2).length - 1;
}
