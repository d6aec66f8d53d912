/** JSON text to values and back. */
import { object } from './arguments.js';
import { log } from './console.js';
import { ErrorCode, RpcError } from './errors.js';
import { captureStack, placesIn } from './places.js';

/** Far deeper than the bodies of any protocol. Much deeper ones would not fit on the engine's stack. */
const MAX_DEPTH = 544;

/** The limit for a client's request is lower, because records and peer messages wrap its values. */
export const MAX_REQUEST_DEPTH = 512;

/** Matches every text with a number that a double might alter. */
const SUSPECT_NUMBER = /\d(?:[.eE]|\d{15})/g;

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

/**
 * Makes the SDK parse a number that a double would alter, such as `9007199254740993`, `1e400` or `1.0`, as a
 * `JSON.rawJSON` object, which is written back unchanged. Applies to messages, services, the disk and migration.
 * @returns {void}
 */
export function useExactNumbers() {
  keepsNumbers = true;
}

/**
 * The value of a text from the host, which has checked that it is JSON. Throws when it is nested too deeply.
 * @param {string} text
 * @param {number} [maxDepth]
 * @returns {any}
 */
export function parse(text, maxDepth = MAX_DEPTH) {
  if (text.length >= 2 * maxDepth && isTooDeep(text, maxDepth)) throw new RpcError(ErrorCode.MALFORMED_REQUEST, 'nested too deeply');
  if (!keepsNumbers) return JSON.parse(text);
  // The pattern is slow. If a body begins with its type, no number can come before the next colon.
  SUSPECT_NUMBER.lastIndex = text.startsWith(TYPE_FIRST) ? text.indexOf(':', TYPE_FIRST.length) : 0;
  return SUSPECT_NUMBER.test(text) ? JSON.parse(text, keepNumber) : JSON.parse(text);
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
  return Number.isInteger(value) || !Number.isFinite(value) ? JSON.rawJSON(source) : value;
}

/** The text of a value, with what `replacer` makes of its parts. */
export function stringify(value, replacer) {
  const text = JSON.stringify(value, replacer);
  if (text === undefined) throw new TypeError(`${typeof value} cannot be written as JSON`);
  return text;
}

/** The searches for an emptied collection that may still find nothing. Many plugins send empty objects all the time. */
let searchesLeft = 2000;

/** @type {Set<string>} */
const warnings = new Set();

/**
 * The text of a value that leaves the plugin. Warns of a `Map` or a `Set` that JSON writes as `{}`.
 * @param {unknown} value
 * @param {string} destination
 * @param {string} [origin] a stack that gives the place, if the author's code is no longer running
 * @returns {string}
 */
export function stringifyData(value, destination, origin = '') {
  const text = stringify(value);
  if (searchesLeft > 0 && text.split('{}', 2).length > 1) {
    searchesLeft -= 1 + (text.length >> 10);
    const path = pathOfCollection(value);
    const place = path && (placesIn(captureStack(12))[0] ?? placesIn(origin)[0]);
    const type = /^\{"type":"([\w-]+)"/.exec(text)?.[1];
    const warning = path && `${destination}${type ? ` of type ${type}` : ''}${place ? ` at ${place}` : ''} has ${path}, which JSON writes as {}; convert it with Object.fromEntries(map) or [...set]`;
    const kind = warning?.replace(/`.*`/, '');
    if (warning && !warnings.has(kind) && warnings.add(kind)) log('warn', warning);
  }
  return text;
}

/** @type {(value: any, key?: string) => string | undefined} Names the first collection whose entries JSON would drop. */
function pathOfCollection(value, key = '') {
  if (typeof value !== 'object' || value === null || value.toJSON) return undefined;
  if (value instanceof Map || value instanceof Set) {
    return value.size > 0 ? `a ${value instanceof Map ? 'Map' : 'Set'}${key && ` in \`${key.slice(1)}\``}` : undefined;
  }
  for (const name of Object.keys(value)) {
    const path = pathOfCollection(value[name], `${key}.${name}`);
    if (path) return path;
  }
  return undefined;
}

/** @type {(body: unknown, origin?: string) => string} The text of a message's body. */
export function stringifyBody(body, origin) {
  return stringifyData(object(body, 'the body of a message'), 'a message', origin);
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
