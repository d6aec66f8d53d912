// Kafka on lin-kv: a send takes an offset from a counter, and then stores its message in that slot.
// Bug: A poll treats a reserved slot that stays empty for 1.5 s as a permanent hole, but nothing stops its writer
// from filling it later.
// Trigger: A sender stalls for over 1.5 s between reserving an offset and storing the message, while another node
// polls that key.
// A public report of this kind of bug: https://github.com/AxonIQ/AxonFramework/issues/4829
import { ErrorCode, RpcError, linKv, node, sleep } from 'glomers';

const BUG = false;

const GAP_TIMEOUT_MS = 1500;
const HOLE = { hole: true };

const state = node.state({ slots: new Map() });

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

const create = (key, value) => swap(key, 'absent', value);

node.on('send', async (message) => {
  const { key, msg } = message.body;
  while (!message.isExpired) {
    const offset = await get(`next/${key}`, 0);
    if (!(await swap(`next/${key}`, offset, offset + 1))) continue;
    if (await create(`slot/${key}/${offset}`, { msg })) return { type: 'send_ok', offset };
  }
  throw new RpcError(ErrorCode.TEMPORARILY_UNAVAILABLE, 'too much contention');
});

// A slot below the counter is empty while its writer is at work, or for good if the writer has failed.
async function readSlot(name, deadline) {
  while (!state.slots.has(name)) {
    const slot = await get(name, null);
    if (slot) state.slots.set(name, slot);
    else if (performance.now() < deadline) await sleep(50);
    else if (BUG || (await create(name, HOLE))) state.slots.set(name, HOLE);
  }
  return state.slots.get(name);
}

async function readLog(key, from) {
  const end = await get(`next/${key}`, 0);
  const deadline = performance.now() + GAP_TIMEOUT_MS;
  const reads = [];
  for (let offset = from; offset < end; offset++) reads.push(readSlot(`slot/${key}/${offset}`, deadline));
  const slots = await Promise.all(reads);
  return slots.flatMap((slot, i) => (slot.hole ? [] : [[from + i, slot.msg]]));
}

node.on('poll', async ({ body }) => {
  const logs = await Promise.all(Object.entries(body.offsets ?? {}).map(async ([key, from]) => [key, await readLog(key, from)]));
  return { type: 'poll_ok', msgs: Object.fromEntries(logs.filter(([, log]) => log.length > 0)) };
});

async function commit([key, offset]) {
  for (;;) {
    const old = await get(`commit/${key}`, -1);
    if (old >= offset || (await swap(`commit/${key}`, old, offset))) return;
  }
}

node.on('commit_offsets', async ({ body }) => {
  try {
    await Promise.all(Object.entries(body.offsets).map(commit));
  } catch {
    throw new RpcError(ErrorCode.CRASH, 'some offsets may have been committed');
  }
  return { type: 'commit_offsets_ok' };
});

node.on('list_committed_offsets', async ({ body }) => {
  const pairs = await Promise.all(body.keys.map(async (key) => [key, await get(`commit/${key}`, -1)]));
  return { type: 'list_committed_offsets_ok', offsets: Object.fromEntries(pairs.filter(([, offset]) => offset >= 0)) };
});
