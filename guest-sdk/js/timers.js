/** The usual timers, on the host's. */
import { callable, milliseconds } from './arguments.js';
import { host } from './contract.js';
import { START, enter, isAwaited, owner, rootOf } from './owner.js';
import { captureStack, placeOfLine, placesIn } from './places.js';
import { Promise, queueJob } from './promise.js';

const running = new Map();

class Timer {
  constructor(afterMs, callback, isRepeated, origin, id) {
    this.afterMs = afterMs;
    this.callback = callback;
    this.isRepeated = isRepeated;
    this.isStopped = false;
    this.isDeadline = false;
    this.owner = owner;
    /** @type {Function | string} The author's callback, or else the stack that set the timer. */
    this.origin = origin;
    this.start(id);
  }

  start(id = host.setTimer(this.afterMs)) {
    this.id = id;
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
  return workTimers().some((timer) => isAwaited(timer.owner) && !timer.isRepeated);
}

/** @returns {import('./owner.js').Work[]} */
export function pendingTimers() {
  return workTimers().map((timer) => ({ name: nameOf(timer), isFromStart: rootOf(timer.owner) === START, isCalling: false, request: null }));
}

/**
 * Names a timer by the code that it will run. The host matches work by name, so this omits the delay, which may be random.
 * @param {Timer} timer
 * @returns {string}
 */
function nameOf({ origin, isRepeated }) {
  const kind = isRepeated ? 'the interval' : 'the timer';
  if (typeof origin === 'function') {
    const place = placeOfLine(Reflect.get(origin, 'lineNumber'));
    return origin.name ? `${kind} that calls ${origin.name} at ${place}` : `${kind} at ${place}`;
  }
  const places = placesIn(origin);
  if (places.length === 0) return `${kind} without a source line`;
  // A helper such as `delay` has two frames: its own, and its promise's executor.
  const isInHelper = places.length > 2 && String(origin).includes('at decide ');
  return `${kind} at ${places[isInHelper ? 2 : 0]}`;
}

/**
 * Waits at least this many milliseconds.
 * @param {number} timeMs
 */
export function sleep(timeMs) {
  const afterMs = milliseconds(timeMs, 'the time to sleep');
  const stack = captureStack(2);
  return new Promise((resolve) => new Timer(afterMs, resolve, false, stack));
}

/**
 * Waits for a timer that the host has set.
 * @param {number} id
 * @param {string} stack
 */
export function awaitTimer(id, stack) {
  return new Promise((resolve) => new Timer(0, resolve, false, stack, id));
}

/** As everywhere in JavaScript, a time that is not a number counts as 0. */
function start(callback, time, args, isRepeated) {
  callable(callback, 'the callback of a timer');
  // A function's line is much cheaper than a stack. Seven frames reach the caller of a helper that wraps the timer in a promise.
  const origin = placeOfLine(callback.lineNumber) === undefined ? captureStack(7) : callback;
  return new Timer(milliseconds(Number(time) || 0), () => callback(...args), isRepeated, origin);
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
