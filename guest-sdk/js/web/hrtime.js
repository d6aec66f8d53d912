/** `process.hrtime`, on the node's monotonic clock. */
import { now } from './platform.js';

/**
 * @param {number[]} [earlier]
 * @returns {number[]}
 */
export function hrtime(earlier = [0, 0]) {
  const nanoseconds = Math.round(now() * 1e9) - earlier[0] * 1e9 - earlier[1];
  return [Math.floor(nanoseconds / 1e9), nanoseconds % 1e9];
}
hrtime.bigint = () => BigInt(Math.round(now() * 1e9));
