// A g-set that copies each element to its peers, beside a heartbeat.
// Bugs: it gives up after two attempts, and a peer ignores a copy that its own clock finds too old.
import { node, sleep } from 'glomers';

const state = node.state({ elements: new Set(), beats: 0, abandoned: 0 });

async function copy(peer, element) {
  for (let attempt = 0; attempt < 2; attempt++) {
    const request = { type: 'copy', element, sent: Date.now() };
    if (await node.call(peer, request, { timeoutMs: 100 }).catch(() => null)) return;
  }
  state.abandoned += 1;
}

node.on('add', ({ body }) => {
  state.elements.add(body.element);
  for (const peer of node.peers) copy(peer, body.element);
  return { type: 'add_ok' };
});

node.on('copy', ({ body }) => {
  if (Date.now() - body.sent < 5000) state.elements.add(body.element);
  return { type: 'copy_ok' };
});

node.on('heartbeat', () => {});

node.on('read', () => ({ type: 'read_ok', value: [...state.elements] }));

node.onStart(async () => {
  for (;;) {
    await sleep(700);
    state.beats += 1;
    for (const peer of node.peers) node.send(peer, { type: 'heartbeat' });
  }
});
