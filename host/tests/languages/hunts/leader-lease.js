// lin-kv with a leader, which keeps its lease and all data in one record of the lin-kv service, and reads from memory.
// The others forward to it, and take over if the record has not changed for longer than the lease.
// Bug: The leader measures its lease on the wall clock.
// Trigger: The leader loses the service, and its clock is set back. A constant difference between clocks is harmless.
import { ErrorCode, RpcError, linKv, node, sleep } from 'glomers';

const BUG = false;

const LEASE_MS = 6000;
const leaderClock = () => (BUG ? Date.now() : performance.now());
const unavailable = (text) => new RpcError(ErrorCode.TEMPORARILY_UNAVAILABLE, text);

let record = null;
let seenAt = 0;
let leadsUntil = null;
let queue = Promise.resolve();
const results = new Map();

const leads = () => leadsUntil !== null && leaderClock() < leadsUntil;

function inTurn(work) {
  const result = queue.then(work);
  queue = result.catch(() => {});
  return result;
}

async function store(data, isWrite) {
  const [before, until] = [leadsUntil, leaderClock() + LEASE_MS];
  const next = { leader: node.id, serial: (record?.serial ?? 0) + 1, data };
  // Memory is stale while the outcome of a write is unknown.
  if (isWrite) leadsUntil = null;
  try {
    await linKv.cas('record', record, next, { create: !record });
  } catch (error) {
    leadsUntil = isWrite || error.code === ErrorCode.PRECONDITION_FAILED ? null : before;
    throw error.isDefinite ? unavailable('the record has changed') : error;
  }
  [record, leadsUntil] = [next, until];
}

async function keepLease() {
  const latest = await linKv.read('record').catch((error) => {
    if (error.code !== ErrorCode.KEY_DOES_NOT_EXIST) throw error;
    return null;
  });
  if (latest?.serial !== record?.serial) [record, seenAt] = [latest, performance.now()];
  if (record?.leader !== node.id) leadsUntil = null;
  const isFree = !record || record.leader === node.id || performance.now() - seenAt > 1.25 * LEASE_MS;
  if (isFree) await store(record?.data ?? {}, false);
}

node.onStart(async () => {
  for (;;) {
    await inTurn(keepLease).catch(() => {});
    await sleep(LEASE_MS / 6);
  }
});

function lookUp({ type, key, from }) {
  if (!leads()) throw unavailable('not the leader');
  const value = record.data[key];
  if (type !== 'write' && value === undefined) throw new RpcError(ErrorCode.KEY_DOES_NOT_EXIST, 'no such key');
  if (type === 'cas' && value !== from) throw new RpcError(ErrorCode.PRECONDITION_FAILED, 'another value');
  return value;
}

async function execute(request) {
  if (request.type === 'read') return { value: lookUp(request) };
  return inTurn(async () => {
    lookUp(request);
    await store({ ...record.data, [request.key]: request.value ?? request.to }, true);
    return {};
  });
}

node.on('forward', async ({ body: { id, request } }) => {
  if (!results.has(id)) results.set(id, execute(request));
  return { type: 'forward_ok', result: await results.get(id) };
});

for (const type of ['read', 'write', 'cas']) {
  node.on(type, async ({ body }) => {
    const leader = record?.leader ?? node.id;
    const forward = async () => (await node.call(leader, { type: 'forward', id: crypto.randomUUID(), request: body })).result;
    return { type: `${type}_ok`, ...(await (leader === node.id ? execute(body) : forward())) };
  });
}
