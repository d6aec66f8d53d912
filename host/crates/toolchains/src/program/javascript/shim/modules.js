/** The built-in modules, and `require` for them. */
import { assert } from './assert.js';
import { Buffer } from 'glomers:sdk/web/buffer.js';
import { console } from './console.js';
import { StringDecoder } from 'glomers:sdk/web/encodings.js';
import { coded } from 'glomers:sdk/web/errors.js';
import { EventEmitter } from './events.js';
import { fs, promises } from './fs.js';
import { complete, missingFunction, NAMES, stop } from './missing.js';
import { path } from './path.js';
import { performance, process } from './process.js';
import { crypto } from './random.js';
import { readline, readlinePromises } from './readline.js';
import { timerPromises, timers } from './timers.js';
import { types, util } from './util.js';

export const webcrypto = complete({ getRandomValues: crypto.getRandomValues, randomUUID: crypto.randomUUID }, 'crypto.webcrypto');

/** @param {string} name */
export function pathToFileURL(name) {
  const pathname = encodeURI(path.resolve(name)).replace(/[#?]/g, encodeURIComponent);
  const href = `file://${pathname}`;
  return complete({ href, protocol: 'file:', pathname, toString: () => href, toJSON: () => href }, 'URL');
}

/** @type {Record<string, any>} */
const modules = {
  ...{ assert, 'assert/strict': assert.strict, console, events: EventEmitter, fs, 'fs/promises': promises, path, 'path/posix': path },
  ...{ process, readline, 'readline/promises': readlinePromises, 'timers/promises': timerPromises, util, 'util/types': types },
  buffer: { Buffer, atob, btoa },
  crypto: { ...crypto, webcrypto },
  module: { createRequire: () => requireModule },
  os: { EOL: '\n', devNull: '/dev/null', hostname: () => 'localhost', platform: () => 'linux', tmpdir: () => '/tmp', homedir: () => '/home' },
  perf_hooks: { performance },
  stream: missingFunction('stream'),
  string_decoder: { StringDecoder },
  timers: { ...timers, promises: timerPromises },
  tty: { isatty: () => false },
  url: { pathToFileURL, fileURLToPath: (/** @type {unknown} */ url) => decodeURIComponent(String(url).replace('file://', '')) },
};

for (const [name, members] of Object.entries(modules)) complete(members, name);

/** @type {string[]} The program's code. */
export const bundled = [];

/** @param {string} specifier The bundler leaves a `require` inside `try` in place if the file or package does not exist. */
const isAbsent = (specifier) =>
  !/^(node:|_|domain$|repl$)/.test(specifier) && bundled.some((text) => text.includes(`require(${JSON.stringify(specifier)})`));

/** @param {string} specifier Anything that the bundler has not resolved. */
export function requireModule(specifier) {
  const name = specifier.replace(/^node:/, '');
  if (/^bun($|:)/.test(name)) stop(`the Bun runtime (${name})`);
  if (/^(npm|jsr|https?):/.test(name)) stop(`the Deno runtime (${name})`);
  if (name.endsWith('.node')) stop('a native add-on');
  if (Object.hasOwn(NAMES, name)) modules[name] ??= complete({}, name);
  if (Object.hasOwn(modules, name)) return modules[name];
  if (isAbsent(specifier)) throw coded(Error, 'MODULE_NOT_FOUND', `Cannot find module '${specifier}'`);
  return /^[./]/.test(name) ? stop(`a computed require (${name})`) : missingFunction(name);
}
