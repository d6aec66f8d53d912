// A counter. Each node logs its own additions, and a read asks every node for its sum.
// Bug: Recovery stops at the first gap in the log, but appends after the last record.
// Trigger: A crash keeps an unsynced record and loses an earlier one. The node adds again, and crashes again.
import { disk, node } from 'glomers';

const BUG = false;

let next = 0;
let sum = 0;

node.on('init', async () => {
  const records = new Map(disk.scan('log/'));
  const end = Math.max(-1, ...[...records.keys()].map((key) => Number(key.slice(4)))) + 1;
  for (; records.has(`log/${next}`); next++) sum += records.get(`log/${next}`);
  if (BUG) next = end;
  for (let index = next; index < end; index++) disk.remove(`log/${index}`);
  await disk.sync();
});

node.on('add', async ({ body: { delta } }) => {
  disk.write(`log/${next++}`, delta);
  await disk.sync();
  sum += delta;
  return { type: 'add_ok' };
});

node.on('sum', () => ({ type: 'sum_ok', sum }));

async function sumOf(peer) {
  if (peer === node.id) return sum;
  for (let attempts = 1; ; attempts++) {
    try {
      return (await node.call(peer, { type: 'sum' }, { timeoutMs: 500 })).sum;
    } catch (error) {
      if (attempts === 6) throw error;
    }
  }
}

node.on('read', async () => ({ type: 'read_ok', value: (await Promise.all(node.nodes.map(sumOf))).reduce((one, other) => one + other) }));
