/** The key-value services. Keys and values are any JSON values. */
import { options } from './arguments.js';
import { WAITING, outcomeOf } from './calls.js';
import { kv } from './contract.js';
import { stringifyData } from './json.js';

const textOf = (value) => stringifyData(value, 'a value for a service');

class Store {
  #name;

  constructor(name) {
    this.#name = name;
  }

  /**
   * The value of a key. {@link ErrorCode.KEY_DOES_NOT_EXIST} when there is none.
   * @param {unknown} key
   * @param {import('./calls.js').Waiting} [how]
   */
  read(key, how) {
    return outcomeOf((timeoutMs) => kv.read(this.#name, textOf(key), timeoutMs), how);
  }

  /**
   * Sets a key.
   * @param {unknown} key
   * @param {unknown} value
   * @param {import('./calls.js').Waiting} [how]
   */
  write(key, value, how) {
    return outcomeOf((timeoutMs) => kv.write(this.#name, textOf(key), textOf(value), timeoutMs), how);
  }

  /**
   * Sets a key to `to` if it holds `from`, or if it does not exist and `create` is set. Otherwise
   * {@link ErrorCode.PRECONDITION_FAILED} or {@link ErrorCode.KEY_DOES_NOT_EXIST}.
   * @param {unknown} key
   * @param {unknown} from
   * @param {unknown} to
   * @param {import('./calls.js').Waiting & { create?: boolean }} [how]
   */
  cas(key, from, to, how = {}) {
    const { create, ...waiting } = options(how, ['create', ...WAITING], 'the options of cas');
    const texts = [key, from, to].map(textOf);
    return outcomeOf((timeoutMs) => kv.cas(this.#name, ...texts, Boolean(create), timeoutMs), waiting);
  }
}

/** Linearizable. */
export const linKv = new Store('linearizable');

/** Sequentially consistent: a read may be stale. */
export const seqKv = new Store('sequential');

/** Last write wins: updates can be lost. */
export const lwwKv = new Store('last-write-wins');
