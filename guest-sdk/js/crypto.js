/** The part of `crypto` that makes ids: random bytes, from the host. */
import { host } from './contract.js';
import { uuidOf } from './web/uuid.js';

export const crypto = {
  /** Fills an array of integers. */
  getRandomValues(array) {
    // The engine rounds the host's 64 bits, so that only the upper ones are random.
    const words = Uint32Array.from({ length: Math.ceil(array.byteLength / 4) }, () => host.random() / 2 ** 32);
    new Uint8Array(array.buffer, array.byteOffset, array.byteLength).set(new Uint8Array(words.buffer, 0, array.byteLength));
    return array;
  },

  /** A UUID of version 4. */
  randomUUID() {
    return uuidOf(crypto.getRandomValues(new Uint8Array(16)));
  },
};
