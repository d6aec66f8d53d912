// A correct g-set whose pause between two attempts triples without a limit. After an outage of minutes, its next
// attempt can be twice as many minutes away.
import { node, sleep } from 'glomers';

const state = node.state({ elements: new Set() });

async function push(peer, element) {
  for (let pause = 50; !(await node.call(peer, { type: 'push', element }).catch(() => null)); pause *= 3) {
    await sleep(pause);
  }
}

node.on('add', ({ body }) => {
  state.elements.add(body.element);
  for (const peer of node.peers) push(peer, body.element);
  return { type: 'add_ok' };
});
node.on('push', ({ body }) => {
  state.elements.add(body.element);
  return { type: 'push_ok' };
});
node.on('read', () => ({ type: 'read_ok', value: [...state.elements] }));
