/** What the SDK's `web/` modules need from a program's interpreter. It replaces their `platform.js`. */
import { timers } from './timers.js';

export { decode, encode, now } from 'glomers:script/system';
export { nextTick } from './loop.js';
export { complete, refuseOptions, stop } from './missing.js';

/** @type {(callback: () => void, delay: number) => void} */
export const setDeadline = (callback, delay) => timers.setTimeout(callback, delay).unref();
