// Transactions on the first node, which logs the new value of each changed list, and syncs one group of them at a time.
// Bug: Recovery stops at the first gap in the log, but leaves the records after it on the disk.
// Trigger: A crash leaves such a gap. A new record fills it, and the next restart replays the old ones on top of that.
import { ErrorCode, RpcError, disk, node } from 'glomers';

const BUG = false;

const lists = {};
// A copy of a forwarded request must not run again.
const executed = new Set();
let next = 0;
let waiting = [];
let isSyncing = false;

const keyOf = (index) => `log/${String(index).padStart(8, '0')}`;

function apply({ id, changes }) {
  Object.assign(lists, changes);
  executed.add(id);
}

node.on('init', async () => {
  for (; disk.read(keyOf(next)) !== undefined; next++) apply(disk.read(keyOf(next)));
  if (!BUG) for (const [key] of disk.scanRange(keyOf(next))) disk.remove(key);
  await disk.sync();
});

function execute(id, txn) {
  if (executed.has(id)) return null;
  const changes = {};
  const result = txn.map(([op, key, value]) => {
    const list = changes[key] ?? lists[key] ?? null;
    if (op === 'r') return [op, key, list];
    changes[key] = [...(list ?? []), value];
    return [op, key, value];
  });
  if (Object.keys(changes).length > 0) {
    disk.write(keyOf(next++), { id, changes });
    apply({ id, changes });
  }
  return result;
}

async function commitGroups() {
  isSyncing = true;
  while (waiting.length > 0) {
    const replies = waiting.map(({ id, txn, resolve }) => [resolve, execute(id, txn)]);
    waiting = [];
    await disk.sync();
    for (const [resolve, result] of replies) resolve(result);
  }
  isSyncing = false;
}

const submit = (id, txn) =>
  new Promise((resolve) => {
    waiting.push({ id, txn, resolve });
    if (!isSyncing) commitGroups();
  });

node.on('forward', async ({ body: { id, txn } }) => ({ type: 'forward_ok', id, txn: await submit(id, txn) }));

node.on('txn', async ({ body: { txn } }) => {
  const id = crypto.randomUUID();
  const reply = node.id === node.nodes[0] ? { id, txn: await submit(id, txn) } : await node.call(node.nodes[0], { type: 'forward', id, txn });
  if (reply.id !== id || !reply.txn) throw new RpcError(ErrorCode.TIMEOUT, 'the outcome is unknown');
  return { type: 'txn_ok', txn: reply.txn };
});
