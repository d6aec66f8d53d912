// Transactions on one document in lin-kv. A node caches it under a read lease, which the document lists.
// A writer revokes those leases, or waits until the lease of a silent node must have ended.
// Bug: The writer measures that wait on the wall clock.
// Trigger: A reader is cut off, and the writer's clock is set forward during the wait.
import { ErrorCode, RpcError, linKv, node } from 'glomers';

const BUG = false;

const LEASE_MS = 3000;
const writerClock = () => (BUG ? Date.now() : performance.now());
const unavailable = (text) => new RpcError(ErrorCode.TEMPORARILY_UNAVAILABLE, text);

let cache = null;
let revoked = 0;
// When this node first saw each lease. A lease's number is the version of the document that granted it.
const firstSeen = new Map();

async function load() {
  try {
    return await linKv.read('document');
  } catch (error) {
    if (error.code === ErrorCode.KEY_DOES_NOT_EXIST) return { version: 0, readers: {}, lists: {} };
    throw unavailable('cannot read the document');
  }
}

async function store(before, change) {
  try {
    await linKv.cas('document', before, { ...before, ...change, version: before.version + 1 }, { create: before.version === 0 });
  } catch (error) {
    throw error.isDefinite ? new RpcError(ErrorCode.TXN_CONFLICT, 'the document has changed') : error;
  }
}

function revoke(lease) {
  revoked = Math.max(revoked, lease);
}

node.on('revoke', ({ body }) => {
  revoke(body.lease);
  return { type: 'revoke_ok' };
});

async function end([reader, lease]) {
  if (reader === node.id) return revoke(lease);
  if (!firstSeen.has(lease)) firstSeen.set(lease, writerClock());
  if (writerClock() - firstSeen.get(lease) > 1.25 * LEASE_MS) return;
  await node.call(reader, { type: 'revoke', lease }, { timeoutMs: 300 }).catch(() => {
    throw unavailable(`${reader} still has a lease`);
  });
}

async function cachedLists() {
  if (cache && cache.lease > revoked && performance.now() < cache.until) return cache.lists;
  const [until, document] = [performance.now() + LEASE_MS, await load()];
  const lease = document.version + 1;
  await store(document, { readers: { ...document.readers, [node.id]: lease } }).then(
    () => (cache = { lease, until, lists: document.lists }),
    () => {},
  );
  return document.lists;
}

const run = (txn, lists) =>
  txn.map(([op, key, value]) => {
    if (op === 'r') return [op, key, lists[key] ?? null];
    lists[key] = [...(lists[key] ?? []), value];
    return [op, key, value];
  });

node.on('txn', async ({ body: { txn } }) => {
  if (txn.every(([op]) => op === 'r')) return { type: 'txn_ok', txn: run(txn, await cachedLists()) };
  const document = await load();
  await Promise.all(Object.entries(document.readers).map(end));
  const lists = { ...document.lists };
  const result = run(txn, lists);
  await store(document, { readers: {}, lists });
  return { type: 'txn_ok', txn: result };
});
