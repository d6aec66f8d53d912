/** `EventTarget` and `AbortController`. */
import { coded, invalidType } from './errors.js';
import { nextTick, now, setDeadline } from './platform.js';

/** @typedef {{ listener: any, capture: boolean, once: boolean, isRemoved?: boolean }} Registration */

/** @type {WeakSet<Event>} Events that no further listener receives. */
const stopped = new WeakSet();

export class Event {
  /** @type {EventTarget | null} */
  target = null;
  /** @type {EventTarget | null} */
  currentTarget = null;
  eventPhase = 0;
  defaultPrevented = false;
  cancelBubble = false;
  isTrusted = false;
  timeStamp = now() * 1000;

  /** @param {string} type */
  constructor(type, { bubbles = false, cancelable = false, composed = false } = {}) {
    this.type = String(type);
    this.bubbles = bubbles;
    this.cancelable = cancelable;
    this.composed = composed;
  }

  preventDefault() {
    this.defaultPrevented = this.cancelable;
  }

  stopPropagation() {
    this.cancelBubble = true;
  }

  stopImmediatePropagation() {
    this.stopPropagation();
    stopped.add(this);
  }

  composedPath() {
    return this.currentTarget ? [this.currentTarget] : [];
  }
}

export class CustomEvent extends Event {
  /**
   * @param {string} type
   * @param {any} [options]
   */
  constructor(type, options) {
    super(type, options);
    this.detail = options?.detail ?? null;
  }
}

/** @type {(target: EventTarget, type: string) => Registration[]} */
export let registrationsOf;

/** @param {any} options */
const captures = (options) => Boolean(typeof options === 'object' ? options?.capture : options);

/** @param {unknown} error A listener's failure is an uncaught exception, not one of `dispatchEvent`. */
const throwLater = (error) =>
  nextTick(() => {
    throw error;
  });

export class EventTarget {
  /** @type {Map<string, Registration[]>} */
  #registrations = new Map();

  static {
    registrationsOf = (target, type) => target.#registrations.get(String(type)) ?? [];
  }

  /** @type {(type: string, listener: unknown, options: unknown) => Registration | undefined} */
  #find(type, listener, options) {
    return registrationsOf(this, type).find((other) => other.listener === listener && other.capture === captures(options));
  }

  /** @type {(type: string, listener: unknown, options?: any) => void} */
  addEventListener(type, listener, options) {
    if (!listener || options?.signal?.aborted || this.#find(type, listener, options)) return;
    const registration = { listener, capture: captures(options), once: Boolean(options?.once) };
    this.#registrations.set(String(type), [...registrationsOf(this, type), registration]);
    options?.signal?.addEventListener('abort', () => this.removeEventListener(type, listener, options), { once: true });
  }

  /** @type {(type: string, listener: unknown, options?: unknown) => void} */
  removeEventListener(type, listener, options) {
    const found = this.#find(type, listener, options);
    if (!found) return;
    found.isRemoved = true;
    const rest = registrationsOf(this, type).filter((other) => other !== found);
    if (rest.length > 0) this.#registrations.set(String(type), rest);
    else this.#registrations.delete(String(type));
  }

  /** @param {Event} event */
  dispatchEvent(event) {
    if (!(event instanceof Event)) throw invalidType('event', 'an instance of Event');
    Object.assign(event, { target: this, currentTarget: this, eventPhase: 2 });
    for (const { listener, capture, once, isRemoved } of registrationsOf(this, event.type)) {
      if (stopped.has(event)) break;
      if (isRemoved) continue;
      if (once) this.removeEventListener(event.type, listener, capture);
      try {
        const result = typeof listener === 'function' ? listener.call(this, event) : listener.handleEvent?.(event);
        result?.then?.(undefined, throwLater);
      } catch (error) {
        throwLater(error);
      }
    }
    Object.assign(event, { currentTarget: null, eventPhase: 0 });
    return !event.defaultPrevented;
  }
}

/** Only this module can construct and abort a signal. */
const PERMIT = Symbol('permit');

/** @type {(signal: AbortSignal, reason?: unknown) => AbortSignal} */
let abort;

export class AbortSignal extends EventTarget {
  #aborted = false;
  /** @type {unknown} */
  #reason;
  /** @type {Function | null} */
  #onabort = null;
  #callOnabort = (/** @type {Event} */ event) => this.#onabort?.(event);
  /** @type {AbortSignal[]} */
  #dependents = [];

  static {
    abort = (signal, reason = new DOMException('This operation was aborted', 'AbortError')) => {
      if (signal.#aborted) return signal;
      signal.#aborted = true;
      signal.#reason = reason;
      signal.dispatchEvent(Object.assign(new Event('abort'), { isTrusted: true }));
      for (const dependent of signal.#dependents.splice(0)) abort(dependent, reason);
      return signal;
    };
  }

  /** @param {symbol} permit */
  constructor(permit) {
    if (permit !== PERMIT) throw coded(TypeError, 'ERR_ILLEGAL_CONSTRUCTOR', 'Illegal constructor');
    super();
  }

  /** @param {unknown} [reason] */
  static abort(reason) {
    return abort(new AbortSignal(PERMIT), reason);
  }

  /** @param {number} delay */
  static timeout(delay) {
    if (typeof delay !== 'number') throw invalidType('delay', 'of type number');
    if (delay >>> 0 !== delay) throw coded(RangeError, 'ERR_OUT_OF_RANGE', 'The value of "delay" must be an unsigned integer');
    const signal = new AbortSignal(PERMIT);
    setDeadline(() => abort(signal, new DOMException('The operation was aborted due to timeout', 'TimeoutError')), delay);
    return signal;
  }

  /** @param {AbortSignal[]} signals */
  static any(signals) {
    const first = signals.find((signal) => signal.aborted);
    if (first) return AbortSignal.abort(first.reason);
    const dependent = new AbortSignal(PERMIT);
    for (const signal of signals) signal.#dependents.push(dependent);
    return dependent;
  }

  get aborted() {
    return this.#aborted;
  }

  get reason() {
    return this.#reason;
  }

  get onabort() {
    return this.#onabort;
  }

  set onabort(listener) {
    this.#onabort = listener;
    this.addEventListener('abort', this.#callOnabort);
  }

  throwIfAborted() {
    if (this.#aborted) throw this.#reason;
  }
}

export class AbortController {
  #signal = new AbortSignal(PERMIT);

  get signal() {
    return this.#signal;
  }

  /** @param {unknown} [reason] */
  abort(reason) {
    abort(this.#signal, reason);
  }
}
