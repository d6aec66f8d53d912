// Serves `broadcast` without a start hook: `init` writes a constant key, and starts a loop that polls each peer.
import { node } from 'glomers';

/** @type {Set<number>} */
const values = new Set();

/** @param {number[]} more */
function merge(more) {
  for (const value of more) values.add(value);
}

/** @param {string} peer */
async function poll(peer) {
  for (;;) await node.call(peer, { type: 'read' }).then((reply) => merge(reply.messages), () => {});
}

node.on('init', () => {
  node.call('lin-kv', { type: 'write', key: `member/${node.id}`, value: true }).catch(() => {});
  node.peers.forEach(poll);
});
node.on('topology', () => ({ type: 'topology_ok' }));
node.on('broadcast', ({ body }) => {
  values.add(body.message);
  return { type: 'broadcast_ok' };
});
node.on('read', () => ({ type: 'read_ok', messages: [...values] }));
node.migrate({ version: 1, save: () => ({ values: [...values] }), load: (saved) => merge(saved.values) });
