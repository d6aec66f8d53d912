/*
 * g-counter in JavaScript: the counter is one key of seq-kv, which every node changes by compare-and-set.
 *
 * A cas that finds a value other than expected reads and tries again. One that times out may have happened, so it is not
 * repeated: its client gets the timeout. A read of seq-kv may be stale; writing a value that is
 * new to the store brings this node up to date first.
 */
import { ErrorCode, RpcError, always, node, reachable, seqKv } from 'glomers';

const isContended = reachable('another node was faster');

const COUNTER = 'counter';

/** What the counter was when this node last heard of it. */
let lastKnown = 0;

/** Whether the counter was what this node believes it to be, and has been raised. */
async function tryToAdd(delta) {
  const sum = lastKnown + delta;
  if (!Number.isSafeInteger(sum)) throw new RpcError(ErrorCode.ABORT, 'the counter would overflow');
  try {
    await seqKv.cas(COUNTER, lastKnown, sum, { create: true });
  } catch (error) {
    if (error.code !== ErrorCode.PRECONDITION_FAILED) throw error;
    isContended();
    return false;
  }
  lastKnown = sum;
  return true;
}

node.on('add', async ({ body: { delta } }) => {
  if (!Number.isSafeInteger(delta) || delta < 0) {
    throw new RpcError(ErrorCode.MALFORMED_REQUEST, '`delta` must be a non-negative integer');
  }
  while (!(await tryToAdd(delta))) lastKnown = await seqKv.read(COUNTER);
  return { type: 'add_ok' };
});

async function current() {
  try {
    return await seqKv.read(COUNTER);
  } catch (error) {
    if (error.code === ErrorCode.KEY_DOES_NOT_EXIST) return 0;
    throw error;
  }
}

node.on('read', async () => {
  const known = lastKnown;
  const unheardOf = Math.floor(Math.random() * Number.MAX_SAFE_INTEGER);
  await seqKv.write('barrier', unheardOf);
  const value = await current();
  always(value >= known, 'the counter never shrinks', { value, known });
  return { type: 'read_ok', value };
});

node.inspect(() => ({ last_known: lastKnown }));

// The g-counters of the other languages save a bare number, which `node.state` cannot do.
node.migrate({ version: 1, save: () => lastKnown, load: (saved) => { lastKnown = saved; } });
