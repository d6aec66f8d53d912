// A sharded durable store. A key's owner commits one update at a time to its disk, and serves reads from memory.
// Bug: An update is visible to reads while its sync is still running.
// Trigger: A read sees the update, and the owner crashes before the sync completes.
// A public report of this kind of bug: https://github.com/duckdb/duckdb/pull/23631
import { ErrorCode, RpcError, disk, node, useExactNumbers } from 'glomers';

const BUG = false;

useExactNumbers();

const state = node.state({ data: new Map() });
let queue = Promise.resolve();

const text = (value) => JSON.stringify(value);

node.on('init', () => {
  for (const [name, value] of disk.scan('data/')) state.data.set(name, value);
});

function ownerOf(key) {
  let hash = 0;
  for (const char of text(key)) hash = (hash * 31 + char.codePointAt(0)) % 65521;
  return node.nodes[hash % node.nodes.length];
}

// The result is stored with the update, so a second copy of a request changes nothing.
async function update(name, op) {
  const earlier = disk.read(`done/${op.id}`);
  if (earlier) return earlier;
  const result = {};
  if (op.kind === 'cas' && !state.data.has(name)) result.error = ErrorCode.KEY_DOES_NOT_EXIST;
  else if (op.kind === 'cas' && text(state.data.get(name)) !== text(op.from)) result.error = ErrorCode.PRECONDITION_FAILED;
  const value = op.kind === 'cas' ? op.to : op.value;
  const batch = disk.batch().write(`done/${op.id}`, result);
  if (!result.error) batch.write(name, value);
  batch.writeAll();
  if (BUG && !result.error) state.data.set(name, value);
  await disk.sync();
  if (!result.error) state.data.set(name, value);
  return result;
}

function execute(op) {
  const name = `data/${text(op.key)}`;
  if (op.kind === 'read') return state.data.has(name) ? { value: state.data.get(name) } : { error: ErrorCode.KEY_DOES_NOT_EXIST };
  const result = queue.then(() => update(name, op));
  queue = result.catch(() => {});
  return result;
}

node.on('forward', async ({ body: { op } }) => ({ type: 'forward_ok', id: op.id, result: await execute(op) }));

async function forward(owner, op) {
  const reply = await node.call(owner, { type: 'forward', op }, { timeoutMs: 3000 }).catch(() => null);
  if (reply?.id !== op.id) throw new RpcError(ErrorCode.TIMEOUT, 'no reply from the owner');
  return reply.result;
}

for (const kind of ['read', 'write', 'cas']) {
  node.on(kind, async ({ body: { key, value, from, to } }) => {
    const op = { id: `${node.id}/${crypto.randomUUID()}`, kind, key, value, from, to };
    const owner = ownerOf(key);
    const result = await (owner === node.id ? execute(op) : forward(owner, op));
    if (result.error) throw new RpcError(result.error, `${kind} failed`);
    return kind === 'read' ? { type: 'read_ok', value: result.value } : { type: `${kind}_ok` };
  });
}
