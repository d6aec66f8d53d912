// See waiting_swaps.rs. The setting `design` chooses the background work.
import { node, sleep } from 'glomers';

const HAS_BUG = false;

node.state({});
const waiters = []; // glomers:cache
const report = (type) => node.send('n2', { type });

async function reported(body) {
  report('begin');
  await body();
  report('end');
}

async function repeat(pauseMs, job) {
  for (;;) await sleep(pauseMs).then(() => node.uninterrupted(job));
}

function batch(flushMs) {
  repeat(1, () => reported(() => new Promise((resolve) => { waiters.push(resolve); })));
  repeat(200, () => sleep(flushMs).then(() => waiters.shift()?.()));
}

const designs = {
  none() {},
  batch: () => batch(10),
  ticking() {
    setInterval(() => {}, 100);
    batch(Number(node.settings.get('ms')));
    repeat(1, () => reported(() => new Promise((resolve) => { waiters.push(resolve); })));
  },
  overlap: () => setInterval(() => node.uninterrupted(() => reported(() => sleep(Number(node.settings.get('ms'))))), 700),
  stuck() {
    node.uninterrupted(() => new Promise((resolve) => { waiters.push(resolve); }));
    designs.spin();
  },
  async spin() {
    await sleep(60_000);
    for (;;);
  },
};

node.onStart(() => { designs[node.settings.get('design')](); });

async function beat(isTrap) {
  report(HAS_BUG ? 'new' : 'old');
  await sleep(100);
  // A malformed declaration traps, like a panic in a language without exceptions.
  if (HAS_BUG && isTrap) node.send('operator', { type: 'declare', problem: 1 });
  if (HAS_BUG) throw new TypeError('a bug');
}

const siblings = {
  sleep: () => sleep(9000),
  message: () => new Promise((resolve) => { waiters.push(resolve); }),
  async steps() {
    for (let step = 0; step < 300; step++) await sleep(30);
  },
};

node.on('release', () => {
  waiters.shift()?.();
  return { type: 'release_ok' };
});
node.on('beat', ({ body }) => {
  const protect = (name) => name && node.uninterrupted(() => reported(siblings[name]));
  protect(body.before);
  if (body.job) node.uninterrupted(() => beat(body.trap));
  else beat(body.trap);
  protect(body.after);
  return { type: 'beat_ok' };
});
node.on('spawn', async ({ body }) => {
  node.uninterrupted(() => reported(siblings[body.job]));
  await beat(false);
  return { type: 'spawn_ok' };
});
node.on('transfer', () => {
  node.uninterrupted(() => reported(() => sleep(9000)));
  return { type: 'transfer_ok' };
});
node.on('hang', () => new Promise((resolve) => { waiters.push(resolve); }));
node.on('burst', () => {
  for (let count = 0; count < 1500; count++) node.call('n2', { type: 'hint' }, { timeoutMs: 0 }).catch(() => {});
  return { type: 'burst_ok' };
});
node.on('retry', async () => {
  for (;;) await node.call('n2', { type: 'ping' }, { timeoutMs: 0 }).catch(() => {});
});
