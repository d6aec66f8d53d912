/** `process` and `performance`, and the end of a process. */
import { exit, now } from 'glomers:script/system';
import { invalidType } from 'glomers:sdk/web/errors.js';
import { hrtime } from 'glomers:sdk/web/hrtime.js';
import { EventEmitter } from './events.js';
import { inspect } from 'glomers:sdk/inspect.js';
import { handlers, nextTick } from './loop.js';
import { complete, stop } from './missing.js';
import { stderr, stdin, stdout } from './stdio.js';
import { types } from './util.js';

let start = 0;

/** @type {(warning: any, options?: any) => void} */
function emitWarning(warning, options) {
  const name = (typeof options === 'string' ? options : options?.type) ?? 'Warning';
  const error = warning instanceof Error ? warning : Object.assign(new Error(warning), { name });
  nextTick(() => {
    stderr.write(`(node:${process.pid}) ${error.name}: ${error.message}\n`);
    process.emit('warning', error);
  });
}

export const process = Object.assign(new EventEmitter(), {
  ...{ stdin, stdout, stderr, nextTick, hrtime, emitWarning },
  ...{ ppid: 1, title: 'node', argv0: 'node', execPath: '/usr/bin/node', execArgv: [], platform: 'linux', arch: 'x64' },
  ...{ version: 'v20.20.0', versions: { node: '20.20.0' }, release: { name: 'node' }, domain: null, _exiting: false },
  [Symbol.toStringTag]: 'process',
  exitCode: undefined,
  cwd: () => '/',
  uptime: () => now() - start,
  // lodash asks for this binding when it is loaded.
  binding: (/** @type {string} */ name) => (name === 'util' ? types : stop(`process.binding('${name}')`)),
  openStdin: () => stdin.resume(),
  /** @param {any} [status] */
  exit(status) {
    if (!Number.isInteger(Number(status ?? 0)) || typeof status === 'boolean') throw invalidType('code', 'of type number');
    process.exitCode = status ?? process.exitCode;
    if (!process._exiting) {
      process._exiting = true;
      process.emit('exit', process.exitCode ?? 0);
    }
    exit(process.exitCode & 0xff);
  },
});

export const performance = complete({ timeOrigin: 0, now: () => (now() - start) * 1000 }, 'performance');

/** @type {(argv: string[], variables: string[], pid: number) => void} */
export function startProcess(argv, variables, pid) {
  const values = Object.fromEntries(variables.map((variable) => variable.split(/=(.*)/s)));
  const env = new Proxy(values, { set: (values, name, value) => Reflect.set(values, name, String(value)) });
  Object.assign(process, { argv, env, pid });
  start = now();
  performance.timeOrigin = Date.now();
}

/** @type {(error: unknown, status: number) => void} */
function crash(error, status) {
  stderr.write(`Uncaught ${inspect(error)}\n`);
  try {
    process.exit(status);
  } finally {
    exit(status);
  }
}

/** @param {any} error Ends the run if this error reports a limit of QuickJS that V8 does not have. */
function checkLimits(error) {
  if (error instanceof RangeError && error.message.startsWith('too many arguments')) stop('a call with more than 65535 arguments');
  if (error instanceof Error && error.name === 'InternalError') stop(`more than its JavaScript engine allows (${error.message})`);
}

handlers.exception = (error, origin = 'uncaughtException') => {
  checkLimits(error);
  try {
    process.emit('uncaughtExceptionMonitor', error, origin);
    if (!process.emit('uncaughtException', error, origin)) crash(error, 1);
  } catch (second) {
    crash(second, 7);
  }
};

handlers.rejection = (reason, promise) => {
  checkLimits(reason);
  if (process.emit('unhandledRejection', reason, promise)) return;
  const wrap = () => Object.assign(new Error(`A promise was rejected with ${inspect(reason)}`), { code: 'ERR_UNHANDLED_REJECTION' });
  handlers.exception(reason instanceof Error ? reason : wrap(), 'unhandledRejection');
};
