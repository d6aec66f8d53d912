/** The part of `process` that needs no operating system. Without `versions.node`, packages do not take a plugin for Node.js. */
import { log } from './console.js';
import { nextTick, now } from './web/platform.js';

/** @type {(earlier?: number[]) => number[]} */
function elapsed(earlier = [0, 0]) {
  const nanoseconds = Math.round(now() * 1e9) - earlier[0] * 1e9 - earlier[1];
  return [Math.floor(nanoseconds / 1e9), nanoseconds % 1e9];
}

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
  hrtime: Object.assign(elapsed, { bigint: () => BigInt(Math.round(now() * 1e9)) }),
  uptime: now,
  cwd: () => '/',
  /** @type {(warning: unknown) => void} */
  emitWarning: (warning) => log('warn', String(warning)),
};
