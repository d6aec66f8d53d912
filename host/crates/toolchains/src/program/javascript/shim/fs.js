/** The modules `fs` and `fs/promises`: the operations of `file-calls.js` in their synchronous, callback and promise forms. */
import * as files from 'glomers:script/files';
import { now } from 'glomers:script/system';
import { Buffer } from 'glomers:sdk/web/buffer.js';
import { checkType } from 'glomers:sdk/web/errors.js';
import { EventEmitter } from './events.js';
import { calls, constants, Dirent, optionsOf, Stats } from './file-calls.js';
import { Alarm, nextTick } from './loop.js';
import { complete, refuseOptions, stop } from './missing.js';
import { mathRandom } from './random.js';
import { stdin } from './stdio.js';
import { READ_SIZE, Readable, Writable } from './streams.js';

/** @typedef {(...values: any[]) => any} Call */
/** @typedef {import('./file-calls.js').Operation} Operation */
/** @typedef {import('./file-calls.js').Step} Step */

/** The mean time that an asynchronous call takes. It varies, because Node.js's thread pool also reorders concurrent calls. */
const CALL_SECONDS = 100e-6;

/** @type {Record<string, [number, string]>} */
const ERRORS = {
  ...{ EPERM: [1, 'operation not permitted'], ENOENT: [2, 'no such file or directory'], EIO: [5, 'i/o error'] },
  ...{ EBADF: [9, 'bad file descriptor'], EACCES: [13, 'permission denied'], EBUSY: [16, 'resource busy or locked'] },
  ...{ EEXIST: [17, 'file already exists'], ENOTDIR: [20, 'not a directory'], EISDIR: [21, 'illegal operation on a directory'] },
  ...{ EINVAL: [22, 'invalid argument'], ESPIPE: [29, 'invalid seek'], ENAMETOOLONG: [36, 'name too long'] },
  ENOTEMPTY: [39, 'directory not empty'],
};

/** @type {(step: Step, work?: Call) => ['next' | 'throw', any]} Makes a system call. Returns how its operation continues. */
function attempt({ syscall, target, work: usual }, work = usual) {
  try {
    return ['next', work(target)];
  } catch (error) {
    const code = error.payload;
    if (code === undefined) return ['throw', error];
    const [number, text] = ERRORS[code] ?? [0, 'unknown error'];
    const place = typeof target === 'string' ? { path: target } : {};
    const message = `${code}: ${text}, ${syscall}${place.path === undefined ? '' : ` '${target}'`}`;
    return ['throw', Object.assign(new Error(message), { errno: -number, code, syscall }, place)];
  }
}

/** @param {Operation} operation */
function runNow(operation) {
  let state = operation.next();
  while (!state.done) {
    const [how, value] = attempt(/** @type {Step} */ (state.value));
    state = operation[how](value);
  }
  return state.value;
}

/** @type {(step: Step, proceed: (outcome: ReturnType<typeof attempt>) => void) => void} */
function attemptLater(step, proceed) {
  if (step.syscall.endsWith('sync')) {
    const [outcome, start] = [attempt(step, files.startSync), now()];
    const poll = new Alarm(() => {
      if (outcome[0] === 'throw' || files.synced(outcome[1])) proceed(outcome);
      else poll.set(Math.max(CALL_SECONDS, (now() - start) / 8));
    });
    poll.set(CALL_SECONDS);
    return;
  }
  // It would stop the event loop until input arrives.
  if (step.syscall === 'read' && attempt(step, (fd) => new Stats(files.fstat(fd)))[1].isFIFO?.()) stop('an asynchronous fs.read on standard input');
  new Alarm(() => proceed(attempt(step))).set(CALL_SECONDS * (0.5 + mathRandom()));
}

/** @type {(operation: Operation, callback: Call) => void} Invalid arguments throw at once. */
function runLater(operation, callback) {
  /** @param {ReturnType<typeof attempt>} outcome */
  function proceed([how, value]) {
    let state;
    try {
      state = operation[how](value);
    } catch (error) {
      return void callback(error);
    }
    if (state.done) callback(null, state.value);
    else attemptLater(/** @type {Step} */ (state.value), proceed);
  }
  attemptLater(operation.next().value, proceed);
}

/** @type {(name: string, values: any[]) => any[]} `read` allocates a buffer if it gets none. */
function withBuffer(name, [fd, ...rest]) {
  return name !== 'read' || ArrayBuffer.isView(rest[0]) ? [fd, ...rest] : [fd, rest[0]?.buffer ?? Buffer.alloc(1 << 14), rest[0]];
}

/** The names of the two results of calls that have two. */
const RESULTS = { read: ['bytesRead', 'buffer'], write: ['bytesWritten', 'buffer'], writev: ['bytesWritten', 'buffers'] };

/** @type {(name: string, ...values: any[]) => Promise<any>} */
function promised(name, ...given) {
  const values = withBuffer(name, given);
  const [count, data] = RESULTS[name] ?? [];
  return new Promise((resolve, reject) => {
    runLater(calls[name](...values), (error, value) => (error ? reject(error) : resolve(count ? { [count]: value, [data]: values[1] } : value)));
  });
}

class FileHandle extends EventEmitter {
  /** @type {Set<Promise<unknown>>} */
  #pending = new Set();

  /** @param {number} fd */
  constructor(fd) {
    super();
    this.fd = fd;
  }

  static {
    const names = { sync: 'fsync', datasync: 'fdatasync', stat: 'fstat', truncate: 'ftruncate' };
    for (const method of [...Object.keys(names), 'read', 'write', 'writev', 'readFile', 'writeFile', 'appendFile']) {
      FileHandle.prototype[method] = async function (/** @type {unknown[]} */ ...values) {
        if (this.fd < 0) throw Object.assign(new Error('file closed'), { code: 'EBADF', syscall: names[method] ?? method });
        const call = promised(names[method] ?? method, this.fd, ...values);
        this.#pending.add(call);
        return call.finally(() => this.#pending.delete(call));
      };
    }
  }

  async close() {
    const { fd } = this;
    if (fd < 0) return;
    this.fd = -1;
    this.emit('close');
    await Promise.allSettled(this.#pending);
    await promised('close', fd);
  }

  [Symbol.asyncDispose]() {
    return this.close();
  }
}

/** @type {(Base: any, flags: string) => any} What the streams of files share: they open the file first, and close it last. */
const onFile = (Base, flags) =>
  class extends Base {
    /** @type {Promise<unknown>} Calls on the file run in sequence. */
    #last = Promise.resolve();
    #options;

    /**
     * @param {string} path
     * @param {any} options
     */
    constructor(path, options) {
      super();
      refuseOptions(options, ['signal', 'fs'], 'a file stream');
      if (options.autoClose === false || options.emitClose === false) stop('a file stream that does not close');
      Object.assign(this, { path, fd: options.fd?.fd ?? options.fd ?? null });
      this.#options = options;
      if (this.fd !== null) return;
      this.#last = promised('open', path, options.flags ?? flags).then((fd) => {
        this.fd = fd;
        this.emit('open', fd);
        this.emit('ready');
      }, (error) => this.destroy(error));
    }

    get pending() {
      return this.fd === null;
    }

    /** @type {(name: string, values: unknown[], callback: Call) => void} */
    _call(name, values, callback) {
      const call = this.#last.then(() => (this.fd === null ? undefined : promised(name, this.fd, ...values)));
      this.#last = call.then((result) => callback(null, result), callback);
    }

    /** @param {Call} done */
    _release(done) {
      if (this.#options.flush) this._call('fsync', [], () => {});
      this._call('close', [], () => {
        this.fd = null;
        done();
      });
    }

    /** @param {Call} [callback] */
    close(callback) {
      if (callback) this.once('close', callback);
      if (this instanceof Writable) this.end();
      else this.destroy();
    }
  };

class ReadStream extends onFile(Readable, 'r') {
  bytesRead = 0;

  /**
   * @param {string} path
   * @param {any} options
   */
  constructor(path, options) {
    super(path, options);
    Object.assign(this, { start: options.start, end: options.end ?? Infinity, readableHighWaterMark: options.highWaterMark ?? READ_SIZE });
    if (options.encoding) this.setEncoding(options.encoding);
  }

  _read() {
    const position = (this.start ?? 0) + this.bytesRead;
    const buffer = Buffer.alloc(Math.min(this.readableHighWaterMark, this.end + 1 - position));
    this._call('read', [buffer, { position: this.start === undefined ? null : position }], (error, result) => {
      if (error || this.destroyed) return void this.destroy(error);
      this.bytesRead += result.bytesRead;
      // Listeners run in a tick, so that their exceptions are not rejections.
      nextTick(() => this.push(result.bytesRead > 0 ? buffer.subarray(0, result.bytesRead) : null));
    });
  }
}

class WriteStream extends onFile(Writable, 'w') {
  bytesWritten = 0;

  /**
   * @param {string} path
   * @param {any} options
   */
  constructor(path, options) {
    super(path, options);
    Object.assign(this, { start: options.start, writableHighWaterMark: options.highWaterMark ?? this.writableHighWaterMark });
    this.setDefaultEncoding(options.encoding);
  }

  /** @type {(bytes: Uint8Array, done: Call) => void} */
  _write(bytes, done) {
    this._call('write', [bytes, { position: this.start === undefined ? null : this.start + this.bytesWritten }], (error, result) => {
      this.bytesWritten += result?.bytesWritten ?? 0;
      done(error ?? this.errored);
    });
  }
}

complete(FileHandle.prototype, 'fs.FileHandle');
complete(ReadStream.prototype, 'fs.ReadStream');
complete(WriteStream.prototype, 'fs.WriteStream');

/** @param {unknown} name */
function existsSync(name) {
  try {
    return Boolean(runNow(calls.stat(name)));
  } catch {
    return false;
  }
}

/** @type {Record<string, any>} */
export const promises = { constants };

/** @type {Record<string, any>} */
export const fs = {
  ...{ constants, promises, existsSync, Stats, Dirent, F_OK: 0, X_OK: 1, W_OK: 2, R_OK: 4 },
  createReadStream(/** @type {string} */ name, /** @type {any} */ given) {
    const options = optionsOf(given);
    if (name !== '/dev/stdin' && options.fd !== 0) return new ReadStream(name, options);
    return options.encoding ? stdin.setEncoding(options.encoding) : stdin;
  },
  createWriteStream: (/** @type {string} */ name, /** @type {any} */ options) => new WriteStream(name, optionsOf(options)),
};

for (const [name, call] of Object.entries(calls)) {
  fs[`${name}Sync`] = (/** @type {any[]} */ ...values) => runNow(call(...values));
  fs[name] = (/** @type {any[]} */ ...given) => {
    const callback = name === 'close' && given.length < 2 ? () => {} : given.pop();
    checkType(callback, 'function', 'cb');
    const values = withBuffer(name, given);
    runLater(call(...values), (error, value) => (error ? callback(error) : callback(null, value, ...(name in RESULTS ? [values[1]] : []))));
  };
  if (name in RESULTS) fs[name][Symbol.for('nodejs.util.promisify.custom')] = promised.bind(null, name);
  else if (!/^(f|close)/.test(name)) promises[name] = promised.bind(null, name);
}
promises.open = async (/** @type {unknown[]} */ ...values) => new FileHandle(await promised('open', ...values));
