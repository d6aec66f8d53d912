/** Streams of bytes or text. The standard streams and those of files are built on them; the module `stream` is missing. */
import { Buffer } from 'glomers:sdk/web/buffer.js';
import { bytesOf, StringDecoder } from 'glomers:sdk/web/encodings.js';
import { AbortError, coded } from 'glomers:sdk/web/errors.js';
import { EventEmitter } from './events.js';
import { nextTick } from './loop.js';

/** @typedef {(...values: any[]) => unknown} Callback */

/** The most bytes that one read returns. */
export const READ_SIZE = 1 << 16;

class Stream extends EventEmitter {
  destroyed = false;
  closed = false;
  /** @type {unknown} */
  errored = null;

  /** @param {unknown} [error] */
  destroy(error) {
    if (this.destroyed) return this;
    this.destroyed = true;
    this.errored = error ?? null;
    this._release(() => {
      this.closed = true;
      if (error) this.emit('error', error);
      this.emit('close');
    });
    return this;
  }

  /** @param {Callback} done */
  _release(done) {
    nextTick(done);
  }
}

/** A subclass calls `push` with each chunk, and with null at the end. `_read` asks it for one chunk. */
export class Readable extends Stream {
  /** @type {boolean | null} It is null until something reads or pauses the stream. */
  readableFlowing = null;
  readableEnded = false;
  readableObjectMode = false;
  readableHighWaterMark = READ_SIZE;
  /** @type {any} What has arrived and was not read: a Buffer, a string or null. */
  #unread = null;
  /** @type {StringDecoder | undefined} */
  #decoder;
  #hasAll = false;
  #isReading = false;

  get readable() {
    return !this.destroyed && !this.readableEnded;
  }

  get readableLength() {
    return this.#unread?.length ?? 0;
  }

  get readableEncoding() {
    return this.#decoder?.encoding ?? null;
  }

  _read() {}

  #request() {
    if (this.#isReading || this.#hasAll || this.destroyed) return;
    this.#isReading = true;
    this._read();
  }

  /** @type {(first: any, second: any) => void} */
  #store(first, second) {
    const parts = [first, second].filter((part) => part?.length > 0);
    this.#unread = parts.length < 2 ? (parts[0] ?? null) : this.#decoder ? parts.join('') : Buffer.concat(parts);
  }

  /** @param {Uint8Array | null} bytes */
  push(bytes) {
    this.#isReading = false;
    this.#hasAll = bytes === null;
    this.#store(this.#unread, this.#hasAll ? this.#decoder?.end() : (this.#decoder?.write(bytes) ?? bytes));
    if (this.listenerCount('readable') > 0) nextTick(() => this.#announce());
    else this.#flow();
  }

  /** @param {any} chunk */
  unshift(chunk) {
    this.#store(this.#decoder ? String(chunk) : Buffer.from(chunk), this.#unread);
    nextTick(() => this.#flow());
  }

  #announce() {
    if (this.readable && (this.#unread !== null || this.#hasAll)) this.emit('readable');
    if (this.readableLength < READ_SIZE) this.#request();
  }

  #flow() {
    while (this.readableFlowing && this.read() !== null);
  }

  /** @param {number} [size] */
  read(size) {
    if (this.destroyed) return null;
    const length = size ?? this.readableLength;
    const isReady = length > 0 && (length <= this.readableLength || this.#hasAll);
    const chunk = isReady ? (this.#unread?.slice(0, length) ?? null) : null;
    if (chunk !== null) this.#store(this.#unread.slice(length), null);
    this.#request();
    if (this.#hasAll && this.#unread === null) nextTick(() => this.#end());
    if (chunk !== null) this.emit('data', chunk);
    return chunk;
  }

  #end() {
    if (!this.readable || this.#unread !== null) return;
    this.readableEnded = true;
    this.emit('end');
    nextTick(() => this.destroy());
  }

  /** @type {(name: string, listener: Callback) => this} */
  on(name, listener) {
    super.on(name, listener);
    if (name === 'data' && this.readableFlowing !== false) this.resume();
    if (name === 'readable' && this.listenerCount(name) === 1) {
      this.readableFlowing = false;
      nextTick(() => this.#announce());
    }
    return this;
  }

  /** @type {(name: string, listener: Callback) => this} */
  removeListener(name, listener) {
    super.removeListener(name, listener);
    if (name !== 'readable') return this;
    nextTick(() => {
      if (this.listenerCount('readable') > 0) return;
      if (this.listenerCount('data') > 0) this.resume();
      else if (!this.readableFlowing) this.readableFlowing = null;
    });
    return this;
  }

  /** @param {string} [encoding] */
  setEncoding(encoding) {
    this.#decoder = new StringDecoder(encoding);
    this.#store(this.#unread && this.#decoder.write(this.#unread), null);
    return this;
  }

  resume() {
    if (this.readableFlowing) return this;
    this.readableFlowing = this.listenerCount('readable') === 0;
    nextTick(() => {
      this.emit('resume');
      this.#flow();
    });
    return this;
  }

  pause() {
    if (this.readableFlowing === false) return this;
    this.readableFlowing = false;
    this.emit('pause');
    return this;
  }

  isPaused() {
    return this.readableFlowing === false;
  }

  /** @returns {AsyncGenerator<Uint8Array | string>} */
  async *[Symbol.asyncIterator]() {
    /** @type {(value?: unknown) => void} */
    let wake = () => {};
    for (const name of ['readable', 'end', 'error', 'close']) this.on(name, () => wake());
    try {
      while (!this.readableEnded) {
        const chunk = this.read();
        if (chunk !== null) yield chunk;
        else if (this.destroyed) throw this.errored ?? coded(Error, 'ERR_STREAM_PREMATURE_CLOSE', 'Premature close');
        else await new Promise((resolve) => (wake = resolve));
      }
    } finally {
      this.destroy(this.readableEnded ? undefined : new AbortError());
    }
  }
}

Object.assign(Readable.prototype, { addListener: Readable.prototype.on, off: Readable.prototype.removeListener });

/** A subclass defines `_write(bytes, done)`. It may call `done` at once. */
export class Writable extends Stream {
  writableEnded = false;
  writableFinished = false;
  writableNeedDrain = false;
  writableObjectMode = false;
  writableHighWaterMark = 1 << 14;
  writableCorked = 0;
  writableLength = 0;
  /** @type {{ bytes: Uint8Array, callback?: Callback }[]} */
  #queue = [];
  #isWriting = false;
  /** @type {string | undefined} */
  #encoding;

  get writable() {
    return !this.destroyed && !this.writableEnded;
  }

  /** @type {(data: unknown, ...rest: any[]) => boolean} */
  write(data, ...rest) {
    const callback = rest.find((value) => typeof value === 'function');
    if (data === null) throw coded(TypeError, 'ERR_STREAM_NULL_VALUES', 'May not write null values to stream');
    const bytes = bytesOf(data, typeof rest[0] === 'string' ? rest[0] : this.#encoding);
    if (!this.writable) {
      const error = this.writableEnded
        ? coded(Error, 'ERR_STREAM_WRITE_AFTER_END', 'write after end')
        : coded(Error, 'ERR_STREAM_DESTROYED', 'Cannot call write after a stream was destroyed');
      if (callback) nextTick(callback, error);
      this.destroy(error);
      return false;
    }
    this.#queue.push({ bytes, callback });
    this.writableLength += bytes.length;
    this.#flush();
    const hasRoom = this.writableLength < this.writableHighWaterMark;
    this.writableNeedDrain ||= !hasRoom;
    return hasRoom;
  }

  #flush() {
    if (this.#isWriting || this.writableCorked > 0 || this.destroyed) return;
    if (this.#queue.length === 0) return void ((this.writableNeedDrain || this.writableEnded) && nextTick(() => this.#drained()));
    const batch = this.#queue.splice(0);
    const bytes = batch.length === 1 ? batch[0].bytes : Buffer.concat(batch.map(({ bytes }) => bytes));
    this.#isWriting = true;
    this._write(bytes, (/** @type {unknown} */ error) => {
      this.#isWriting = false;
      this.writableLength -= bytes.length;
      for (const { callback } of batch) if (callback) nextTick(callback, error ?? null);
      if (error) this.destroy(error);
      this.#flush();
    });
  }

  #drained() {
    if (this.writableLength > 0 || this.writableFinished || this.destroyed) return;
    if (this.writableEnded) {
      this.writableFinished = true;
      this.emit('finish');
      this.destroy();
    } else if (this.writableNeedDrain) {
      this.writableNeedDrain = false;
      this.emit('drain');
    }
  }

  /** @param {any[]} values */
  end(...values) {
    const callback = typeof values.at(-1) === 'function' ? values.pop() : undefined;
    if ((values[0] ?? null) !== null) this.write(values[0], values[1]);
    if (callback && this.writableFinished) nextTick(callback, coded(Error, 'ERR_STREAM_ALREADY_FINISHED', 'The stream was finished'));
    else if (callback) this.prependOnceListener('finish', () => callback(null));
    Object.assign(this, { writableEnded: true, writableCorked: 0 }).#flush();
    return this;
  }

  cork() {
    this.writableCorked++;
  }

  uncork() {
    this.writableCorked = Math.max(0, this.writableCorked - 1);
    this.#flush();
  }

  /** @param {string} encoding */
  setDefaultEncoding(encoding) {
    this.#encoding = encoding;
    return this;
  }
}
