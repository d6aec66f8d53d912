// A sharded in-memory store. Other nodes forward requests to a key's owner, and track them in a pool of slots.
// Bug: A reply is matched to its request only by the index of a reusable slot.
// Trigger: A reply arrives after its request has timed out, or a late copy of it arrives, while a newer request holds
// the same slot.
// A public report of this kind of bug: https://github.com/labring/sealfs/issues/104
import { ErrorCode, RpcError, node, useExactNumbers } from 'glomers';

const BUG = false;

useExactNumbers();

const TIMEOUT_MS = 2000;
const POOL = 8;

const state = node.state({ data: new Map(), done: new Map(), serial: 0 });
const slots = new Array(POOL).fill(null);
const free = [...slots.keys()];

const text = (value) => JSON.stringify(value);

function ownerOf(key) {
  let hash = 0;
  for (const char of text(key)) hash = (hash * 31 + char.codePointAt(0)) % 65521;
  return node.nodes[hash % node.nodes.length];
}

function execute(op) {
  const key = text(op.key);
  if (op.kind !== 'write' && !state.data.has(key)) return { error: ErrorCode.KEY_DOES_NOT_EXIST };
  if (op.kind === 'cas' && text(state.data.get(key)) !== text(op.from)) return { error: ErrorCode.PRECONDITION_FAILED };
  if (op.kind !== 'read') state.data.set(key, op.kind === 'cas' ? op.to : op.value);
  return { value: state.data.get(key) };
}

function finish(slot, result) {
  const call = slots[slot];
  slots[slot] = null;
  free.push(slot);
  clearTimeout(call.timer);
  call.resolve(result);
}

function forward(owner, op) {
  if (free.length === 0) return { error: ErrorCode.TEMPORARILY_UNAVAILABLE };
  const slot = free.shift();
  const serial = ++state.serial;
  return new Promise((resolve) => {
    const timer = setTimeout(() => finish(slot, { error: ErrorCode.TIMEOUT }), TIMEOUT_MS);
    slots[slot] = { serial, resolve, timer };
    node.send(owner, { type: 'forward', slot, serial, op });
  });
}

node.on('forward', ({ src, body }) => {
  const id = `${src}/${body.serial}`;
  if (!state.done.has(id)) state.done.set(id, execute(body.op));
  node.send(src, { type: 'result', slot: body.slot, serial: body.serial, result: state.done.get(id) });
});

node.on('result', ({ body }) => {
  const call = slots[body.slot];
  if (call && (BUG || call.serial === body.serial)) finish(body.slot, body.result);
});

for (const kind of ['read', 'write', 'cas']) {
  node.on(kind, async ({ body: { key, value, from, to } }) => {
    const op = { kind, key, value, from, to };
    const owner = ownerOf(key);
    const result = owner === node.id ? execute(op) : await forward(owner, op);
    if (result.error !== undefined) throw new RpcError(result.error, `${kind} failed`);
    return kind === 'read' ? { type: 'read_ok', value: result.value } : { type: `${kind}_ok` };
  });
}
