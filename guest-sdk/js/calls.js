/** Calls that wait for their outcome. */
import { milliseconds, object } from './arguments.js';
import { ErrorCode, RpcError } from './errors.js';
import { parse } from './json.js';
import { START, isAwaited, owner } from './owner.js';
import { captureStack, placesIn } from './places.js';
import { Promise } from './promise.js';

/**
 * How to wait for the outcome of a call.
 * @typedef {object} Waiting
 * @property {number} [timeoutMs] how long, 1000 unless told otherwise; what is not above 0 is over at once
 * @property {boolean} [asText] whether to get the JSON text as it was written, instead of its value
 */

const waiting = new Map();

/**
 * A promise of the outcome of a call: `start` gets the milliseconds to wait, starts it and returns its id.
 * @param {(timeoutMs: number) => unknown} start
 * @param {Waiting} [how]
 * @returns {Promise<any>}
 */
export function outcomeOf(start, how = {}) {
  const { timeoutMs = 1000, asText = false } = object(how, 'the options of a call');
  // This function, the SDK's method, and its caller.
  const stack = captureStack(3);
  return new Promise((resolve, reject) => {
    const call = start(milliseconds(timeoutMs, 'timeoutMs'));
    waiting.set(call, { resolve, reject, asText, owner, stack });
  });
}

/** Whether a call is outstanding that has to be over before a swap. */
export function isWaiting() {
  return [...waiting.values()].some((call) => isAwaited(call.owner));
}

/** The open calls, as tasks of the contract. */
export function callTasks() {
  return Array.from(waiting.values(), (call) => ({ name: 'a call', isFromStart: call.owner === START }));
}

/** @returns {import('./owner.js').Work[]} */
export function pendingCalls() {
  return Array.from(waiting.values(), (call) => {
    const [place] = placesIn(call.stack);
    const name = place === undefined ? 'a call' : `the call at ${place}`;
    return { name, isFromStart: call.owner === START, isCalling: true, request: null };
  });
}

/** @returns {Set<number>} the owners of the open calls */
export function callers() {
  return new Set(Array.from(waiting.values(), (call) => call.owner));
}

/** Takes the outcome of a call. One that a predecessor made means nothing here. */
export function settle(call, outcome) {
  if (!waiting.has(call)) return;
  const { resolve, reject, asText } = waiting.get(call);
  waiting.delete(call);
  if (outcome.tag === 'err') return reject(new RpcError(outcome.val.code, outcome.val.text));
  if (asText) return resolve(outcome.val);
  let value;
  try {
    value = parse(outcome.val);
  } catch (error) {
    return reject(new RpcError(ErrorCode.CRASH, `the reply cannot be read: ${error.message}`));
  }
  resolve(value);
}
