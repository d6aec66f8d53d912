// A sharded counter in lin-kv: an add raises a random shard, and a read sums all shards.
// Bug: The retry loop repeats the whole increment after a timeout.
// Trigger: A compare-and-set takes effect, but its reply is lost or late.
// A public report of this kind of bug: https://github.com/instacount/appengine-counter/issues/14
import { ErrorCode, RpcError, linKv, node, sleep } from 'glomers';

const BUG = false;

const SHARDS = ['shard/0', 'shard/1', 'shard/2'];
const ATTEMPTS = 8;

async function load(shard) {
  try {
    return await linKv.read(shard);
  } catch (error) {
    if (error.code === ErrorCode.KEY_DOES_NOT_EXIST) return 0;
    throw error;
  }
}

async function increment(delta) {
  const shard = SHARDS[Math.floor(Math.random() * SHARDS.length)];
  const count = await load(shard);
  await linKv.cas(shard, count, count + delta, { create: true });
}

function isRetryable(error) {
  if (error.code === ErrorCode.PRECONDITION_FAILED || error.code === ErrorCode.TEMPORARILY_UNAVAILABLE) return true;
  return BUG && error.code === ErrorCode.TIMEOUT;
}

node.on('add', async ({ body }) => {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    try {
      await increment(body.delta);
      return { type: 'add_ok' };
    } catch (error) {
      if (!isRetryable(error)) throw error;
      await sleep(Math.ceil(Math.random() * 5 * 2 ** attempt));
    }
  }
  throw new RpcError(ErrorCode.TEMPORARILY_UNAVAILABLE, 'too much contention');
});

node.on('read', async () => {
  const counts = await Promise.all(SHARDS.map(load));
  return { type: 'read_ok', value: counts.reduce((sum, count) => sum + count, 0) };
});
