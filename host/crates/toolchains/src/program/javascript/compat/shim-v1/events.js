/** The module `events`. */
import { missing } from './missing.js';

/** @typedef {((...values: any[]) => unknown) & { listener?: Function }} Listener */
/** @typedef {string | symbol} Name */

/** @type {WeakMap<object, Map<Name, Listener[]>>} Old code inherits from EventEmitter without calling it. */
const tables = new WeakMap();

/** @param {object} emitter */
function tableOf(emitter) {
  if (!tables.has(emitter)) tables.set(emitter, new Map());
  return /** @type {Map<Name, Listener[]>} */ (tables.get(emitter));
}

/** @type {(emitter: object, name: Name) => Listener[]} */
const listenersOf = (emitter, name) => tableOf(emitter).get(name) ?? [];

/** @type {(emitter: any, name: Name, listener: Listener) => Listener} */
function onlyOnce(emitter, name, listener) {
  /** @type {Listener} */
  const wrapper = (...values) => {
    emitter.off(name, wrapper);
    return listener.apply(emitter, values);
  };
  return Object.assign(wrapper, { listener });
}

/** @type {any} It is a function, because old code calls it without `new`. */
export const EventEmitter = function EventEmitter() {};

/** @type {Record<string, (this: any, name: Name, ...rest: any[]) => unknown>} */
const methods = {
  on(name, listener) {
    tableOf(this).set(name, [...listenersOf(this, name), listener]);
    return this;
  },
  prependListener(name, listener) {
    tableOf(this).set(name, [listener, ...listenersOf(this, name)]);
    return this;
  },
  once(name, listener) {
    return this.on(name, onlyOnce(this, name, listener));
  },
  prependOnceListener(name, listener) {
    return this.prependListener(name, onlyOnce(this, name, listener));
  },
  off(name, listener) {
    const all = listenersOf(this, name);
    const place = all.findLastIndex((other) => other === listener || other.listener === listener);
    const rest = all.filter((_, at) => at !== place);
    if (rest.length > 0) tableOf(this).set(name, rest);
    else tableOf(this).delete(name);
    return this;
  },
  removeAllListeners(name) {
    if (name === undefined) tableOf(this).clear();
    else tableOf(this).delete(name);
    return this;
  },
  emit(name, ...values) {
    const all = listenersOf(this, name);
    if (name === 'error' && all.length === 0) throw values[0];
    for (const listener of all) listener.apply(this, values);
    return all.length > 0;
  },
  listeners(name) {
    return listenersOf(this, name).map((listener) => listener.listener ?? listener);
  },
  rawListeners(name) {
    return [...listenersOf(this, name)];
  },
  listenerCount(name) {
    return listenersOf(this, name).length;
  },
  eventNames() {
    return [...tableOf(this).keys()];
  },
  // The limit only decides when Node.js prints a warning.
  setMaxListeners() {
    return this;
  },
  getMaxListeners: () => EventEmitter.defaultMaxListeners,
};

Object.assign(EventEmitter.prototype, methods, { addListener: methods.on, removeListener: methods.off });

/**
 * An async iterator over the first value of each event, until the event `end`.
 * @type {(emitter: any, name: Name, end?: Name, pick?: (values: any[]) => unknown) => AsyncIterableIterator<any>}
 */
export function iterate(emitter, name, end, pick = (values) => values[0]) {
  /** @type {unknown[]} */
  const values = [];
  /** @type {((result: IteratorResult<any>) => void)[]} */
  const waiting = [];
  let isDone = false;
  /** @type {Listener} */
  const add = (...event) => {
    if (waiting.length > 0) waiting.shift()?.({ value: pick(event), done: false });
    else values.push(pick(event));
  };
  const finish = () => {
    isDone = true;
    emitter.off(name, add);
    for (const resolve of waiting.splice(0)) resolve({ value: undefined, done: true });
    return Promise.resolve({ value: undefined, done: /** @type {const} */ (true) });
  };
  emitter.on(name, add);
  if (end !== undefined) emitter.once(end, finish);
  return {
    next() {
      if (values.length > 0) return Promise.resolve({ value: values.shift(), done: false });
      return isDone ? finish() : new Promise((resolve) => waiting.push(resolve));
    },
    return: finish,
    [Symbol.asyncIterator]() {
      return this;
    },
  };
}

/** @type {Record<string, (emitter: any, name: Name, options?: { signal?: any }) => unknown>} */
const functions = {
  on: (emitter, name) => iterate(emitter, name, undefined, (values) => values),
  once: (emitter, name, { signal } = {}) =>
    new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      signal?.addEventListener('abort', () => reject(signal.reason));
      if (name !== 'error') emitter.once('error', reject);
      emitter.once(name, (/** @type {unknown[]} */ ...values) => {
        emitter.off('error', reject);
        resolve(values);
      });
    }),
  setMaxListeners() {},
  getEventListeners: missing('events.getEventListeners'),
};

Object.assign(EventEmitter, functions, { EventEmitter, defaultMaxListeners: 10 });

class AbortSignal {
  aborted = false;
  /** @type {unknown} */
  reason;
  /** @type {Function | null} */
  onabort = null;
  _events = new EventEmitter();
  addEventListener = this._events.on.bind(this._events);
  removeEventListener = this._events.off.bind(this._events);

  static any = missing('AbortSignal.any');
  static abort = missing('AbortSignal.abort');

  /** @param {number} delay */
  static timeout(delay) {
    const controller = new AbortController();
    const reason = Object.assign(new Error('The operation was aborted due to timeout'), { name: 'TimeoutError' });
    setTimeout(() => controller.abort(reason), delay).unref();
    return controller.signal;
  }

  throwIfAborted() {
    if (this.aborted) throw this.reason;
  }
}

class AbortController {
  signal = new AbortSignal();

  abort(reason = Object.assign(new Error('This operation was aborted'), { name: 'AbortError' })) {
    if (this.signal.aborted) return;
    Object.assign(this.signal, { aborted: true, reason });
    const event = { type: 'abort', target: this.signal };
    this.signal.onabort?.(event);
    this.signal._events.emit('abort', event);
  }
}

export { AbortController, AbortSignal };
