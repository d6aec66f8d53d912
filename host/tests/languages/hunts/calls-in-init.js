// Correct unique IDs. `init` takes an epoch from lin-tso and greets each peer, and the node dies if a call fails.
import { node } from 'glomers';

let epoch;
let count = 0;

node.on('hello', () => ({ type: 'hello_ok' }));

node.on('init', async () => {
  const timestamp = await node.timestamp();
  for (const peer of node.peers) await node.call(peer, { type: 'hello' });
  epoch = timestamp;
});

node.on('generate', () => ({ type: 'generate_ok', id: `${epoch}-${count++}` }));
