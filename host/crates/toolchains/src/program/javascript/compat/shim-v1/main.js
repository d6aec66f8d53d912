/** The interpreter's export: runs a bundle as `node FILE` would. */
import { TextDecoder, TextEncoder } from 'glomers:sdk/encoding.js';
import { Promise as QueuedPromise } from 'glomers:sdk/promise.js';
import { Buffer } from './buffer.js';
import { AbortController, AbortSignal, EventEmitter } from './events.js';
import { fs, path, promises } from './fs.js';
import { handlers, queueMicrotask, runLoop, task, timerFunctions, timerPromises } from './loop.js';
import { missing, withMissing } from './missing.js';
import { console, performance, process, startProcess } from './process.js';
import { crypto, mathRandom } from './random.js';
import { readline, stderr, stdin } from './stdio.js';
import { assert, inspect, structuredClone, util } from './util.js';

/** Globals of Node.js that QuickJS lacks. */
const MISSING_GLOBALS = `fetch URL URLSearchParams Intl WebAssembly WebSocket Blob Event EventTarget CustomEvent MessageChannel
  BroadcastChannel ReadableStream WritableStream TransformStream TextDecoderStream TextEncoderStream Request Response Headers
  AsyncDisposableStack`;

/** @type {Record<string, any>} The built-in modules. */
const modules = { process, console, assert, 'assert/strict': assert.strict, events: EventEmitter };

const partial = {
  buffer: { Buffer },
  crypto: { ...crypto, webcrypto: withMissing(crypto, 'crypto') },
  fs,
  'fs/promises': promises,
  module: { createRequire: () => requireModule },
  os: { EOL: '\n', hostname: () => 'localhost', platform: () => 'linux', tmpdir: () => '/tmp', homedir: () => '/home' },
  path,
  perf_hooks: { performance },
  readline: { ...readline, promises: readline },
  'readline/promises': readline,
  timers: { ...timerFunctions, promises: timerPromises },
  'timers/promises': timerPromises,
  tty: { isatty: () => false },
  url: { fileURLToPath: (/** @type {unknown} */ url) => String(url).replace('file://', '') },
  util: { ...util, TextDecoder, TextEncoder },
};
for (const [name, members] of Object.entries(partial)) modules[name] = withMissing(members, name);

/** @param {string} specifier Anything that the bundler has not resolved. */
function requireModule(specifier) {
  const name = specifier.replace(/^node:/, '');
  if (Object.hasOwn(modules, name)) return modules[name];
  if (name.endsWith('.node')) missing('a native add-on')();
  if (/^[./]/.test(name)) missing(`a computed require (${name})`)();
  return missing(name);
}

Object.assign(timerFunctions.setTimeout, { [util.promisify.custom]: timerPromises.setTimeout });
Object.assign(timerFunctions.setImmediate, { [util.promisify.custom]: timerPromises.setImmediate });
Object.assign(globalThis, Object.fromEntries(MISSING_GLOBALS.split(/\s+/).map((name) => [name, missing(name)])));
Object.assign(globalThis, timerFunctions, { queueMicrotask, structuredClone, process, console, performance, crypto });
Object.assign(globalThis, { global: globalThis, Promise: QueuedPromise, Buffer, TextDecoder, TextEncoder, AbortController, AbortSignal });
Object.assign(Math, { random: mathRandom });
Object.assign(Array, { fromAsync: missing('Array.fromAsync') });

/** @param {unknown} error */
function crash(error) {
  stderr.write(`Uncaught ${inspect(error)}\n`);
  process.exit(1);
}

handlers.exception = (error) => {
  try {
    if (!process.emit('uncaughtException', error)) crash(error);
  } catch (second) {
    crash(second);
  }
};
handlers.rejection = (reason, promise) => process.emit('unhandledRejection', reason, promise) || handlers.exception(reason);

/** @type {(source: string, words: string[], variables: string[], pid: number) => void} */
export function run(source, words, variables, pid) {
  const { name, text, places } = JSON.parse(source);
  const filename = `/${name}`;
  startProcess(['node', filename, ...words.slice(1)], variables, pid);
  Object.assign(globalThis, { glomersPlaces: places });
  const module = { exports: {} };
  const scope = {
    module,
    exports: module.exports,
    require: Object.assign(requireModule, { main: module }),
    __filename: filename,
    __dirname: '/',
    __importMeta: { url: `file://${filename}`, filename, dirname: '/', main: true },
    __otherRuntime: new Proxy({}, { get: (_, runtime) => missing(`the ${String(runtime)} runtime`)() }),
  };
  // biome-ignore lint/security/noGlobalEval: unlike `Function`, it keeps the bundle's line numbers.
  const evaluate = globalThis.eval;
  task(() => evaluate(`(function (${Object.keys(scope)}) {${text}\n})`).apply(module.exports, Object.values(scope)));
  runLoop(stdin);
  task(() => process.exit());
}
