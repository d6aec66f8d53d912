// Kafka on the first node, which appends each message to a journal of numbered segments. The others forward to it.
// Bug: The segment's number in a key is not padded, so a restart replays segment 10 before segment 2.
// Trigger: Over 1,000 messages, and then a restart.
import { ErrorCode, RpcError, disk, node } from 'glomers';

const BUG = false;

const SEGMENT = 100;
const PAGE = 500;
const logs = new Map();
const offsets = new Map();
const durable = new Map();
let length = 0;

const pad = (number, width) => String(number).padStart(width, '0');
const keyOf = (index) => `journal/${pad(Math.floor(index / SEGMENT), BUG ? 1 : 6)}/${pad(index % SEGMENT, 2)}`;

function append({ id, key, msg }) {
  if (!logs.has(key)) logs.set(key, []);
  offsets.set(id, logs.get(key).push(msg) - 1);
  length++;
}

node.on('init', async () => {
  const entries = [];
  for (let start = 'journal/'; ; ) {
    const page = disk.scanRange(start, { end: 'journal0', limit: PAGE });
    if (page.length === 0) break;
    entries.push(...page);
    start = `${page.at(-1)[0]} `;
  }
  // What follows a gap was never acknowledged.
  const keys = new Set(entries.map(([key]) => key));
  for (let index = 0; keys.delete(keyOf(index)); ) index++;
  for (const [key, record] of entries) {
    if (keys.has(key)) disk.remove(key);
    else append(record);
  }
  for (const [key, log] of logs) durable.set(key, log.length);
  await disk.sync();
});

const handlers = {
  async send({ id, key, msg }) {
    if (!offsets.has(id)) {
      disk.write(keyOf(length), { id, key, msg });
      append({ id, key, msg });
    }
    await disk.sync();
    durable.set(key, Math.max(durable.get(key) ?? 0, offsets.get(id) + 1));
    return { offset: offsets.get(id) };
  },
  poll({ offsets: from }) {
    const after = (key, start) => (logs.get(key) ?? []).slice(start, durable.get(key) ?? 0).map((msg, nth) => [start + nth, msg]);
    return { msgs: Object.fromEntries(Object.entries(from).map(([key, start]) => [key, after(key, start)])) };
  },
  async commit_offsets({ offsets: next }) {
    for (const [key, offset] of Object.entries(next)) disk.write(`commit/${key}`, Math.max(offset, disk.read(`commit/${key}`) ?? 0));
    await disk.sync();
    return {};
  },
  async list_committed_offsets({ keys }) {
    const known = keys.map((key) => [key, disk.read(`commit/${key}`)]).filter(([, offset]) => offset !== undefined);
    await disk.sync();
    return { offsets: Object.fromEntries(known) };
  },
};

node.on('forward', async ({ body: { request } }) => ({ type: 'forward_ok', id: request.id, result: await handlers[request.type](request) }));

for (const type of Object.keys(handlers)) {
  node.on(type, async ({ body }) => {
    const request = { ...body, id: crypto.randomUUID() };
    if (node.id === node.nodes[0]) return { type: `${type}_ok`, ...(await handlers[type](request)) };
    const reply = await node.call(node.nodes[0], { type: 'forward', request });
    if (reply.id !== request.id) throw new RpcError(ErrorCode.TIMEOUT, 'the reply is for an earlier process');
    return { type: `${type}_ok`, ...reply.result };
  });
}
