/* The services and the disk of a unit test, in memory. */
import { Buffer } from 'node:buffer';
import { canonical } from './values.js';

export const STORES = { linearizable: 'lin-kv', sequential: 'seq-kv', 'last-write-wins': 'lww-kv' };

export const SERVICES = [...Object.values(STORES), 'lin-tso'];

/** @type {Map<string, unknown>} The values by service and key. */
const values = new Map();

let nextTimestamp = 0;

/** @type {(code: number, text: string) => object} */
export const errorBody = (code, text) => ({ type: 'error', code, text });

/** @type {(service: string, type: string) => boolean} A node gets no reply to a request of another type, as in Maelstrom. */
export const supports = (service, type) => (service === 'lin-tso' ? ['ts'] : ['read', 'write', 'cas']).includes(type);

/**
 * @param {string} service
 * @param {any} request
 * @returns {object} the reply
 */
export function serve(service, { type, key, value = null, from, to = null, create_if_not_exists: mayCreate }) {
  if (!SERVICES.includes(service)) throw new Error(`${service} is not a service; use one of ${SERVICES.join(', ')}`);
  if (!supports(service, type)) return errorBody(10, `${service} does not support ${type}`);
  if (type === 'ts') return { type: 'ts_ok', ts: nextTimestamp++ };
  const name = canonical([service, key]);
  // As in Maelstrom, a `cas` creates no key in lww-kv.
  const creates = type === 'write' || (type === 'cas' && (mayCreate ?? false) !== false && service !== 'lww-kv');
  if (!values.has(name) && !creates) return errorBody(20, 'key does not exist');
  if (type === 'read') return { type: 'read_ok', value: values.get(name) };
  if (type === 'cas' && values.has(name) && canonical(values.get(name)) !== canonical(from)) {
    return errorBody(22, `current value ${canonical(values.get(name))} is not ${canonical(from)}`);
  }
  values.set(name, type === 'cas' ? to : value);
  return { type: `${type}_ok` };
}

/** @type {Map<string, Uint8Array>} The keys are hexadecimal, which sorts as their bytes do. */
const stored = new Map();

/** @type {(bytes: Uint8Array) => string} */
const hex = (bytes) => Buffer.from(bytes).toString('hex');

/** The interface `disk`, without `sync`. */
export const disk = {
  /** @type {(key: Uint8Array) => Uint8Array | undefined} */
  read: (key) => stored.get(hex(key))?.slice(),
  /** @type {(key: Uint8Array, value: Uint8Array) => unknown} */
  write: (key, value) => stored.set(hex(key), Uint8Array.from(value)),
  /** @type {(key: Uint8Array) => unknown} */
  remove: (key) => stored.delete(hex(key)),
  /** @type {(changes: { key: Uint8Array, value?: Uint8Array }[]) => void} */
  writeAll(changes) {
    for (const { key, value } of changes) (value ? disk.write : disk.remove)(key, value);
  },
  /** @type {(start: Uint8Array, end: Uint8Array | undefined, limit: number) => Uint8Array[][]} */
  scan(start, end, limit) {
    const keys = [...stored.keys()].filter((key) => key >= hex(start) && (!end || key < hex(end)));
    return keys.sort().slice(0, limit).map((key) => [Buffer.from(key, 'hex'), stored.get(key)]);
  },
};
