/** `URLSearchParams`, and percent-encoding. */
import { decode, encode } from './platform.js';

/** @type {(text: string, unsafe: RegExp) => string} Encodes the characters that match, which must include all beyond ASCII. */
export const percentEncode = (text, unsafe) =>
  text.replace(unsafe, (letter) => Array.from(encode(letter), (byte) => `%${byte.toString(16).toUpperCase().padStart(2, '0')}`).join(''));

/** @type {(text: string) => string} */
export const percentDecode = (text) =>
  text.replace(/(%[\da-f]{2})+/gi, (run) => decode(Uint8Array.from(run.slice(1).split('%'), (digits) => Number.parseInt(digits, 16))));

/** @type {(value: unknown) => string} */
export const textOf = (value) => `${value}`.toWellFormed();

/** @type {(query: string) => string[][]} */
function parse(query) {
  const parts = query.replaceAll('+', ' ').split('&').filter(Boolean);
  return parts.map((part) => /^([^=]*)=?(.*)$/s.exec(part).slice(1).map(percentDecode));
}

/** @type {(params: URLSearchParams, query: string, onChange: (query: string) => void) => void} Makes it the query of a URL. */
export let attach;

export class URLSearchParams {
  /** @type {string[][]} */
  #pairs;
  /** @type {((query: string) => void) | undefined} */
  #onChange;

  static {
    attach = (params, query, onChange) => {
      params.#pairs = parse(query);
      params.#onChange = onChange;
    };
  }

  /** @param {string | Iterable<Iterable<unknown>> | Record<string, unknown>} [init] */
  constructor(init = '') {
    if (typeof init !== 'object' || init === null) {
      this.#pairs = parse(textOf(init ?? '').replace(/^\?/, ''));
      return;
    }
    const pairs = Symbol.iterator in init ? Array.from(/** @type {Iterable<Iterable<unknown>>} */ (init)) : Object.entries(init);
    this.#pairs = pairs.map((pair) => Array.from(pair, textOf));
    if (this.#pairs.some((pair) => pair.length !== 2)) throw new TypeError('Each query pair must be an iterable [name, value] tuple');
  }

  /** @param {string[][]} pairs */
  #update(pairs) {
    this.#pairs = pairs;
    this.#onChange?.(this.toString());
  }

  /** @type {(name: string, value?: string) => (pair: string[]) => boolean} */
  #matcher(name, value) {
    return (pair) => pair[0] === textOf(name) && (value === undefined || pair[1] === textOf(value));
  }

  get size() {
    return this.#pairs.length;
  }

  /** @type {(name: string, value: unknown) => void} */
  append(name, value) {
    this.#pairs.push([textOf(name), textOf(value)]);
    this.#update(this.#pairs);
  }

  /** @type {(name: string, value?: string) => void} */
  delete(name, value) {
    const matches = this.#matcher(name, value);
    this.#update(this.#pairs.filter((pair) => !matches(pair)));
  }

  /** @type {(name: string) => string | null} */
  get(name) {
    return this.#pairs.find(this.#matcher(name))?.[1] ?? null;
  }

  /** @type {(name: string) => string[]} */
  getAll(name) {
    return this.#pairs.filter(this.#matcher(name)).map((pair) => pair[1]);
  }

  /** @type {(name: string, value?: string) => boolean} */
  has(name, value) {
    return this.#pairs.some(this.#matcher(name, value));
  }

  /** @type {(name: string, value: unknown) => void} */
  set(name, value) {
    const matches = this.#matcher(name);
    const first = this.#pairs.findIndex(matches);
    const others = this.#pairs.filter((pair) => !matches(pair));
    this.#update(others.toSpliced(first < 0 ? others.length : first, 0, [textOf(name), textOf(value)]));
  }

  sort() {
    this.#update(this.#pairs.toSorted(([one], [other]) => Number(one > other) - Number(one < other)));
  }

  /** @type {(visit: (value: string, name: string, params: URLSearchParams) => void, receiver?: unknown) => void} */
  forEach(visit, receiver) {
    for (const [name, value] of this) visit.call(receiver, value, name, this);
  }

  *entries() {
    for (let at = 0; at < this.#pairs.length; at++) yield [...this.#pairs[at]];
  }

  *keys() {
    for (const [name] of this) yield name;
  }

  *values() {
    for (const [, value] of this) yield value;
  }

  [Symbol.iterator]() {
    return this.entries();
  }

  toString() {
    const encoded = (/** @type {string} */ text) => percentEncode(text, /[^\w*. -]/gu).replaceAll(' ', '+');
    return this.#pairs.map((pair) => pair.map(encoded).join('=')).join('&');
  }
}
