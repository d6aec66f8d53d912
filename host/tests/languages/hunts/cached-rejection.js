// Kafka with one list per key in lin-kv, under a namespace that a node looks up at its first request.
// Bug: The promise of the lazy initialization stays cached after it is rejected.
// Trigger: A service call fails during a node's first request.
// A public report of this kind of bug: https://github.com/vercel/flags/issues/473
import { ErrorCode, RpcError, linKv, node } from 'glomers';

const BUG = false;

let opening = null;

async function get(key, otherwise) {
  try {
    return await linKv.read(key);
  } catch (error) {
    if (error.code === ErrorCode.KEY_DOES_NOT_EXIST) return otherwise;
    throw error;
  }
}

async function swap(key, from, to) {
  try {
    await linKv.cas(key, from, to, { create: true });
    return true;
  } catch (error) {
    if (error.code === ErrorCode.PRECONDITION_FAILED) return false;
    throw error;
  }
}

async function open() {
  await swap('namespace', 'absent', `v1-${node.id}`);
  return linKv.read('namespace');
}

function namespace() {
  opening ??= open().catch((error) => {
    if (!BUG) opening = null;
    throw error;
  });
  return opening;
}

node.on('send', async (message) => {
  const name = `${await namespace()}/log/${message.body.key}`;
  while (!message.isExpired) {
    const log = await get(name, []);
    if (await swap(name, log, [...log, message.body.msg])) return { type: 'send_ok', offset: log.length };
  }
  throw new RpcError(ErrorCode.TEMPORARILY_UNAVAILABLE, 'too much contention');
});

node.on('poll', async ({ body }) => {
  const space = await namespace();
  const msgs = {};
  await Promise.all(Object.entries(body.offsets ?? {}).map(async ([key, from]) => {
    const log = await get(`${space}/log/${key}`, []);
    if (from < log.length) msgs[key] = log.map((msg, offset) => [offset, msg]).slice(from);
  }));
  return { type: 'poll_ok', msgs };
});

node.on('commit_offsets', async (message) => {
  const name = `${await namespace()}/commits`;
  while (!message.isExpired) {
    const old = await get(name, {});
    const newer = Object.entries(message.body.offsets).filter(([key, offset]) => offset > (old[key] ?? -1));
    if (newer.length === 0 || (await swap(name, old, { ...old, ...Object.fromEntries(newer) }))) return { type: 'commit_offsets_ok' };
  }
  throw new RpcError(ErrorCode.TEMPORARILY_UNAVAILABLE, 'too much contention');
});

node.on('list_committed_offsets', async ({ body }) => {
  const commits = await get(`${await namespace()}/commits`, {});
  const offsets = Object.fromEntries(body.keys.filter((key) => key in commits).map((key) => [key, commits[key]]));
  return { type: 'list_committed_offsets_ok', offsets };
});
