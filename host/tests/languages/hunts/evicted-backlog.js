// Broadcast by pulling: each node keeps a ring of the values that it learned last, and follows every peer's ring.
// Bug: A pull is served only from a ring of 64 entries. An older cursor gets an error, and the follower repeats it
// forever.
// Trigger: A node is cut off or paused while its peers learn more than 64 values.
// A public report of this kind of bug: https://github.com/pragmaticalabs/pragmatica/issues/1383
import { RpcError, node, sleep } from 'glomers';

const BUG = false;

const RING = 64;
const PULL_MS = 150;

// `tail` is the position of the ring's oldest entry.
const state = node.state({ values: new Set(), ring: [], tail: 0, cursors: {} });

function learn(value) {
  if (state.values.has(value)) return;
  state.values.add(value);
  state.ring.push(value);
  if (state.ring.length > RING) {
    state.ring.shift();
    state.tail++;
  }
}

async function follow(peer) {
  for (;;) {
    await sleep(PULL_MS);
    try {
      const reply = await node.call(peer, { type: 'pull', cursor: state.cursors[peer] ?? 0 }, { timeoutMs: 2000 });
      reply.values.forEach(learn);
      state.cursors[peer] = reply.head;
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
    }
  }
}

node.onStart(() => {
  node.peers.forEach(follow);
});

node.on('pull', ({ body: { cursor } }) => {
  const head = state.tail + state.ring.length;
  if (cursor >= state.tail) return { type: 'pull_ok', head, values: state.ring.slice(cursor - state.tail) };
  if (BUG) throw new RpcError(1000, 'the cursor has expired');
  return { type: 'pull_ok', head, values: [...state.values].slice(cursor) };
});

node.on('topology', () => ({ type: 'topology_ok' }));

node.on('broadcast', ({ body }) => {
  learn(body.message);
  return { type: 'broadcast_ok' };
});

node.on('read', () => ({ type: 'read_ok', messages: [...state.values] }));
