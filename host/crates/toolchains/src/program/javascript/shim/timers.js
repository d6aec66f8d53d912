/** The modules `timers` and `timers/promises`. */
import { AbortError, checkType } from 'glomers:sdk/web/errors.js';
import { Alarm, alarms, guarded, immediates } from './loop.js';

/** @typedef {(...values: any[]) => any} Callback */
/** @typedef {{ signal?: AbortSignal, ref?: boolean }} Options */

const ALARM = Symbol('alarm');

let lastId = 0;

class Handle {
  _destroyed = false;

  /** @param {Callback} run */
  constructor(run) {
    Object.defineProperty(this, ALARM, { value: new Alarm(run) });
  }

  ref() {
    this[ALARM].isReferenced = true;
    return this;
  }

  unref() {
    this[ALARM].isReferenced = false;
    return this;
  }

  hasRef() {
    return this[ALARM].isReferenced;
  }
}

class Timeout extends Handle {
  #isCleared = false;
  /** In Node.js a pending timer is part of a circular list, so `JSON.stringify` rejects it. */
  _idleNext = this;

  /**
   * @param {Callback} callback
   * @param {any} delay
   * @param {unknown[]} values
   */
  constructor(callback, delay, values, repeats = false) {
    checkType(callback, 'function', 'callback');
    super(() => {
      guarded(() => callback.apply(this, values));
      if (this[ALARM].deadline >= 0) return;
      if (repeats) this.refresh();
      else Object.assign(this, { _destroyed: true, _idleNext: null });
    });
    this._idleTimeout = delay * 1 >= 1 && delay < 2 ** 31 ? Number(delay) : 1;
    this._repeat = repeats ? this._idleTimeout : null;
    this.refresh();
  }

  refresh() {
    if (this.#isCleared) return this;
    this._destroyed = false;
    this[ALARM].set(Math.trunc(this._idleTimeout) / 1000);
    return this;
  }

  close() {
    this.#isCleared = true;
    this[ALARM].cancel();
    return Object.assign(this, { _destroyed: true, _idleNext: null, _idleTimeout: -1 });
  }

  [Symbol.dispose]() {
    this.close();
  }

  [Symbol.toPrimitive]() {
    if (this[ALARM].id === 0) Object.assign(this[ALARM], { id: ++lastId, owner: this });
    return this[ALARM].id;
  }
}

class Immediate extends Handle {
  /**
   * @param {Callback} callback
   * @param {unknown[]} values
   */
  constructor(callback, values) {
    checkType(callback, 'function', 'callback');
    super(() => {
      this._destroyed = true;
      callback.apply(this, values);
    });
    immediates.add(this[ALARM]);
  }

  [Symbol.dispose]() {
    this._destroyed = true;
    immediates.delete(this[ALARM]);
  }
}

/** @param {unknown} timer A timer, or its number. */
function clearTimeout(timer) {
  if (timer instanceof Timeout) timer.close();
  else if (timer && typeof timer !== 'object') /** @type {any} */ (alarms.find(({ id }) => id === Number(timer)))?.owner.close();
}

/** @type {Record<string, Callback>} */
export const timers = {
  setTimeout: (callback, delay, ...values) => new Timeout(callback, delay, values),
  setInterval: (callback, delay, ...values) => new Timeout(callback, delay, values, true),
  setImmediate: (callback, ...values) => new Immediate(callback, values),
  clearTimeout,
  clearInterval: clearTimeout,
  clearImmediate: (immediate) => void (immediate instanceof Immediate && immediate[Symbol.dispose]()),
};

/** @type {(start: (resolve: Callback) => Timeout | Immediate, options?: Options) => Promise<unknown>} */
function promised(start, { signal, ref = true } = {}) {
  if (signal?.aborted) return Promise.reject(new AbortError(signal));
  const { promise, resolve, reject } = Promise.withResolvers();
  const handle = start(resolve);
  if (!ref) handle.unref();
  if (!signal) return promise;
  const abort = () => {
    handle[Symbol.dispose]();
    reject(new AbortError(signal));
  };
  signal.addEventListener('abort', abort);
  return promise.finally(() => signal.removeEventListener('abort', abort));
}

/** @type {(delay?: number, value?: unknown, options?: Options) => AsyncGenerator<unknown>} Ticks add up while the consumer is busy. */
async function* setInterval(delay, value, { signal, ref = true } = {}) {
  let due = 0;
  let wake = () => {};
  const notify = () => wake();
  const timer = new Timeout(() => ++due && wake(), delay, [], true);
  if (!ref) timer.unref();
  signal?.addEventListener('abort', notify);
  try {
    while (!signal?.aborted) {
      if (due === 0) await new Promise((resolve) => (wake = () => resolve(undefined)));
      for (; due > 0; due--) yield value;
    }
    throw new AbortError(signal);
  } finally {
    timer.close();
    signal?.removeEventListener('abort', notify);
  }
}

/** @type {Record<string, any>} */
export const timerPromises = {
  setTimeout: (delay, value, options) => promised((resolve) => new Timeout(resolve, delay, [value]), options),
  setImmediate: (value, options) => promised((resolve) => new Immediate(resolve, [value]), options),
  setInterval,
  scheduler: { wait: (delay, options) => timerPromises.setTimeout(delay, undefined, options), yield: () => timerPromises.setImmediate() },
};

for (const name of ['setTimeout', 'setImmediate']) timers[name][Symbol.for('nodejs.util.promisify.custom')] = timerPromises[name];
