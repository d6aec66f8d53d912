// A PN-counter that gossips its whole table. A failure detector spares the traffic to peers that are down.
// Bug: Gossip goes only to peers that count as alive, and only their gossip revives them.
// Trigger: A partition separates two groups in both directions for over 15 s.
// A public report of this kind of bug: https://github.com/pathosDev/actor-ts/issues/930
import { node } from 'glomers';

const BUG = false;

const GOSSIP_MS = 500;
const DOWN_AFTER_ROUNDS = 30;
const PROBE_EVERY_ROUNDS = 6;

const state = node.state({ counts: {}, lastHeard: {}, round: 0 });

node.on('init', () => {
  for (const id of node.nodes) state.counts[id] = { up: 0, down: 0 };
  for (const peer of node.peers) state.lastHeard[peer] = 0;
});

const isAlive = (peer) => state.round - state.lastHeard[peer] <= DOWN_AFTER_ROUNDS;

function gossip() {
  state.round++;
  const probesAll = !BUG && state.round % PROBE_EVERY_ROUNDS === 0;
  for (const peer of node.peers) {
    if (probesAll || isAlive(peer)) node.send(peer, { type: 'gossip', counts: state.counts });
  }
}

node.onStart(() => {
  setInterval(gossip, GOSSIP_MS);
});

node.on('gossip', ({ src, body }) => {
  state.lastHeard[src] = state.round;
  for (const [id, theirs] of Object.entries(body.counts)) {
    const ours = state.counts[id];
    ours.up = Math.max(ours.up, theirs.up);
    ours.down = Math.max(ours.down, theirs.down);
  }
});

node.on('add', ({ body: { delta } }) => {
  state.counts[node.id][delta < 0 ? 'down' : 'up'] += Math.abs(delta);
  return { type: 'add_ok' };
});

node.on('read', () => ({
  type: 'read_ok',
  value: Object.values(state.counts).reduce((sum, { up, down }) => sum + up - down, 0),
}));
