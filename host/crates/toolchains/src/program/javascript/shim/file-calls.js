/**
 * The operations of the module `fs` on the simulated disk. Each is a generator that yields before every system call, so that
 * `fs.js` can run it at once or let other handlers run between the calls.
 */
import * as files from 'glomers:script/files';
import { Buffer } from 'glomers:sdk/web/buffer.js';
import { bytesOf } from 'glomers:sdk/web/encodings.js';
import { checkType, coded, invalidType, outOfRange } from 'glomers:sdk/web/errors.js';
import { complete, refuseOptions, stop } from './missing.js';
import { path } from './path.js';
import { mathRandom } from './random.js';
import { READ_SIZE } from './streams.js';

/** @typedef {{ syscall: string, target: any, work: (target: any) => any }} Step A system call on a path or a descriptor. */
/** @typedef {Generator<Step, any, any>} Operation */

export const constants = complete(
  {
    ...{ F_OK: 0, X_OK: 1, W_OK: 2, R_OK: 4, COPYFILE_EXCL: 1, S_IFMT: 0o170000, S_IFREG: 0o100000, S_IFDIR: 0o40000 },
    ...{ O_RDONLY: 0, O_WRONLY: 1, O_RDWR: 2, O_CREAT: 0o100, O_EXCL: 0o200, O_TRUNC: 0o1000, O_APPEND: 0o2000 },
    ...{ O_DSYNC: 0o10000, O_SYNC: 0o4010000, O_DIRECTORY: 0o200000 },
  },
  'fs.constants',
);

/** @type {Record<string, number>} */
const FLAGS = { w: constants.O_CREAT | constants.O_TRUNC, a: constants.O_CREAT | constants.O_APPEND, x: constants.O_EXCL, s: constants.O_SYNC };

/** @param {string | number} flags */
function bitsOf(flags) {
  if (typeof flags === 'number') return flags;
  if (!/^(rs?|sr|[wa]x?|x[wa]|as|sa)\+?$/.test(flags)) throw coded(TypeError, 'ERR_INVALID_ARG_VALUE', `The flags '${flags}' are invalid`);
  const access = flags.includes('+') ? constants.O_RDWR : flags.includes('r') ? constants.O_RDONLY : constants.O_WRONLY;
  return [...flags].reduce((how, letter) => how | (FLAGS[letter] ?? 0), access);
}

/** @param {any} name */
function pathOf(name) {
  if (typeof name === 'string' || name instanceof Uint8Array) return String(name);
  if (name?.protocol === 'file:') return decodeURIComponent(name.pathname);
  throw invalidType('path', 'of type string or an instance of Buffer or URL');
}

/** @type {(syscall: string, name: unknown, work: (name: string) => any) => Step} */
const onPath = (syscall, name, work) => ({ syscall, target: pathOf(name), work });

/** @type {(syscall: string, fd: number, work: (fd: number) => any) => Step} */
function onFile(syscall, fd, work) {
  checkType(fd, 'number', 'fd');
  if (fd >>> 0 !== fd) throw outOfRange('fd');
  return { syscall, target: fd, work };
}

/** @param {string} code Fails as an import of `files` does. */
function fail(code) {
  throw Object.assign(new Error(code), { payload: code });
}

/** @type {(fd: number, position: any, work: () => any) => any} Reads or writes at a position, if there is one. */
function at(fd, position, work) {
  if (!['number', 'bigint'].includes(typeof position) || position < 0) return work();
  const before = files.seek(fd, 0, 1);
  files.seek(fd, Number(position), 0);
  try {
    return work();
  } finally {
    files.seek(fd, before, 0);
  }
}

/** @param {any} options */
export const optionsOf = (options) => (typeof options === 'string' ? { encoding: options } : (options ?? {}));

class Entry {
  #type;

  /** @param {number} mode */
  constructor(mode) {
    this.#type = mode >> 12;
  }

  isDirectory() {
    return this.#type === 4;
  }

  static {
    const types = { FIFO: 1, CharacterDevice: 2, BlockDevice: 6, File: 8, SymbolicLink: 10, Socket: 12 };
    for (const [name, type] of Object.entries(types)) {
      Entry.prototype[`is${name}`] = function () {
        return this.#type === type;
      };
    }
  }
}

export class Dirent extends Entry {}

export class Stats extends Entry {
  /** @param {number[]} status */
  constructor([mode, size, ino, seconds]) {
    super(mode);
    Object.assign(this, { dev: 1, mode, blksize: 4096, ino, size, mtimeMs: seconds * 1000, mtime: new Date(Math.round(seconds * 1000)) });
  }
}

complete(Stats.prototype, 'fs.Stats');

/** @type {(file: any, flags: string, work: (fd: number) => Operation) => Operation} `file` is a path, a descriptor or a FileHandle. */
function* withFile(file, flags, work) {
  if (typeof (file?.fd ?? file) === 'number') return yield* work(file.fd ?? file);
  const fd = yield* calls.open(file, flags);
  try {
    return yield* work(fd);
  } finally {
    yield* calls.close(fd);
  }
}

/** @type {(operation: Operation, code: string) => Operation} The operation's result, or undefined if it fails with this code. */
function* ignoring(operation, code) {
  try {
    return yield* operation;
  } catch (error) {
    if (error.code !== code) throw error;
  }
}

/** @type {Record<string, (...values: any[]) => Operation>} */
export const calls = {
  *open(name, flags) {
    const how = bitsOf(flags ?? 'r');
    return yield onPath('open', name, (name) => {
      if (how & constants.O_DIRECTORY && !new Stats(files.stat(name)).isDirectory()) fail('ENOTDIR');
      return files.open(name, how);
    });
  },
  *close(fd) {
    yield onFile('close', fd, files.close);
  },
  *fsync(fd) {
    yield onFile('fsync', fd, files.sync);
  },
  *fdatasync(fd) {
    yield onFile('fdatasync', fd, files.sync);
  },
  *ftruncate(fd, size = 0) {
    yield onFile('ftruncate', fd, (fd) => files.resize(fd, Math.max(0, size)));
  },
  truncate: (name, size) => withFile(name, 'r+', (fd) => calls.ftruncate(fd, size)),
  *stat(name, options) {
    refuseOptions(options, ['bigint'], 'fs.stat');
    if (options?.throwIfNoEntry === false) return yield* ignoring(calls.stat(name), 'ENOENT');
    return new Stats(yield onPath('stat', name, files.stat));
  },
  lstat: (name, options) => calls.stat(name, options),
  *fstat(fd, options) {
    refuseOptions(options, ['bigint'], 'fs.fstat');
    return new Stats(yield onFile('fstat', fd, files.fstat));
  },
  *access(name, mode = 0) {
    yield onPath('access', name, (name) => files.stat(name)[0] & 0o100 || !(mode & constants.X_OK) || fail('EACCES'));
  },
  *realpath(name) {
    yield onPath('lstat', name, files.stat);
    return path.resolve(pathOf(name));
  },
  *utimes(name, _, time) {
    yield onPath('utime', name, (name) => files.touch(name, time instanceof Date ? time.getTime() / 1000 : Number(time)));
  },
  *readdir(name, options) {
    refuseOptions(options, ['recursive'], 'fs.readdir');
    if (!/^utf-?8$/i.test(optionsOf(options).encoding ?? 'utf8')) stop('the option encoding of fs.readdir');
    return yield onPath('scandir', name, (parentPath) => {
      const names = files.names(parentPath).toSorted();
      const entryOf = (/** @type {string} */ name) => new Dirent(files.stat(`${parentPath}/${name}`)[0]);
      return options?.withFileTypes ? names.map((name) => Object.assign(entryOf(name), { name, parentPath, path: parentPath })) : names;
    });
  },
  *rename(from, to) {
    const target = pathOf(to);
    yield onPath('rename', from, (from) => files.rename(from, target));
  },
  *unlink(name) {
    yield onPath('unlink', name, (name) => files.remove(name, false));
  },
  *rmdir(name, options) {
    if (options?.recursive) yield* calls.rm(name, options);
    else yield onPath('rmdir', name, (name) => files.remove(name, true));
  },
  *rm(name, options) {
    const stats = yield* calls.stat(name, { throwIfNoEntry: !options?.force });
    if (!stats?.isDirectory()) return stats && (yield* calls.unlink(name));
    if (!options?.recursive) throw coded(Error, 'ERR_FS_EISDIR', `Path is a directory: rm returned EISDIR (is a directory) ${name}`);
    for (const child of yield* calls.readdir(name)) yield* calls.rm(path.join(pathOf(name), child), options);
    return yield* calls.rmdir(name);
  },
  *mkdir(name, options) {
    if (!options?.recursive) return void (yield onPath('mkdir', name, files.mkdir));
    // One step, so that concurrent calls do not fail.
    return yield onPath('mkdir', name, function create(name) {
      const parent = path.dirname(name);
      try {
        return new Stats(files.stat(name)).isDirectory() ? undefined : fail('EEXIST');
      } catch (error) {
        if (error.payload !== 'ENOENT' || parent === name) throw error;
      }
      const first = create(parent);
      files.mkdir(name);
      return first ?? name;
    });
  },
  *mkdtemp(prefix) {
    const name = pathOf(prefix) + Math.floor(mathRandom() * 36 ** 6).toString(36).padStart(6, '0');
    yield* calls.mkdir(name);
    return name;
  },
  *copyFile(from, to, mode = 0) {
    yield* calls.writeFile(to, yield* calls.readFile(from), { flag: mode & constants.COPYFILE_EXCL ? 'wx' : 'w' });
  },
  *read(fd, buffer, ...rest) {
    const given = typeof rest[0] === 'object' && rest[0] ? rest[0] : { offset: rest[0], length: rest[1], position: rest[2] };
    if (!ArrayBuffer.isView(buffer)) throw invalidType('buffer', 'an instance of Buffer, TypedArray, or DataView');
    const offset = given.offset ?? 0;
    const length = given.length ?? buffer.byteLength - offset;
    if (offset < 0 || length < 0 || offset + length > buffer.byteLength) throw outOfRange('length');
    const bytes = yield onFile('read', fd, (fd) => at(fd, given.position, () => files.read(fd, length)));
    bytesOf(buffer).set(bytes, offset);
    return bytes.length;
  },
  *write(fd, data, ...rest) {
    const isText = typeof data === 'string';
    const given = typeof rest[0] === 'object' && rest[0] ? rest[0] : { offset: rest[0], length: rest[1], position: rest[2] };
    const all = bytesOf(data, isText ? rest[1] : undefined);
    const offset = isText ? 0 : (given.offset ?? 0);
    const length = isText ? all.length : (given.length ?? all.length - offset);
    if (offset < 0 || length < 0 || offset + length > all.length) throw outOfRange('length');
    yield onFile('write', fd, (fd) => at(fd, isText ? rest[0] : given.position, () => files.write(fd, all.subarray(offset, offset + length))));
    return length;
  },
  writev: (fd, buffers, position) => calls.write(fd, Buffer.concat(buffers), { position }),
  *readFile(file, options) {
    const { flag = 'r', encoding } = optionsOf(options);
    refuseOptions(options, ['signal'], 'fs.readFile');
    /** @type {Uint8Array[]} */
    const parts = [];
    yield* withFile(file, flag, function* (fd) {
      do parts.push(Buffer.from(yield onFile('read', fd, (fd) => files.read(fd, READ_SIZE))));
      while (parts.at(-1).length > 0);
    });
    return encoding ? Buffer.concat(parts).toString(encoding) : Buffer.concat(parts);
  },
  *writeFile(file, data, options) {
    const { flag = 'w', encoding, flush } = optionsOf(options);
    refuseOptions(options, ['signal'], 'fs.writeFile');
    if (!ArrayBuffer.isView(data) && typeof data === 'object' && (data?.[Symbol.iterator] || data?.[Symbol.asyncIterator])) {
      stop('fs.writeFile with an iterable');
    }
    const bytes = bytesOf(data, encoding);
    yield* withFile(file, flag, function* (fd) {
      yield* calls.write(fd, bytes);
      if (flush) yield* calls.fsync(fd);
    });
  },
  appendFile: (file, data, options) => calls.writeFile(file, data, { ...optionsOf(options), flag: options?.flag ?? 'a' }),
};
