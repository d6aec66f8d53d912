/** The node's disk: what it remembers after a crash. */
import { MAX, natural, options, string, uint8Array } from './arguments.js';
import { outcomeOf } from './calls.js';
import { disk as host } from './contract.js';
import { ErrorCode, RpcError } from './errors.js';
import { InexactNumber, parse, stringifyData } from './json.js';
import { decode, encode } from './utf8.js';

const TEXTS = {
  full: 'the disk is full',
  'too-large': 'the value is too large for the disk',
  unreadable: 'the stored value is unreadable',
};

/** What the disk has not done. A handler that does not catch it answers with error 13. */
export class DiskError extends RpcError {
  /**
   * @param {'full' | 'too-large' | 'unreadable'} reason there is no room for it; a key or a value is longer than the host
   *   allows; or what was written there is damaged or no JSON, until something else is written. Nothing was written.
   */
  constructor(reason) {
    super(ErrorCode.CRASH, TEXTS[reason]);
    this.reason = reason;
  }

  get name() {
    return 'DiskError';
  }
}

/** What the host answers. */
function ask(work) {
  try {
    return work();
  } catch (error) {
    throw error.payload in TEXTS ? new DiskError(error.payload) : error;
  }
}

/** Something that was written, read by a function that may not understand it. */
function understood(read) {
  try {
    return read();
  } catch (error) {
    // The value is intact, so the plugin must not discard it as damaged.
    if (error instanceof InexactNumber) throw new RpcError(ErrorCode.CRASH, `a stored value cannot be read: ${error.message}`);
    throw new DiskError('unreadable');
  }
}

const valueOf = (bytes) => understood(() => parse(decode(bytes)));

/** A number is a key as it is one of an object. */
const keyOf = (key) => encode(['number', 'bigint'].includes(typeof key) ? String(key) : string(key, 'a disk key'));

function scan(start, end, limit) {
  const entries = ask(() => host.scan(start, end, limit));
  return entries.map(([key, value]) => [understood(() => decode(key)), valueOf(value)]);
}

/** The first key behind all that begin like this, if there is an end to them. */
function endOf(prefix) {
  // No letter has a byte of 255.
  return prefix.length === 0 ? undefined : Uint8Array.from(prefix, (byte, place) => byte + (place === prefix.length - 1));
}

/** Changes of which a crash keeps all or none, from `disk.batch`. Nothing is written before `writeAll`. */
class Batch {
  #changes = [];

  /** Sets the value of a key. */
  write(key, value) {
    this.#changes.push({ key: keyOf(key), value: encode(stringifyData(value, 'a value for the disk')) });
    return this;
  }

  /** Removes a key, if it is there. */
  remove(key) {
    this.#changes.push({ key: keyOf(key), value: undefined });
    return this;
  }

  /** Makes all changes, or none if there is an error. */
  writeAll() {
    ask(() => host.writeAll(this.#changes));
  }
}

/**
 * A store of this node's own. Keys are strings, values any JSON values. What it cannot do it throws as a {@link DiskError}.
 *
 * What is written can be read at once, but it lasts only when a `sync` that began after it is over: whoever answers before
 * that promises what a crash can take back. Of what was written later a crash may keep some and lose some, in any order.
 */
export const disk = {
  /** The value of a key, `undefined` if it has none. */
  read(key) {
    const bytes = disk.readBytes(key);
    return bytes && valueOf(bytes);
  },

  /**
   * The value of a key as it was written.
   * @returns {Uint8Array | undefined}
   */
  readBytes(key) {
    return ask(() => host.read(keyOf(key))) ?? undefined;
  },

  /**
   * All keys that begin like this, with their values, in the order of their bytes: numbers in them need leading zeros.
   * @returns {[string, any][]}
   */
  scan(prefix = '') {
    const start = keyOf(prefix);
    return scan(start, endOf(start), MAX);
  },

  /**
   * The same for keys from `start` on, up to `end` but without it, and no more than `limit`.
   * @param {{ end?: string, limit?: number }} [how]
   * @returns {[string, any][]}
   */
  scanRange(start, how = {}) {
    const { end, limit = MAX } = options(how, ['end', 'limit'], 'the options of a scan');
    return scan(keyOf(start), end === undefined ? undefined : keyOf(end), natural(Math.min(limit, MAX), 'the limit of a scan'));
  },

  /** Sets the value of a key. */
  write(key, value) {
    disk.batch().write(key, value).writeAll();
  },

  /**
   * Sets the value of a key to bytes, of which a crash may keep only the beginning: for what is written once and tells where
   * it ends.
   * @param {string} key
   * @param {Uint8Array} bytes
   */
  writeBytes(key, bytes) {
    const value = uint8Array(bytes, 'what disk.writeBytes writes');
    ask(() => host.write(keyOf(key), value));
  },

  /** Removes a key, if it is there. */
  remove(key) {
    host.remove(keyOf(key));
  },

  /** Changes that belong together: `disk.batch().write('term', 3).remove('vote').writeAll()`. */
  batch() {
    return new Batch();
  },

  /** Waits until everything that was written before lasts. */
  sync() {
    return outcomeOf(() => host.sync());
  },
};
