// Broadcast with two bugs. It identifies a value by its request's `msg_id`, which two clients can share. And it never
// replies to a push, so each push is repeated for ever.
import { node } from 'glomers';

const state = node.state({ values: {} });

function push(peer) {
  node.call(peer, { type: 'push', values: state.values }, { timeoutMs: 3000 }).catch(() => push(peer));
}

node.on('topology', () => ({ type: 'topology_ok' }));
node.on('read', () => ({ type: 'read_ok', messages: Object.values(state.values) }));
node.on('broadcast', ({ body }) => {
  state.values[`${node.id}-${body.msg_id}`] ??= body.message;
  return { type: 'broadcast_ok' };
});
node.on('push', ({ body }) => {
  Object.assign(state.values, body.values);
});
node.onStart(() => {
  setInterval(() => node.peers.forEach(push), 200);
});
