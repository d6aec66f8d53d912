/** The event loop: ticks, promise jobs, alarms, input and immediates, in Node.js's order. */
import { now, wait } from 'glomers:script/system';
import { queueJob, runJobs, unhandled } from 'glomers:sdk/promise.js';
import { checkType } from 'glomers:sdk/web/errors.js';

/** @typedef {(...values: any[]) => unknown} Callback */

/**
 * What the loop calls when a callback throws, and when nobody handles a rejected promise. `process.js` sets them.
 * @type {Record<'exception' | 'rejection', Callback>}
 */
export const handlers = { exception() {}, rejection() {} };

/** @type {Callback[]} */
let ticks = [];

/** @type {Set<Alarm>} What runs after the next poll for input. */
export const immediates = new Set();

/** @type {Alarm[]} Sorted by deadline. Alarms with the same deadline stay in the order in which they were set. */
export const alarms = [];

/** @param {Callback} callback */
export function guarded(callback) {
  try {
    callback();
  } catch (error) {
    handlers.exception(error);
  }
}

/** Runs the promise jobs. Rejections count as unhandled only when no tick is left that could add a handler. */
function settle() {
  try {
    runJobs();
  } catch (error) {
    if (unhandled.size === 0) throw error;
    if (ticks.length > 0) return;
    for (const promise of unhandled) ticks.push(() => handlers.rejection(promise._value, promise));
    unhandled.clear();
  }
}

/**
 * Runs a callback, and then the ticks and promise jobs that it causes.
 * @param {Callback} callback
 * @param {boolean} [isJob] Whether it counts as a promise job, so that other jobs precede the ticks.
 */
export function task(callback, isJob = false) {
  guarded(callback);
  if (isJob) settle();
  do {
    while (ticks.length > 0) {
      const due = ticks;
      ticks = [];
      due.forEach(guarded);
    }
    settle();
  } while (ticks.length > 0);
}

/** @type {(callback: Callback, ...values: unknown[]) => void} */
export function nextTick(callback, ...values) {
  checkType(callback, 'function', 'callback');
  ticks.push(() => callback(...values));
}

/** @param {Callback} callback */
export function queueMicrotask(callback) {
  checkType(callback, 'function', 'callback');
  queueJob(() => guarded(callback));
}

/** The index of the first alarm that is due later than this. */
function placeAfter(/** @type {number} */ deadline) {
  let [low, high] = [0, alarms.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (alarms[middle].deadline <= deadline) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** A callback for a later turn of the loop. */
export class Alarm {
  /** Negative while the alarm is not set. */
  deadline = -1;
  /** Whether it keeps the process alive. */
  isReferenced = true;
  /** The number by which a program can clear it, if it has asked for one. */
  id = 0;

  /** @param {Callback} run */
  constructor(run) {
    this.run = run;
  }

  /** @param {number} seconds */
  set(seconds) {
    this.cancel();
    this.deadline = now() + seconds;
    alarms.splice(placeAfter(this.deadline), 0, this);
  }

  cancel() {
    if (this.deadline >= 0) alarms.splice(alarms.lastIndexOf(this, placeAfter(this.deadline) - 1), 1);
    this.deadline = -1;
  }
}

/**
 * Runs until nothing is left to wait for, and returns whether there was anything.
 * @param {{ isWanted(): boolean, isReferenced: boolean, receive(): void }} input
 */
export function runLoop(input) {
  const isReferenced = (/** @type {Alarm} */ alarm) => alarm.isReferenced;
  const hasImmediates = () => immediates.size > 0 && [...immediates].some(isReferenced);
  let hasRun = false;
  while ((input.isReferenced && input.isWanted()) || hasImmediates() || alarms.some(isReferenced)) {
    hasRun = true;
    const seconds = hasImmediates() ? 0 : alarms.length > 0 ? alarms[0].deadline - now() : Infinity;
    if (wait(input.isWanted(), seconds)) task(input.receive);
    for (const immediate of [...immediates]) if (immediates.delete(immediate)) task(immediate.run);
    for (const time = alarms.length > 0 ? now() : 0; alarms[0]?.deadline <= time; ) {
      const [alarm] = alarms;
      alarm.cancel();
      task(alarm.run);
    }
  }
  return hasRun;
}
