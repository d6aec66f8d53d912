/** The modules `readline` and `readline/promises`, for input that is not a terminal. */
import { now } from 'glomers:script/system';
import { StringDecoder } from 'glomers:sdk/web/encodings.js';
import { AbortError, coded } from 'glomers:sdk/web/errors.js';
import { EventEmitter, iterate } from './events.js';
import { nextTick } from './loop.js';
import { complete, refuseOptions } from './missing.js';

/** @typedef {(...values: any[]) => unknown} Callback */

/** How many unread lines make an iterator pause the input. */
const MAX_UNREAD_LINES = 1024;

class Interface extends EventEmitter {
  terminal = false;
  line = '';
  #decoder = new StringDecoder();
  #rest = '';
  #prompt;
  /** When a chunk ended with a carriage return, in seconds. A line feed that follows soon belongs to it. */
  #returnTime = Number.NaN;
  /** @type {Callback | undefined} */
  #onAnswer;
  /** @type {AsyncIterableIterator<string> | undefined} */
  #lines;

  /**
   * @param {any} input The options, or the input stream.
   * @param {any[]} rest
   */
  constructor(input, ...rest) {
    super();
    const options = input?.input ? input : { input, output: rest[0], terminal: rest[2] };
    refuseOptions(options, ['terminal'], 'readline');
    this.input = options.input;
    this.output = options.output;
    this.crlfDelay = Math.max(100, options.crlfDelay ?? 0);
    this.#prompt = options.prompt ?? '> ';
    const listeners = Object.entries({
      error: (/** @type {unknown} */ error) => this.emit('error', error),
      data: (/** @type {unknown} */ chunk) => this.#add(chunk),
      end: () => {
        if (this.#rest) this.emit('line', this.#rest);
        this.close();
      },
    });
    for (const [name, listener] of listeners) this.input.on(name, listener);
    this.once('close', () => {
      for (const [name, listener] of listeners.slice(1)) this.input.removeListener(name, listener);
    });
    if (options.signal?.aborted) nextTick(() => this.close());
    options.signal?.addEventListener('abort', () => this.close());
    this.input.resume();
  }

  /** @param {unknown} chunk */
  #add(chunk) {
    let text = this.#decoder.write(chunk);
    if (text.startsWith('\n') && this.#returnTime >= 0 && (now() - this.#returnTime) * 1000 <= this.crlfDelay) text = text.slice(1);
    this.#returnTime = text.endsWith('\r') ? now() : Number.NaN;
    const lines = text.includes('\r') ? text.split(/\r\n?|\n/) : text.split('\n');
    lines[0] = this.#rest + lines[0];
    this.#rest = lines.pop();
    for (const line of lines) {
      const onAnswer = this.#onAnswer;
      this.#onAnswer = undefined;
      if (onAnswer) onAnswer(line);
      else this.emit('line', line);
    }
  }

  /** @param {unknown} text */
  write(text) {
    this.resume().#add(text);
  }

  /** @param {string} prompt */
  setPrompt(prompt) {
    this.#prompt = prompt;
  }

  getPrompt() {
    return this.#prompt;
  }

  prompt() {
    this.resume().output?.write(this.#prompt);
  }

  /** @type {(query: string, ...rest: any[]) => unknown} */
  question(query, ...rest) {
    const callback = rest.find((value) => typeof value === 'function');
    const signal = rest[0]?.signal;
    if (signal?.aborted || !callback) return undefined;
    if (this.closed) throw coded(Error, 'ERR_USE_AFTER_CLOSE', 'readline was closed');
    this.#onAnswer ??= callback;
    signal?.addEventListener('abort', () => {
      if (this.#onAnswer === callback) this.#onAnswer = undefined;
    });
    return void this.resume().output?.write(query);
  }

  pause() {
    if (this.paused) return this;
    this.input.pause();
    this.paused = true;
    this.emit('pause');
    return this;
  }

  resume() {
    if (!this.paused) return this;
    this.input.resume();
    this.paused = false;
    this.emit('resume');
    return this;
  }

  close() {
    if (this.closed) return;
    this.pause();
    this.closed = true;
    this.emit('close');
  }

  [Symbol.dispose]() {
    this.close();
  }

  [Symbol.asyncIterator]() {
    this.#lines ??= iterate(this, 'line', { close: ['close'], highWaterMark: MAX_UNREAD_LINES }, ([line]) => line);
    return this.#lines;
  }
}

class PromisingInterface extends Interface {
  /** @type {(query: string, options?: { signal?: AbortSignal }) => Promise<string>} */
  question(query, { signal } = {}) {
    return new Promise((resolve, reject) => {
      if (signal?.aborted) reject(new AbortError(signal));
      signal?.addEventListener('abort', () => reject(new AbortError(signal)));
      super.question(query, { signal }, resolve);
    });
  }
}

complete(Interface.prototype, 'readline.Interface');
Object.assign(Interface.prototype.question, { [Symbol.for('nodejs.util.promisify.custom')]: PromisingInterface.prototype.question });

/** @param {typeof Interface} Kind */
const moduleOf = (Kind) => ({
  Interface: Kind,
  createInterface: (/** @type {unknown} */ input, /** @type {unknown[]} */ ...rest) => new Kind(input, ...rest),
});

export const readlinePromises = moduleOf(PromisingInterface);

export const readline = { ...moduleOf(Interface), promises: readlinePromises };
