// A client for Maelstrom's key-value services. You do not need to change this file.

import { node } from './node.mjs';

/** One key-value service. Failures reject with an RpcError. */
class Kv {
  /** @param {string} service */
  constructor(service) {
    this.service = service;
  }

  /**
   * Resolves to a key's value. A missing key is KEY_DOES_NOT_EXIST.
   * @param {unknown} key
   * @returns {Promise<any>}
   */
  async read(key) {
    return (await node.call(this.service, { type: 'read', key })).value;
  }

  /**
   * Sets a key.
   * @param {unknown} key
   * @param {unknown} value
   */
  async write(key, value) {
    await node.call(this.service, { type: 'write', key, value });
  }

  /**
   * Sets a key to `to` if its value is `from`. Any other value is PRECONDITION_FAILED.
   * A missing key is created if `create` is true, and is KEY_DOES_NOT_EXIST otherwise.
   * @param {unknown} key
   * @param {unknown} from
   * @param {unknown} to
   * @param {{ create?: boolean }} [options]
   */
  async cas(key, from, to, { create = false } = {}) {
    await node.call(this.service, { type: 'cas', key, from, to, create_if_not_exists: create });
  }
}

/** Sequentially consistent: reads can be stale. */
export const seqKv = new Kv('seq-kv');

/** Linearizable. */
export const linKv = new Kv('lin-kv');
