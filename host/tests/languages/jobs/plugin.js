// See jobs.rs.
import { node, sleep } from 'glomers';

node.migrate({ version: 1, save: () => ({}), load() {} });

async function job() {
  node.send('n2', { type: 'begin' });
  await sleep(300);
  try {
    await node.uninterrupted(() => node.call('n2', { type: 'ask' }, { timeoutMs: 1500 }));
  } finally {
    node.send('n2', { type: 'end' });
  }
}

node.onStart(() => [100, 700, 1200].map(async (delay) => {
  await sleep(delay);
  for (;;) await node.uninterrupted(job).catch(() => {});
}));

node.on('work', async () => {
  await sleep(20);
  return node.uninterrupted(() => ({ type: 'work_ok' }));
});

node.on('stick', () => {
  node.uninterrupted(() => sleep(3_600_000)); // stays open
  return { type: 'stick_ok' };
});
