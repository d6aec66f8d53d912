// A correct g-set that copies its elements only once a minute. It also pings its peers more and more often, up to a
// limit, and every ping gets a reply.
import { node, sleep } from 'glomers';

const state = node.state({ elements: new Set() });

node.on('add', ({ body }) => {
  state.elements.add(body.element);
  return { type: 'add_ok' };
});
node.on('read', () => ({ type: 'read_ok', value: [...state.elements] }));
node.on('ping', () => ({ type: 'ping_ok' }));
node.on('copy', ({ body }) => {
  for (const element of body.elements) state.elements.add(element);
});

async function ping(peer) {
  for (let perSecond = 1; ; perSecond = Math.min(perSecond + 1, 60)) {
    for (let sent = 0; sent < perSecond; sent++) node.call(peer, { type: 'ping' }).catch(() => null);
    await sleep(1000);
  }
}

node.onStart(() => {
  node.peers.forEach(ping);
  setInterval(() => {
    for (const peer of node.peers) node.send(peer, { type: 'copy', elements: [...state.elements] });
  }, 60_000);
});
