// Passes each new value to its neighbours, and retries after the setting `timeout`. With `chain`, it replies only after they have.
import { node } from 'glomers';

const state = { seen: [], links: [] };
node.migrate({ version: 1, save: () => state, load: (saved) => Object.assign(state, saved) });

async function relay(link, message) {
  const timeoutMs = Number(node.settings.get('timeout'));
  let reply;
  while (!reply) reply = await node.call(link, { type: 'broadcast', message }, { timeoutMs }).catch(() => null);
}

node.on('topology', ({ body }) => {
  state.links = body.topology[node.id];
  return { type: 'topology_ok' };
});
node.on('read', () => ({ type: 'read_ok', messages: state.seen }));
node.on('broadcast', async ({ src, body: { message } }) => {
  if (!state.seen.includes(message)) {
    state.seen.push(message);
    const relays = Promise.all(state.links.filter((link) => link !== src).map((link) => relay(link, message)));
    if (node.settings.get('chain')) await relays;
  }
  return { type: 'broadcast_ok' };
});
