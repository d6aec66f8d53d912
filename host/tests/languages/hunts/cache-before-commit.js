// Transactions on a shared log in lin-kv. Each node replays the log into a cache, and commits by creating the next entry.
// Bug: Writes enter the cache before the commit, and are undone only after a conflict.
// Trigger: The commit's service call fails with another error, and has no effect.
// A public report of this kind of bug: https://github.com/erigontech/erigon/issues/23006
import { ErrorCode, RpcError, linKv, node } from 'glomers';

const BUG = false;

const cache = node.state({ data: {}, applied: 0 });
let queue = Promise.resolve();

function apply(writes) {
  cache.data = { ...cache.data, ...writes };
  cache.applied++;
}

async function catchUp() {
  try {
    for (;;) apply(await linKv.read(`log/${cache.applied}`));
  } catch (error) {
    if (error.code !== ErrorCode.KEY_DOES_NOT_EXIST) throw error;
  }
}

async function commit(writes) {
  const before = { data: cache.data, applied: cache.applied };
  if (BUG) apply(writes);
  try {
    await linKv.cas(`log/${before.applied}`, 'absent', writes, { create: true });
  } catch (error) {
    if (error.code !== ErrorCode.PRECONDITION_FAILED) throw error;
    Object.assign(cache, before);
    return false;
  }
  if (!BUG) apply(writes);
  return true;
}

async function transact(message) {
  while (!message.isExpired) {
    await catchUp();
    const writes = {};
    const txn = message.body.txn.map(([op, key, value]) => {
      if (op === 'r') return [op, key, writes[key] ?? cache.data[key] ?? null];
      writes[key] = value;
      return [op, key, value];
    });
    if (Object.keys(writes).length === 0 || (await commit(writes))) return { type: 'txn_ok', txn };
  }
  throw new RpcError(ErrorCode.TXN_CONFLICT, 'too much contention');
}

// A node runs one transaction at a time.
node.on('txn', (message) => {
  const result = queue.then(() => transact(message));
  queue = result.catch(() => {});
  return result;
});
