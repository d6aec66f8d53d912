/** The parts of `process` and `performance` that need no operating system. Without `versions.node`, packages do not take a plugin for Node.js. */
import { log } from './console.js';
import { host, isConnected } from './contract.js';
import { record } from './frozen.js';
import { hrtime } from './web/hrtime.js';
import { nextTick, now } from './web/platform.js';

/** The limit of process IDs on Linux. */
const PID_LIMIT = 2 ** 22;

let pid = 0;

/** @type {number | undefined} */
let timeOrigin;

export const performance = {
  now: () => (isConnected ? host.now() / 1e6 : 0),
  /** @returns {number} */
  get timeOrigin() {
    if (!isConnected) return Date.now();
    timeOrigin ??= Date.now() - performance.now();
    return timeOrigin;
  },
};

/** Each write is one entry of the node's log. */
const output = {
  isTTY: false,
  /** @type {(text: string) => boolean} */
  write(text) {
    log('info', String(text).replace(/\n$/, ''));
    return true;
  },
};

export const process = {
  /** @type {Record<string, string | undefined>} */
  env: {},
  /** @type {string[]} */
  argv: [],
  version: '',
  versions: {},
  platform: 'browser',
  browser: true,
  stdout: output,
  stderr: output,
  nextTick,
  hrtime,
  /** @returns {number} A random number, which differs between nodes and restarts like the ID of a program's process. */
  get pid() {
    record('process.pid');
    if (isConnected) pid ||= 2 + Math.floor(Math.random() * (PID_LIMIT - 2));
    return pid;
  },
  set pid(value) {
    pid = value;
  },
  ppid: 1,
  uptime: now,
  cwd: () => '/',
  /** @type {(warning: unknown) => void} */
  emitWarning: (warning) => log('warn', String(warning)),
};
