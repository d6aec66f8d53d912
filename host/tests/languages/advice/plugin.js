// See advice.rs. Each version solves several challenges, with the one mistake that it names.
import { node, seqKv } from 'glomers';

const BUG = 'none';

const state = node.state({ values: new Set(), count: 0 });
let lock = Promise.resolve();

function locked(work) {
  const result = lock.then(work);
  lock = result.catch(() => {});
  return result;
}

async function spread(value) {
  const gossip = { type: 'gossip', values: [value] };
  if (BUG === 'uncaught-timeout') for (const peer of node.peers) node.call(peer, gossip);
  else if (BUG === 'lock') await locked(() => Promise.all(node.peers.map((peer) => node.call(peer, gossip, { timeoutMs: 1e9 }))));
  else for (const peer of node.peers) node.send(peer, gossip);
}

node.onStart(() => {
  const repeat = () => node.peers.forEach((peer) => void node.send(peer, { type: 'gossip', values: [...state.values] }));
  if (['none', 'chatty', 'no-reply'].includes(BUG)) setInterval(repeat, 1000);
});

if (BUG !== 'no-topology') node.on('topology', () => ({ type: 'topology_ok' }));

node.on('broadcast', async ({ body }) => {
  if (BUG === 'crash') state.missing.add(body.message);
  state.values.add(body.message);
  await spread(body.message);
  if (BUG !== 'no-reply') return { type: BUG === 'wrong-type' ? 'broadcast_done' : 'broadcast_ok' };
});

if (BUG !== 'no-gossip') {
  node.on('gossip', async ({ body }) => {
    await locked(() => body.values.forEach((value) => void state.values.add(value)));
    if (BUG === 'loop') await spread(body.values[0]);
    if (body.msg_id) return { type: 'gossip_ok' };
  });
}

node.on('generate', () => ({ type: 'generate_ok', id: state.count++ }));

const sum = () => seqKv.read('sum').catch(() => 0);

node.on('add', async ({ body }) => {
  await seqKv.write('sum', (await sum()) + body.delta);
  return { type: 'add_ok' };
});

node.on('read', async () => (BUG === 'lost-update' ? { type: 'read_ok', value: await sum() } : { type: 'read_ok', messages: [...state.values] }));
