// A durable set. An add goes to the disk with an outbox entry, which is sent until every peer has acknowledged it.
// Bug: The sender's sequence counter is not stored. A restart rebuilds it from the outbox, while peers remember every
// number that they have seen.
// Trigger: A node restarts after its newest outbox entry was durably removed, and then takes an add.
// A public report of this kind of bug: https://github.com/InterCooperative-Network/icn/issues/2510
import { disk, node } from 'glomers';

const BUG = false;

const state = node.state({ elements: new Set(), outbox: new Map(), seq: 0 });

node.on('init', () => {
  for (const [, element] of disk.scan('element/')) state.elements.add(element);
  for (const [, { seq, element }] of disk.scan('outbox/')) {
    state.outbox.set(seq, { element, waiting: new Set(node.peers) });
    state.seq = Math.max(state.seq, seq);
  }
  if (!BUG) state.seq = Math.max(state.seq, disk.read('seq') ?? 0);
});

node.onStart(() => {
  setInterval(() => node.peers.forEach(flush), 250);
});

function flush(peer) {
  const entries = [];
  for (const [seq, { element, waiting }] of state.outbox) {
    if (waiting.has(peer) && entries.length < 200) entries.push([seq, element]);
  }
  if (entries.length > 0) node.send(peer, { type: 'deliver', entries });
}

node.on('add', async ({ body: { element } }) => {
  const seq = ++state.seq;
  const batch = disk.batch().write(`element/${element}`, element).write(`outbox/${seq}`, { seq, element });
  if (!BUG) batch.write('seq', seq);
  batch.writeAll();
  await disk.sync();
  state.elements.add(element);
  state.outbox.set(seq, { element, waiting: new Set(node.peers) });
  return { type: 'add_ok' };
});

node.on('deliver', async ({ src, body }) => {
  const fresh = body.entries.filter(([seq]) => disk.read(`seen/${src}/${seq}`) === undefined);
  for (const [seq, element] of fresh) {
    disk.batch().write(`seen/${src}/${seq}`, true).write(`element/${element}`, element).writeAll();
  }
  await disk.sync();
  for (const [, element] of fresh) state.elements.add(element);
  node.send(src, { type: 'delivered', seqs: body.entries.map(([seq]) => seq) });
});

node.on('delivered', ({ src, body }) => {
  for (const seq of body.seqs) {
    const entry = state.outbox.get(seq);
    if (!entry) continue;
    entry.waiting.delete(src);
    if (entry.waiting.size > 0) continue;
    state.outbox.delete(seq);
    disk.batch().remove(`outbox/${seq}`).writeAll();
  }
});

node.on('read', () => ({ type: 'read_ok', value: [...state.elements] }));
