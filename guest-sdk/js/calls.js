/** Calls that wait for their outcome. */
import { milliseconds, options } from './arguments.js';
import { ErrorCode, RpcError } from './errors.js';
import { parse } from './json.js';
import { START, isAwaited, owner, rootOf } from './owner.js';
import { placesIn, recordCallers } from './places.js';
import { pendingPromise, reject, resolve } from './promise.js';

/**
 * How to wait for the outcome of a call.
 * @typedef {object} Waiting
 * @property {number} [timeoutMs] how long, 1000 unless told otherwise; what is not above 0 is over at once
 * @property {boolean} [asText] whether to get the JSON text as it was written, instead of its value
 */

export const WAITING = ['timeoutMs', 'asText'];

const DEFAULT_TIMEOUT_MS = 1000;

/** @type {Waiting} */
const NO_OPTIONS = {};

/** @type {Map<number, any>} The open calls by ID. */
const waiting = new Map();

/**
 * A promise of the outcome of a call: `start` gets the milliseconds to wait, starts it and returns its id.
 * @param {(timeoutMs: number, first: any, second: any) => number} start
 * @param {Waiting} [how]
 * @param {unknown} [first] passed on to `start`, which then need not be a closure
 * @param {unknown} [second] likewise
 * @param {Function} [method] the SDK's method that calls this function; naming it saves formatting its stack frame
 * @returns {Promise<any>}
 */
export function outcomeOf(start, how, first, second, method) {
  const { timeoutMs, asText = false } = how === undefined ? NO_OPTIONS : options(how, WAITING, 'the options of a call');
  const call = { promise: pendingPromise(), asText, owner };
  recordCallers(call, method ?? outcomeOf, method === undefined ? 2 : 1);
  try {
    const id = start(timeoutMs === undefined ? DEFAULT_TIMEOUT_MS : milliseconds(timeoutMs, 'timeoutMs'), first, second);
    waiting.set(id, call);
  } catch (error) {
    reject(call.promise, error);
  }
  return call.promise;
}

/** Whether a call is outstanding that has to be over before a swap. */
export function isWaiting() {
  return [...waiting.values()].some((call) => isAwaited(call.owner));
}

/** @returns {import('./owner.js').Work[]} */
export function pendingCalls() {
  return Array.from(waiting.values(), (call) => {
    const [place] = placesIn(call.stack);
    const name = place === undefined ? 'a call' : `the call at ${place}`;
    return { name, isFromStart: rootOf(call.owner) === START, isCalling: true, request: null };
  });
}

/** @returns {Set<number>} the owners of the open calls */
export function callers() {
  return new Set(Array.from(waiting.values(), (call) => rootOf(call.owner)));
}

/** Takes the outcome of a call. One that a predecessor made means nothing here. */
export function settle(call, outcome) {
  const open = waiting.get(call);
  if (open === undefined) return;
  const { promise, asText } = open;
  waiting.delete(call);
  // The error's own stack would have no line of the author's.
  if (outcome.tag === 'err') return reject(promise, Object.assign(new RpcError(outcome.val.code, outcome.val.text), { stack: open.stack }));
  if (asText) return resolve(promise, outcome.val);
  let value;
  try {
    value = parse(outcome.val);
  } catch (error) {
    return reject(promise, new RpcError(ErrorCode.CRASH, `the reply cannot be read: ${error.message}`));
  }
  resolve(promise, value);
}
