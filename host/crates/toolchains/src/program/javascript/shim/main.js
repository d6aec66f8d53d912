/** The interpreter's export: runs a bundle as `node FILE` would. */
import { TextEncoder } from 'glomers:sdk/encoding.js';
import { Promise as QueuedPromise } from 'glomers:sdk/promise.js';
import { Buffer } from 'glomers:sdk/web/buffer.js';
import { patchBuiltins } from './builtins.js';
import { console } from './console.js';
import { TextDecoder } from 'glomers:sdk/web/encodings.js';
import { queueMicrotask, runLoop, task } from './loop.js';
import { complete, stop } from './missing.js';
import { bundled, pathToFileURL, requireModule, webcrypto } from './modules.js';
import { performance, process, startProcess } from './process.js';
import { input } from './stdio.js';
import { AbortController, AbortSignal, CustomEvent, Event, EventTarget } from 'glomers:sdk/web/targets.js';
import { timers } from './timers.js';
import { structuredClone } from 'glomers:sdk/web/values.js';

Object.assign(globalThis, timers, { queueMicrotask, structuredClone, process, console, performance, crypto: webcrypto });
Object.assign(globalThis, { global: globalThis, Promise: QueuedPromise, Buffer, TextDecoder, TextEncoder });
Object.assign(globalThis, { AbortController, AbortSignal, Event, CustomEvent, EventTarget });
complete(globalThis, 'globalThis');
patchBuiltins();

/** The bundler sends every use of `Bun` and `Deno` here. A program may define them itself. */
const otherRuntime = new Proxy(globalThis, { get: (globals, name) => globals[name] ?? stop(`the ${String(name)} runtime`) });

/** @type {(scope: Record<string, unknown>, body: string) => any} Runs the body of a function that sees these variables. */
function evaluate(scope, body) {
  // biome-ignore lint/security/noGlobalEval: unlike `Function`, it keeps the bundle's line numbers.
  const compile = globalThis.eval;
  return compile(`(function (${Object.keys(scope)}) {${body}\n})`).apply(scope.exports, Object.values(scope));
}

/** @type {(source: string, words: string[], variables: string[], pid: number) => void} */
export function run(source, words, variables, pid) {
  // The stored `program.image` of an old run may lack the last two.
  const { name, text, places, sloppy = [], isModule } = JSON.parse(source);
  const filename = `/${name}`;
  startProcess(['node', filename, ...words.slice(1)], variables, pid);
  Object.assign(globalThis, { glomersPlaces: places });
  bundled.push(text, ...sloppy.map((/** @type {{ text: string }} */ module) => module.text));
  const module = complete({ exports: {}, id: '.', filename, path: '/', parent: null, require: requireModule }, 'Module');
  process.mainModule = isModule ? undefined : module;
  const paths = { __filename: filename, __dirname: '/' };
  const scope = {
    module,
    exports: module.exports,
    require: complete(Object.assign(requireModule, { main: process.mainModule }), 'require'),
    __importMeta: { url: pathToFileURL(filename).href, filename, dirname: '/', main: true },
    __otherRuntime: otherRuntime,
    /** @type {(index: number, variables: object) => Function} Compiles a module that `strict.rs` has cut out. */
    __sloppy: (index, variables) =>
      evaluate({ ...scope, ...paths, ...variables }, `return Object.values({${'\n'.repeat(sloppy[index].line)}${sloppy[index].text}})[0]`),
  };
  task(() => evaluate(isModule ? scope : { ...scope, ...paths }, text), isModule);
  runLoop(input);
  do task(() => process.emit('beforeExit', process.exitCode ?? 0));
  while (runLoop(input));
  task(() => process.exit());
}
