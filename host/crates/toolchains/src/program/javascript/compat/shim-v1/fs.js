/** The modules `fs` and `path`, on the simulated disk. */
import * as files from 'glomers:script/files';
import { Buffer, bytesOf } from './buffer.js';
import { timerFunctions } from './loop.js';
import { missing, withMissing } from './missing.js';
import { Output, stdin } from './stdio.js';

/** @typedef {(...values: any[]) => any} Call */

const constants = { O_RDONLY: 0, O_WRONLY: 1, O_RDWR: 2, O_CREAT: 0o100, O_EXCL: 0o200, O_TRUNC: 0o1000, O_APPEND: 0o2000, O_SYNC: 0o4010000 };

/** @type {Record<string, number>} */
const FLAGS = {
  w: constants.O_CREAT | constants.O_TRUNC,
  a: constants.O_CREAT | constants.O_APPEND,
  x: constants.O_EXCL,
  s: constants.O_SYNC,
};

/** @type {(name: string, flags?: string | number) => number} */
function open(name, flags = 'r') {
  if (typeof flags === 'number') return files.open(String(name), flags);
  const access = flags.includes('+') ? constants.O_RDWR : flags.includes('r') ? constants.O_RDONLY : constants.O_WRONLY;
  return files.open(String(name), [...flags].reduce((how, letter) => how | (FLAGS[letter] ?? 0), access));
}

/** @type {(file: string | number, flags: string, work: (fd: number) => any) => any} */
function withFile(file, flags, work) {
  if (typeof file === 'number') return work(file);
  const fd = open(file, flags);
  try {
    return work(fd);
  } finally {
    files.close(fd);
  }
}

/** @type {(fd: number, position: unknown, work: () => any) => any} Reads or writes at a position, if there is one. */
function at(fd, position, work) {
  if (typeof position !== 'number' || position < 0) return work();
  const before = files.seek(fd, 0, 1);
  files.seek(fd, position, 0);
  try {
    return work();
  } finally {
    files.seek(fd, before, 0);
  }
}

/** @param {any} options */
const optionsOf = (options) => (typeof options === 'string' ? { encoding: options } : (options ?? {}));

/** @param {number[]} status */
function statsOf([mode, size]) {
  return withMissing({ mode, size, isFile: () => mode >> 12 === 0o10, isDirectory: () => mode >> 12 === 0o4 }, 'fs.Stats');
}

/** @param {string} name */
function existsSync(name) {
  try {
    return Boolean(files.stat(String(name)));
  } catch {
    return false;
  }
}

/** @type {Record<string, Call>} Each has a synchronous form, one with a callback and one with a promise. */
const calls = {
  open,
  close: files.close,
  fsync: files.sync,
  fdatasync: files.sync,
  ftruncate: (fd, size = 0) => files.resize(fd, size),
  truncate: (name, size = 0) => withFile(name, 'r+', (fd) => files.resize(fd, size)),
  stat: (name) => statsOf(files.stat(String(name))),
  fstat: (fd) => statsOf(files.fstat(fd)),
  access: (name) => void files.stat(String(name)),
  readdir: (name, options) => (options?.withFileTypes ? missing('fs.Dirent')() : files.names(String(name))),
  rename: (from, to) => files.rename(String(from), String(to)),
  unlink: (name) => files.remove(String(name), false),
  rmdir: (name) => files.remove(String(name), true),
  mkdir(name, options) {
    if (options?.recursive && existsSync(name)) return;
    if (options?.recursive) calls.mkdir(path.dirname(path.resolve(name)), options);
    files.mkdir(String(name));
  },
  read(fd, buffer, ...rest) {
    const given = typeof rest[0] === 'object' ? rest[0] : { offset: rest[0], length: rest[1], position: rest[2] };
    const { offset = 0, length = buffer.length - offset, position } = given ?? {};
    const bytes = at(fd, position, () => files.read(fd, length));
    buffer.set(bytes, offset);
    return bytes.length;
  },
  write(fd, data, ...rest) {
    const isText = typeof data === 'string';
    const bytes = isText ? bytesOf(data, rest[1]) : bytesOf(data).subarray(rest[0] ?? 0).subarray(0, rest[1] ?? undefined);
    at(fd, rest[isText ? 0 : 2], () => files.write(fd, bytes));
    return bytes.length;
  },
  readFile(file, options) {
    /** @type {Uint8Array[]} */
    const parts = [];
    withFile(file, optionsOf(options).flag ?? 'r', (fd) => {
      do parts.push(files.read(fd, 1 << 16));
      while (parts.at(-1)?.length);
    });
    const { encoding } = optionsOf(options);
    return encoding ? Buffer.concat(parts).toString(encoding) : Buffer.concat(parts);
  },
  writeFile(file, data, options) {
    const { flag = 'w', encoding, flush } = optionsOf(options);
    withFile(file, flag, (fd) => {
      files.write(fd, bytesOf(data, encoding));
      if (flush) files.sync(fd);
    });
  },
  appendFile: (file, data, options) => calls.writeFile(file, data, { flag: 'a', ...optionsOf(options) }),
};

/** @type {Record<string, Call>} */
export const promises = {};

/** @type {Record<string, any>} */
export const fs = {
  constants,
  promises,
  existsSync,
  createReadStream: (/** @type {unknown} */ name, /** @type {any} */ options) =>
    name === '/dev/stdin' || options?.fd === 0 ? stdin.setEncoding(optionsOf(options).encoding) : missing('fs.createReadStream')(),
  createWriteStream: (/** @type {string} */ name, /** @type {any} */ options) => new Output(options?.fd ?? open(name, options?.flags ?? 'w')),
};

for (const [name, call] of Object.entries(calls)) {
  /** @type {Call} */
  const sync = (...values) => {
    try {
      return call(...values);
    } catch (error) {
      const code = /** @type {any} */ (error).payload;
      throw code === undefined ? error : Object.assign(new Error(`${code}: ${name} '${values[0]}'`), { code, syscall: name });
    }
  };
  fs[`${name}Sync`] = sync;
  fs[name] = (/** @type {any[]} */ ...values) => {
    const callback = typeof values.at(-1) === 'function' ? values.pop() : () => {};
    // It would stop the event loop until input arrives.
    if (values[0] === 0 && name.startsWith('read')) missing(`fs.${name} on standard input`)();
    try {
      timerFunctions.setImmediate(callback, null, sync(...values));
    } catch (error) {
      timerFunctions.setImmediate(callback, error);
    }
  };
  promises[name] = (...values) =>
    new Promise((resolve, reject) => {
      fs[name](...values, (/** @type {unknown} */ error, /** @type {unknown} */ value) => (error ? reject(error) : resolve(value)));
    });
}
promises.open = missing('fs.promises.open');

/** @param {string} name */
function normalize(name) {
  /** @type {string[]} */
  const parts = [];
  for (const part of name.split('/').filter((part) => part !== '' && part !== '.')) {
    if (part === '..' && parts.length > 0 && parts.at(-1) !== '..') parts.pop();
    else if (part !== '..' || !name.startsWith('/')) parts.push(part);
  }
  return (name.startsWith('/') ? '/' : '') + parts.join('/') || '.';
}

/** @type {Record<string, any> & Record<'join' | 'resolve' | 'dirname' | 'basename' | 'extname', (...names: string[]) => string>} */
export const path = {
  sep: '/',
  normalize,
  isAbsolute: (/** @type {string} */ name) => name.startsWith('/'),
  join: (...names) => normalize(names.filter(Boolean).join('/')),
  resolve: (...names) => normalize(names.reduce((base, name) => (name.startsWith('/') ? name : `${base}/${name}`), '/')),
  dirname: (name) => name.replace(/\/*[^/]*\/*$/, '') || (name.startsWith('/') ? '/' : '.'),
  basename(name, suffix = '') {
    const base = name.split('/').findLast(Boolean) ?? '';
    return base.endsWith(suffix) ? base.slice(0, base.length - suffix.length) : base;
  },
  extname: (name) => /(?<=.)\.[^.]*$/.exec(path.basename(name))?.[0] ?? '',
};
