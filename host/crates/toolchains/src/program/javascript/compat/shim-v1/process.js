/** `process`, `console` and `performance`. */
import { exit, now } from 'glomers:script/system';
import { EventEmitter } from './events.js';
import { nextTick } from './loop.js';
import { withMissing } from './missing.js';
import { stderr, stdin, stdout } from './stdio.js';
import { format, inspect } from './util.js';

let start = 0;
let isExiting = false;

/** @param {number[]} [earlier] */
function hrtime(earlier = [0, 0]) {
  const nanoseconds = Math.round(now() * 1e9) - earlier[0] * 1e9 - earlier[1];
  return [Math.floor(nanoseconds / 1e9), nanoseconds % 1e9];
}
hrtime.bigint = () => BigInt(Math.round(now() * 1e9));

export const process = Object.assign(withMissing(new EventEmitter(), 'process'), {
  stdin,
  stdout,
  stderr,
  nextTick,
  hrtime,
  ppid: 1,
  title: 'node',
  platform: 'linux',
  arch: 'wasm32',
  version: 'v20.0.0',
  versions: { node: '20.0.0' },
  execArgv: [],
  exitCode: undefined,
  cwd: () => '/',
  uptime: () => now() - start,
  emitWarning: (/** @type {unknown} */ warning) => stderr.write(`Warning: ${warning}\n`),
  /** @param {number} [status] */
  exit(status) {
    process.exitCode = status ?? process.exitCode ?? 0;
    if (!isExiting) {
      isExiting = true;
      process.emit('exit', process.exitCode);
    }
    exit(process.exitCode & 0xff);
  },
});

export const performance = withMissing({ timeOrigin: 0, now: () => (now() - start) * 1000 }, 'performance');

/** @type {(argv: string[], variables: string[], pid: number) => void} */
export function startProcess(argv, variables, pid) {
  const env = Object.fromEntries(variables.map((variable) => variable.split(/=(.*)/s)));
  Object.assign(process, { argv, env, pid });
  start = now();
  performance.timeOrigin = Date.now();
}

/** @type {(stream: typeof stdout) => (...values: unknown[]) => void} */
const printer = (stream) => (...values) => void stream.write(`${format(...values)}\n`);

/**
 * A console on two streams. It can also be called with `new`.
 * @param {any} output
 * @returns {Record<string, unknown>}
 */
function Console(output, errors = output) {
  if (Object.hasOwn(output, 'stdout')) return Console(output.stdout, output.stderr);
  const [log, error] = [printer(output), printer(errors)];
  /** @type {Record<string, unknown>} */
  const methods = { log, info: log, debug: log, error, warn: error, trace: error, Console };
  methods.dir = (/** @type {unknown} */ value, /** @type {any} */ options) => log(inspect(value, options));
  methods.assert = (/** @type {unknown} */ holds, /** @type {unknown[]} */ ...values) => holds || error('Assertion failed:', ...values);
  return withMissing(methods, 'console');
}

export const console = Console(stdout, stderr);
