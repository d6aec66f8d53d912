/** JSON text to values and back. */
import { object } from './arguments.js';
import { ErrorCode, RpcError } from './errors.js';

/** Far deeper than the bodies of any protocol. Much deeper ones would not fit on the engine's stack. */
const MAX_DEPTH = 544;

/** The limit for a client's request is lower, because records and peer messages wrap its values. */
export const MAX_REQUEST_DEPTH = 512;

/** Matches every text with a number that a double might alter. */
const SUSPECT_NUMBER = /\d(?:[.eE]|\d{15})/g;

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

/** The text of a message's body. */
export function stringifyBody(body) {
  return stringify(object(body, 'the body of a message'));
}

/**
 * Scans only a text with so many brackets that it can be deep. One letter at a time: with a pattern for a whole string
 * QuickJS would remember every letter of it for backtracking.
 */
function isTooDeep(text, maxDepth) {
  if (count(text, '[') + count(text, '{') <= maxDepth) return false;
  const outside = /[[{\]}"]/g;
  const inString = /["\\]/g;
  let letters = outside;
  let depth = 0;
  while (letters.test(text)) {
    const end = letters.lastIndex;
    const letter = text[end - 1];
    if (letter === '\\') {
      letters.lastIndex = end + 1;
    } else if (letter === '"') {
      letters = letters === outside ? inString : outside;
      letters.lastIndex = end;
    } else {
      depth += letter === '[' || letter === '{' ? 1 : -1;
      if (depth > maxDepth) return true;
    }
  }
  return false;
}

/** How often a letter occurs, as far as that matters. In QuickJS `split` is several times faster than `indexOf`. */
function count(text, letter) {
  return text.split(letter, MAX_DEPTH + 2).length - 1;
}
