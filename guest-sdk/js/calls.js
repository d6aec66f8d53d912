/** Calls that wait for their outcome. */
import { milliseconds, object } from './arguments.js';
import { ErrorCode, RpcError } from './errors.js';
import { parse } from './json.js';
import { AWAITED, START, owner } from './owner.js';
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
  return new Promise((resolve, reject) => {
    const call = start(milliseconds(timeoutMs, 'timeoutMs'));
    waiting.set(call, { resolve, reject, asText, owner });
  });
}

/** Whether a call is outstanding that has to be over before a swap. */
export function isWaiting() {
  return [...waiting.values()].some((call) => call.owner === AWAITED);
}

/** The open calls, as tasks of the contract. */
export function callTasks() {
  return Array.from(waiting.values(), (call) => ({ name: 'a call', isFromStart: call.owner === START }));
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
