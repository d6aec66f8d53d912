// Transactions on one document in lin-kv. Writers take turns under a lock with a lease.
// Bug: The lock's holder writes the document unconditionally, although its lease may have ended.
// Trigger: The holder stalls for over 3 s between reading and writing the document, while another node takes the lock
// and commits.
// A public report of this kind of bug: https://github.com/awslabs/amazon-dynamodb-lock-client/issues/1
import { ErrorCode, RpcError, linKv, node, sleep } from 'glomers';

const BUG = false;

const LEASE_MS = 3000;
const FREE = 'free';

// The holder that this node last saw, and since when. The lease is measured on the local monotonic clock.
const seen = node.state({ holder: FREE, since: 0 });

async function get(key, otherwise) {
  try {
    return await linKv.read(key);
  } catch (error) {
    if (error.code === ErrorCode.KEY_DOES_NOT_EXIST) return otherwise;
    throw error;
  }
}

async function acquire(message) {
  const token = `${node.id}/${crypto.randomUUID()}`;
  for (let pause = 5; !message.isExpired; pause = Math.min(pause * 2, 300)) {
    const holder = await get('lock', FREE);
    if (holder !== seen.holder) Object.assign(seen, { holder, since: performance.now() });
    if (holder === FREE || performance.now() - seen.since > LEASE_MS) {
      try {
        await linKv.cas('lock', holder, token, { create: true });
        return token;
      } catch (error) {
        if (error.code !== ErrorCode.PRECONDITION_FAILED) throw error;
      }
    }
    await sleep(Math.ceil(pause * (0.5 + Math.random())));
  }
  throw new RpcError(ErrorCode.TEMPORARILY_UNAVAILABLE, 'the lock is busy');
}

const load = () => get('db', { version: 0, data: {} });

function run(txn, data) {
  return txn.map(([op, key, value]) => {
    if (op === 'r') return [op, key, data[key] ?? null];
    data[key] = value;
    return [op, key, value];
  });
}

async function store(before, after) {
  try {
    if (BUG) await linKv.write('db', after);
    else await linKv.cas('db', before, after, { create: true });
  } catch (error) {
    if (error.code === ErrorCode.PRECONDITION_FAILED) throw new RpcError(ErrorCode.TXN_CONFLICT, 'the lease was lost');
    throw error;
  }
}

node.on('txn', async (message) => {
  const { txn } = message.body;
  if (txn.every(([op]) => op === 'r')) return { type: 'txn_ok', txn: run(txn, (await load()).data) };
  const token = await acquire(message);
  try {
    const before = await load();
    const after = { version: before.version + 1, data: { ...before.data } };
    const result = run(txn, after.data);
    await store(before, after);
    return { type: 'txn_ok', txn: result };
  } finally {
    // If the release fails, the lease runs out.
    linKv.cas('lock', token, FREE).catch(() => {});
  }
});
