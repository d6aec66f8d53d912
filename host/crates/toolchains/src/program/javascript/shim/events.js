/** The module `events`. */
import { AbortError, checkType, coded, invalidType, outOfRange } from 'glomers:sdk/web/errors.js';
import { inspect } from 'glomers:sdk/inspect.js';
import { nextTick } from './loop.js';
import { complete } from './missing.js';
import { EventTarget, registrationsOf } from 'glomers:sdk/web/targets.js';

/** @typedef {((...values: any[]) => any) & { listener?: Function }} Listener */
/** @typedef {string | symbol} Name */

const errorMonitor = Symbol('events.errorMonitor');
const captureRejectionSymbol = Symbol.for('nodejs.rejection');
const CAPTURES = Symbol('kCapture');

/** @type {any} It is a function, because old code calls it without `new`, or inherits from it without calling it. */
export const EventEmitter = function EventEmitter(/** @type {unknown} */ options) {
  init(this, options);
};

/** @type {(emitter: any, options: any) => void} */
function init(emitter, options) {
  if (emitter._events === Object.getPrototypeOf(emitter)._events) Object.assign(emitter, { _events: Object.create(null), _eventsCount: 0 });
  if (options?.captureRejections || EventEmitter.captureRejections) emitter[CAPTURES] = true;
}

/** @type {(emitter: any, name: Name) => Listener[]} As in Node.js, a single listener is stored without an array. */
function listenersOf(emitter, name) {
  const found = emitter._events?.[name];
  return typeof found === 'function' ? [found] : (found ?? []);
}

/** @type {(emitter: any, name: Name, listeners: Listener[]) => void} Arrays are replaced, never changed, so `emit` needs no copy. */
function store(emitter, name, listeners) {
  if (!emitter._events) Object.assign(emitter, { _events: Object.create(null), _eventsCount: 0 });
  emitter._eventsCount += Number(listeners.length > 0) - Number(name in emitter._events);
  if (listeners.length === 0) delete emitter._events[name];
  else emitter._events[name] = listeners.length === 1 ? listeners[0] : listeners;
}

/** @type {(emitter: any, name: Name, listener: Listener, isFirst: boolean) => any} */
function add(emitter, name, listener, isFirst) {
  checkType(listener, 'function', 'listener');
  if (emitter._events?.newListener) emitter.emit('newListener', name, listener.listener ?? listener);
  const others = listenersOf(emitter, name);
  store(emitter, name, isFirst ? [listener, ...others] : [...others, listener]);
  return emitter;
}

/** @type {(emitter: any, name: Name, listener: Listener) => Listener} */
function onlyOnce(emitter, name, listener) {
  checkType(listener, 'function', 'listener');
  let hasFired = false;
  /** @type {Listener} */
  const wrapper = (...values) => {
    if (hasFired) return undefined;
    hasFired = true;
    emitter.removeListener(name, wrapper);
    return listener.apply(emitter, values);
  };
  return Object.assign(wrapper, { listener });
}

/** @type {(emitter: any, error: unknown, name: Name, values: unknown[]) => void} */
function reportRejection(emitter, error, name, values) {
  if (typeof emitter[captureRejectionSymbol] === 'function') return void emitter[captureRejectionSymbol](error, name, ...values);
  emitter[CAPTURES] = false;
  try {
    emitter.emit('error', error);
  } finally {
    emitter[CAPTURES] = true;
  }
}

/** @param {unknown} error */
const unhandledError = (error) =>
  error instanceof Error ? error : Object.assign(coded(Error, 'ERR_UNHANDLED_ERROR', `Unhandled error. (${inspect(error)})`), { context: error });

/** @type {Record<string, (this: any, name: any, ...rest: any[]) => unknown>} */
const methods = {
  addListener(name, listener) {
    return add(this, name, listener, false);
  },
  prependListener(name, listener) {
    return add(this, name, listener, true);
  },
  once(name, listener) {
    this.on(name, onlyOnce(this, name, listener));
    return this;
  },
  prependOnceListener(name, listener) {
    this.prependListener(name, onlyOnce(this, name, listener));
    return this;
  },
  removeListener(name, listener) {
    checkType(listener, 'function', 'listener');
    const all = listenersOf(this, name);
    const place = all.findLastIndex((other) => other === listener || other.listener === listener);
    if (place < 0) return this;
    store(this, name, all.toSpliced(place, 1));
    if (this._events.removeListener) this.emit('removeListener', name, all.length === 1 ? (all[0].listener ?? listener) : listener);
    return this;
  },
  removeAllListeners(...given) {
    const names = given.length > 0 ? [given[0]] : [...this.eventNames().filter((name) => name !== 'removeListener'), 'removeListener'];
    for (const name of names) {
      if (!this._events?.removeListener) store(this, name, []);
      for (const listener of listenersOf(this, name).toReversed()) this.removeListener(name, listener);
    }
    return this;
  },
  emit(name, ...values) {
    if (name === 'error' && this._events?.[errorMonitor]) this.emit(errorMonitor, ...values);
    const all = listenersOf(this, name);
    if (name === 'error' && all.length === 0) throw unhandledError(values[0]);
    for (const listener of all) {
      const result = listener.apply(this, values);
      if (this[CAPTURES]) result?.then?.(undefined, (/** @type {unknown} */ error) => nextTick(reportRejection, this, error, name, values));
    }
    return all.length > 0;
  },
  listeners(name) {
    return listenersOf(this, name).map((listener) => listener.listener ?? listener);
  },
  rawListeners(name) {
    return [...listenersOf(this, name)];
  },
  listenerCount(name, listener) {
    return listenersOf(this, name).filter((other) => !listener || other === listener || other.listener === listener).length;
  },
  eventNames() {
    return Reflect.ownKeys(this._events ?? {});
  },
  // The limit only decides when Node.js prints a warning.
  setMaxListeners(limit) {
    checkType(limit, 'number', 'setMaxListeners');
    if (!(limit >= 0)) throw outOfRange('setMaxListeners');
    this._maxListeners = limit;
    return this;
  },
  getMaxListeners() {
    return this._maxListeners ?? EventEmitter.defaultMaxListeners;
  },
};

Object.assign(EventEmitter.prototype, methods, { on: methods.addListener, off: methods.removeListener, _events: undefined, _eventsCount: 0 });

/** Listeners on emitters and event targets that are removed together. */
class Subscriptions {
  /** @type {(() => void)[]} */
  #removals = [];

  /** @type {(source: any, name: Name, listener: Listener) => void} */
  add(source, name, listener) {
    const [on, off] = typeof source?.on === 'function' ? ['on', 'removeListener'] : ['addEventListener', 'removeEventListener'];
    if (typeof source?.[on] !== 'function') throw invalidType('emitter', 'an instance of EventEmitter');
    source[on](name, listener);
    this.#removals.push(() => source[off](name, listener));
  }

  /** @type {(source: any, name: Name, signal: any, fail: Listener) => void} Reports what ends a wait for the event `name`. */
  addFailures(source, name, signal, fail) {
    if (name !== 'error' && typeof source.on === 'function') this.add(source, 'error', fail);
    if (signal) this.add(signal, 'abort', () => fail(new AbortError(signal)));
  }

  clear() {
    for (const remove of this.#removals.splice(0)) remove();
  }
}

/** @type {(emitter: any, name: Name, options?: { signal?: AbortSignal }) => Promise<unknown[]>} */
async function once(emitter, name, { signal } = {}) {
  if (signal?.aborted) throw new AbortError(signal);
  return new Promise((resolve, reject) => {
    const subscriptions = new Subscriptions();
    subscriptions.add(emitter, name, (...values) => resolve(values) ?? subscriptions.clear());
    subscriptions.addFailures(emitter, name, signal, (error) => reject(error) ?? subscriptions.clear());
  });
}

/**
 * An async iterator over events.
 * @param {any} emitter
 * @param {Name} name
 * @param {{ signal?: AbortSignal, close?: Name[], highWaterMark?: number, lowWaterMark?: number }} [options]
 * @param {(values: unknown[]) => unknown} [pick]
 * @returns {AsyncIterableIterator<any>}
 */
export function iterate(emitter, name, { signal, close = [], highWaterMark = Infinity, lowWaterMark = 1 } = {}, pick = (values) => values) {
  if (signal?.aborted) throw new AbortError(signal);
  /** @type {unknown[]} */
  const unread = [];
  /** @type {PromiseWithResolvers<IteratorResult<any>>[]} */
  const waiting = [];
  /** @type {unknown[]} */
  const failures = [];
  const subscriptions = new Subscriptions();
  let [isDone, isPaused] = [false, false];
  const finish = () => {
    isDone = true;
    subscriptions.clear();
    for (const { resolve } of waiting.splice(0)) resolve({ value: undefined, done: true });
    return Promise.resolve({ value: undefined, done: /** @type {const} */ (true) });
  };
  const fail = (/** @type {unknown} */ error) => {
    if (waiting.length > 0) waiting.shift().reject(error);
    else failures.push(error);
    return finish();
  };
  subscriptions.add(emitter, name, (...values) => {
    if (waiting.length > 0) return waiting.shift().resolve({ value: pick(values), done: false });
    if (unread.push(pick(values)) <= highWaterMark || isPaused) return;
    isPaused = true;
    emitter.pause();
  });
  subscriptions.addFailures(emitter, name, signal, fail);
  for (const event of close) subscriptions.add(emitter, event, finish);
  return {
    next() {
      if (isPaused && unread.length <= lowWaterMark) {
        isPaused = false;
        emitter.resume();
      }
      if (unread.length > 0) return Promise.resolve({ value: unread.shift(), done: false });
      if (failures.length > 0) return Promise.reject(failures.pop());
      if (isDone) return finish();
      waiting.push(Promise.withResolvers());
      return waiting.at(-1).promise;
    },
    return: finish,
    throw: fail,
    [Symbol.asyncIterator]() {
      return this;
    },
  };
}

/** @type {Record<string, (emitter: any, ...rest: any[]) => unknown>} */
const functions = {
  once,
  on: (emitter, name, options) => iterate(emitter, name, options),
  listenerCount: (emitter, name) => emitter.listenerCount(name),
  getEventListeners: (source, name) =>
    source instanceof EventTarget ? registrationsOf(source, name).map(({ listener }) => listener) : source.listeners(name),
  getMaxListeners: (source) => methods.getMaxListeners.call(source, undefined),
  setMaxListeners(limit = EventEmitter.defaultMaxListeners, ...sources) {
    if (sources.length === 0) EventEmitter.defaultMaxListeners = limit;
    for (const source of sources) methods.setMaxListeners.call(source, limit);
  },
  addAbortListener(signal, listener) {
    if (signal.aborted) queueMicrotask(() => listener());
    else signal.addEventListener('abort', listener, { once: true });
    return { [Symbol.dispose]: () => signal.removeEventListener('abort', listener) };
  },
};

Object.assign(EventEmitter, functions, { EventEmitter, errorMonitor, captureRejectionSymbol });
complete(Object.assign(EventEmitter, { defaultMaxListeners: 10, captureRejections: false, usingDomains: false }), 'events');
