/** The standard streams, and the module `readline`. */
import { read, write } from 'glomers:script/files';
import { Buffer, bytesOf } from './buffer.js';
import { EventEmitter, iterate } from './events.js';
import { nextTick } from './loop.js';
import { missing, withMissing } from './missing.js';

/** @typedef {(...values: any[]) => unknown} Callback */

class Input extends EventEmitter {
  fd = 0;
  readable = true;
  /** @type {boolean | null} It is null until something reads or pauses the stream. */
  readableFlowing = null;
  _encoding = '';
  /** @type {any[]} What `read` will return. */
  _chunks = [];

  /** @type {(name: string, listener: Callback) => this} */
  on(name, listener) {
    if (name === 'data') this.readableFlowing ??= true;
    return super.on(name, listener);
  }

  addListener = this.on;

  /** @param {string} encoding */
  setEncoding(encoding) {
    this._encoding = encoding;
    return this;
  }

  resume() {
    this.readableFlowing = true;
    return this;
  }

  pause() {
    this.readableFlowing = false;
    return this;
  }

  destroy() {
    this.readable = false;
    return this;
  }

  /** @param {number} [size] */
  read(size) {
    if (size !== undefined) missing('process.stdin.read with a size')();
    return this._chunks.shift() ?? null;
  }

  [Symbol.asyncIterator]() {
    return iterate(this.resume(), 'data', 'end');
  }

  _wantsInput() {
    return this.readable && (this.readableFlowing === true || this.listenerCount('readable') > 0);
  }

  /** Passes on what has arrived. The host delivers whole lines, so a chunk never ends inside a character. */
  _receive() {
    const bytes = Buffer.from(read(0, 2 ** 32 - 1));
    const chunk = this._encoding ? bytes.toString(this._encoding) : bytes;
    if (bytes.length === 0) {
      this.destroy().emit('end');
      this.emit('close');
    } else if (this.listenerCount('readable') > 0) {
      this._chunks.push(chunk);
      this.emit('readable');
    } else {
      this.emit('data', chunk);
    }
  }
}

/** A stream that writes at once: standard output, standard error or a file. */
export class Output extends EventEmitter {
  writable = true;

  /** @param {number} fd */
  constructor(fd) {
    super();
    this.fd = fd;
  }

  /** @type {(data: unknown, ...options: any[]) => boolean} */
  write(data, ...options) {
    write(this.fd, bytesOf(data, typeof options[0] === 'string' ? options[0] : undefined));
    if (typeof options.at(-1) === 'function') nextTick(options.at(-1));
    return true;
  }

  cork() {}

  uncork() {}
}

class Interface extends EventEmitter {
  closed = false;
  _rest = '';
  /** @type {Callback | undefined} */
  _onAnswer;

  /** @param {any} options The options, or the input stream. */
  constructor(options) {
    super();
    this.input = options instanceof EventEmitter ? options : options.input;
    this.input.on('data', this._add).once('end', () => this._end());
    this.input.resume();
  }

  _add = (/** @type {unknown} */ chunk) => {
    const lines = (this._rest + String(chunk)).split('\n');
    this._rest = lines.pop() ?? '';
    for (const line of lines) {
      const onAnswer = this._onAnswer;
      this._onAnswer = undefined;
      if (onAnswer) onAnswer(line);
      else this.emit('line', line);
    }
  };

  _end() {
    if (this._rest) this._add('\n');
    this.close();
  }

  /** @type {(query: string, callback?: Callback) => unknown} */
  question(query, callback) {
    if (query) missing('a readline prompt')();
    if (callback === undefined) return new Promise((resolve) => this.question(query, resolve));
    this._onAnswer = callback;
    return this.resume();
  }

  pause() {
    this.input.pause();
    return this;
  }

  resume() {
    this.input.resume();
    return this;
  }

  close() {
    if (this.closed) return;
    this.closed = true;
    this.pause().input.off('data', this._add);
    this.emit('close');
  }

  [Symbol.asyncIterator]() {
    this._lines ??= iterate(this, 'line', 'close');
    return this._lines;
  }
}

withMissing(Input.prototype, 'process.stdin');
withMissing(Output.prototype, 'stream.Writable');
withMissing(Interface.prototype, 'readline.Interface');

export const [stdin, stdout, stderr] = [new Input(), new Output(1), new Output(2)];

export const readline = { Interface, createInterface: (/** @type {unknown} */ options) => new Interface(options) };
