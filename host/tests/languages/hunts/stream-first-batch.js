// Broadcast: each node streams its clients' values to every peer, with cumulative acknowledgements.
// Bug: A receiver that has nothing from a sender yet accepts any start position, and its cumulative acknowledgement
// covers the gap.
// Trigger: The first batch on a link is lost, and a later batch arrives before the first is sent again.
// A public report of this kind of bug: https://github.com/oxia-db/oxia/pull/1239
import { node } from 'glomers';

const BUG = false;

const TICK_MS = 100;
const RESEND_TICKS = 10;
const BATCH = 200;

const state = node.state({ values: new Set(), log: [], out: {}, expected: {} });

node.on('init', () => {
  for (const peer of node.peers) state.out[peer] = { sent: 0, acked: 0, stalled: 0 };
});

node.onStart(() => {
  setInterval(() => node.peers.forEach(pump), TICK_MS);
});

function pump(peer) {
  const stream = state.out[peer];
  if (stream.acked < stream.sent && ++stream.stalled >= RESEND_TICKS) {
    stream.sent = stream.acked;
    stream.stalled = 0;
  }
  const values = state.log.slice(stream.sent, stream.sent + BATCH);
  if (values.length === 0) return;
  node.send(peer, { type: 'append', start: stream.sent, values });
  stream.sent += values.length;
}

node.on('append', ({ src, body }) => {
  let next = state.expected[src] ?? (BUG ? body.start : 0);
  if (body.start <= next) {
    for (const value of body.values) state.values.add(value);
    next = Math.max(next, body.start + body.values.length);
  }
  state.expected[src] = next;
  node.send(src, { type: 'appended', next });
});

node.on('appended', ({ src, body }) => {
  const stream = state.out[src];
  if (body.next <= stream.acked) return;
  stream.acked = body.next;
  stream.sent = Math.max(stream.sent, body.next);
  stream.stalled = 0;
});

node.on('topology', () => ({ type: 'topology_ok' }));

node.on('broadcast', ({ body }) => {
  if (!state.values.has(body.message)) {
    state.values.add(body.message);
    state.log.push(body.message);
  }
  return { type: 'broadcast_ok' };
});

node.on('read', () => ({ type: 'read_ok', messages: [...state.values] }));
