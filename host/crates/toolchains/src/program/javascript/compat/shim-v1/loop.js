/** The event loop: ticks, promise jobs, timers, input and immediates, in Node.js's order. */
import { now, wait } from 'glomers:script/system';
import { queueJob, runJobs, unhandled } from 'glomers:sdk/promise.js';

/** @typedef {(...values: any[]) => unknown} Callback */

/**
 * What the loop calls when a callback throws, and when nobody handles a rejected promise. `main.js` sets them.
 * @type {Record<'exception' | 'rejection', Callback>}
 */
export const handlers = { exception() {}, rejection() {} };

/** @type {Callback[]} */
let ticks = [];

/** @type {Set<Timer>} */
let immediates = new Set();

/** @type {Timer[]} Sorted by deadline. Timers with the same deadline stay in the order of their creation. */
const timers = [];

let lastId = 0;

/** @param {Callback} callback */
function guarded(callback) {
  try {
    callback();
  } catch (error) {
    handlers.exception(error);
  }
}

/**
 * Runs a callback, and then the ticks and promise jobs that it causes.
 * @param {Callback} callback
 */
export function task(callback) {
  guarded(callback);
  do {
    while (ticks.length > 0) {
      const due = ticks;
      ticks = [];
      due.forEach(guarded);
    }
    try {
      runJobs();
    } catch (error) {
      if (unhandled.size === 0) throw error;
      for (const promise of unhandled) ticks.push(() => handlers.rejection(promise._value, promise));
      unhandled.clear();
    }
  } while (ticks.length > 0);
}

/** @type {(callback: Callback, ...values: unknown[]) => void} */
export const nextTick = (callback, ...values) => void ticks.push(() => callback(...values));

/** @param {Callback} callback */
export const queueMicrotask = (callback) => queueJob(() => guarded(callback));

/** The index of the first timer that is due later than this. */
function placeAfter(/** @type {number} */ deadline) {
  let [low, high] = [0, timers.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (timers[middle].deadline <= deadline) low = middle + 1;
    else high = middle;
  }
  return low;
}

class Timer {
  id = ++lastId;
  deadline = 0;
  isReferenced = true;
  isCleared = false;

  /**
   * @param {Callback} callback
   * @param {unknown[]} values
   */
  constructor(callback, values, delay = 1, repeats = false) {
    if (typeof callback !== 'function') throw new TypeError('The "callback" argument must be of type function');
    this.run = () => callback.apply(this, values);
    this.seconds = (delay >= 1 && delay < 2 ** 31 ? Math.trunc(delay) : 1) / 1000;
    this.repeats = repeats;
  }

  #unschedule() {
    for (let at = placeAfter(this.deadline) - 1; timers[at]?.deadline === this.deadline; at--) {
      if (timers[at] === this) timers.splice(at, 1);
    }
  }

  refresh() {
    if (this.isCleared) return this;
    this.#unschedule();
    this.deadline = now() + this.seconds;
    timers.splice(placeAfter(this.deadline), 0, this);
    return this;
  }

  close() {
    this.isCleared = true;
    this.#unschedule();
    return this;
  }

  ref() {
    this.isReferenced = true;
    return this;
  }

  unref() {
    this.isReferenced = false;
    return this;
  }

  hasRef() {
    return this.isReferenced;
  }

  [Symbol.toPrimitive]() {
    return this.id;
  }
}

/** @param {unknown} timer A timer, or its number. */
function clear(timer) {
  if (timer instanceof Timer) timer.close();
  else if (timer) timers.find(({ id }) => id === Number(timer))?.close();
}

/** @type {Record<string, Callback>} The module `timers`. */
export const timerFunctions = {
  setTimeout: (callback, delay, ...values) => new Timer(callback, values, delay).refresh(),
  setInterval: (callback, delay, ...values) => new Timer(callback, values, delay, true).refresh(),
  setImmediate(callback, ...values) {
    const timer = new Timer(callback, values);
    immediates.add(timer);
    return timer;
  },
  clearTimeout: clear,
  clearInterval: clear,
  clearImmediate: clear,
};

/** @type {(delay?: number, value?: unknown, options?: { signal?: AbortSignal }) => Promise<unknown>} */
function sleep(delay, value, { signal } = {}) {
  return new Promise((resolve, reject) => {
    const timer = new Timer(resolve, [value], delay).refresh();
    const abort = () => {
      timer.close();
      reject(Object.assign(new Error('The operation was aborted'), { name: 'AbortError', code: 'ABORT_ERR' }));
    };
    if (signal?.aborted) abort();
    signal?.addEventListener('abort', abort);
  });
}

/** The module `timers/promises`. */
export const timerPromises = {
  setTimeout: sleep,
  setImmediate: (/** @type {unknown} */ value) => new Promise((resolve) => timerFunctions.setImmediate(resolve, value)),
  /** @param {Parameters<typeof sleep>} values */
  async *setInterval(...values) {
    for (;;) yield await sleep(...values);
  },
};

/**
 * Runs until nothing is left to wait for.
 * @param {{ _wantsInput(): boolean, _receive(): void }} stdin
 */
export function runLoop(stdin) {
  while (stdin._wantsInput() || immediates.size > 0 || timers.some((timer) => timer.isReferenced)) {
    const seconds = immediates.size > 0 ? 0 : timers.length > 0 ? timers[0].deadline - now() : Infinity;
    if (wait(stdin._wantsInput(), seconds)) task(() => stdin._receive());
    const due = immediates;
    immediates = new Set();
    for (const timer of due) if (!timer.isCleared) task(timer.run);
    for (const time = timers.length > 0 ? now() : 0; timers[0]?.deadline <= time; ) {
      const [timer] = timers.splice(0, 1);
      if (timer.repeats) timer.refresh();
      task(timer.run);
    }
  }
}
