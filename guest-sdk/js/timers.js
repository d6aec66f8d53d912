/** The usual timers, on the host's. */
import { callable, milliseconds } from './arguments.js';
import { host } from './contract.js';
import { AWAITED, START, enter, owner } from './owner.js';
import { authored } from './places.js';
import { Promise, queueJob } from './promise.js';

const running = new Map();

class Timer {
  constructor(afterMs, callback, isRepeated) {
    this.afterMs = afterMs;
    this.callback = callback;
    this.isRepeated = isRepeated;
    this.isStopped = false;
    this.isDeadline = false;
    this.owner = owner;
    // Only intervals are rare enough to afford this.
    this.stack = isRepeated ? new Error().stack : undefined;
    this.start();
  }

  start() {
    this.id = host.setTimer(this.afterMs);
    running.set(this.id, this);
  }

  stop() {
    this.isRepeated = false;
    this.isStopped = true;
    if (running.delete(this.id)) host.cancelTimer(this.id);
  }

  /** Restarts the delay. */
  refresh() {
    if (running.delete(this.id)) host.cancelTimer(this.id);
    if (!this.isStopped) this.start();
    return this;
  }

  // A node does not exit when it has no timers, so these have no effect.
  ref() { return this; }
  unref() { return this; }

  fire() {
    running.delete(this.id);
    if (this.isRepeated) this.start();
    enter(this.owner);
    this.callback();
  }
}

/** A timer has fired. */
export function fire(id) {
  running.get(id)?.fire();
}

/** A deadline cannot be cancelled, and so outlives the work that it limits. */
function workTimers() {
  return [...running.values()].filter((timer) => !timer.isDeadline);
}

/** Whether a timer runs that has to fire before a swap. One that is repeated would never be over. */
export function isWaiting() {
  return workTimers().some((timer) => timer.owner === AWAITED && !timer.isRepeated);
}

/** The pending timers, as tasks of the contract. */
export function timerTasks() {
  return workTimers().map(({ afterMs, stack, owner }) => {
    const place = authored(stack ?? '').split('\n')[0].trim();
    const name = stack === undefined ? `a timer of ${afterMs} ms` : `the interval of ${afterMs} ms ${place}`.trimEnd();
    return { name, isFromStart: owner === START };
  });
}

/**
 * Waits at least this many milliseconds.
 * @param {number} timeMs
 */
export function sleep(timeMs) {
  const afterMs = milliseconds(timeMs, 'the time to sleep');
  return new Promise((resolve) => new Timer(afterMs, resolve, false));
}

/** As everywhere in JavaScript, a time that is not a number counts as 0. */
function start(callback, time, args, isRepeated) {
  callable(callback, 'the callback of a timer');
  return new Timer(milliseconds(Number(time) || 0), () => callback(...args), isRepeated);
}

export function setTimeout(callback, time, ...args) {
  return start(callback, time, args, false);
}

export function setInterval(callback, time, ...args) {
  return start(callback, time, args, true);
}

export function clearTimeout(timer) {
  timer?.stop();
}

/** @type {(callback: (...values: any[]) => void, ...values: any[]) => Timer} */
export const setImmediate = (callback, ...values) => start(callback, 0, values, false);

/** @type {(callback: () => void, delay: number) => void} The timer of `AbortSignal.timeout`. A swap does not wait for it. */
export function setDeadline(callback, delay) {
  start(callback, delay, [], false).isDeadline = true;
}

/** @type {(callback: (...values: any[]) => void, ...values: any[]) => void} */
export function queueMicrotask(callback, ...values) {
  callable(callback, 'the callback');
  queueJob(() => callback(...values));
}
