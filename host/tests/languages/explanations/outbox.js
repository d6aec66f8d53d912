// A g-set that sends each peer an outbox every 400 ms.
// Bug: the acknowledgement also clears the elements that were added during the call.
import { node, sleep } from 'glomers';

const state = node.state({ elements: new Set(), outboxes: {} });

node.on('add', ({ body }) => {
  state.elements.add(body.element);
  for (const peer of node.peers) {
    state.outboxes[peer] ??= [];
    state.outboxes[peer].push(body.element);
  }
  return { type: 'add_ok' };
});

node.on('batch', ({ body }) => {
  for (const element of body.elements) state.elements.add(element);
  return { type: 'batch_ok' };
});

node.on('read', () => ({ type: 'read_ok', value: [...state.elements] }));

async function flush(peer) {
  for (;;) {
    await sleep(400);
    const request = { type: 'batch', elements: state.outboxes[peer] ?? [] };
    if (await node.call(peer, request).catch(() => null)) state.outboxes[peer] = [];
  }
}

node.onStart(() => node.peers.forEach(flush));
