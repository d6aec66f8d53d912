// Each request queues one job, and the settings choose how background workers do the jobs. See design.rs.
import { disk, linKv, node, sleep } from 'glomers';

const VERSION = 'workers-version=A';

let state = { accepted: 0, queues: [[], [], []] };
const isBusy = [false, false, false]; // glomers:cache
let passes = 0; // glomers:cache

const setting = (name) => node.settings.get(name);
const note = (fields) => node.send(node.peers[0], { type: 'note', ...fields });
const call = (body) => node.call(node.peers[0], body, { timeoutMs: Number(setting('timeout')) });
const ping = () => call({ type: 'ping' }).catch(() => {});
const written = () => disk.read('labels') ?? [];

function mayCrash(place) {
  if (VERSION.endsWith('B') && setting('crash') === place && ++passes === Number(setting('pass'))) {
    throw new TypeError('planted crash');
  }
}

const steps = {
  call: (label) => call({ type: 'apply', label }),
  cas: (label) => linKv.cas(label, 0, 0, { create: true }),
  parallel: (label) => Promise.allSettled([steps.call(label), steps.cas(label)]),
  send: async (label) => note({ label }),
  read: () => linKv.read('limit').catch((error) => { if (error.code !== 20) throw error; }),
  sleep: () => sleep(60),
  write(label) {
    disk.write('labels', [...written(), label]);
    return disk.sync();
  },
};
const succeeds = (step, label) => steps[step](label).then(() => true, () => false);

const protectIf = (isProtected, work) => (isProtected ? node.uninterrupted(work) : work());
const doJob = (worker) => protectIf(setting('protection') !== 'nothing', () => takeSteps(worker));

async function takeSteps(worker) {
  const [queue, progress] = [state.queues[worker], setting('progress')];
  const job = progress === 'removed' ? queue.shift() : queue[0];
  if (!job) return;
  for (const [index, step] of [...setting('steps').split('-').entries()].slice(job.done)) {
    if (progress === 'before') job.done = index + 1;
    const label = `${setting('body') === 'unique' ? job.id : 0}:${index}`;
    if (!await protectIf(setting('protection') === 'nested', () => succeeds(step, label)) && setting('failure') === 'retry') {
      note({ retried: label });
      if (progress === 'removed') queue.unshift(job);
      job.done = index;
      return sleep(100);
    }
    mayCrash('step');
    if (progress === 'after') job.done = index + 1;
  }
  if (progress !== 'removed') queue.shift();
}

async function drain(worker) {
  if (isBusy[worker]) return;
  isBusy[worker] = true;
  while (state.queues[worker].length > 0) await doJob(worker);
  isBusy[worker] = false;
}

async function repeat(first, second) {
  for (;;) await first().then(second);
}

const drivers = {
  interval: (worker) => setInterval(() => drain(worker), 300),
  loop: (worker) => repeat(() => sleep(40), () => doJob(worker)),
  eager: (worker) => repeat(() => doJob(worker), () => sleep(40)),
  poll: (worker) => repeat(ping, () => drain(worker)),
  probe: (worker) => repeat(() => sleep(300), async () => await succeeds('read') && drain(worker)),
  woken: drain,
};

node.migrate({ version: 1, save: () => state, load: (saved) => { state = saved; } });

node.onStart(() => {
  if (VERSION.endsWith('B') && setting('replay') === 'fails') sleep(1);
  if (setting('traffic') === 'heartbeat') setInterval(ping, 50);
  for (let worker = 0; worker < Number(setting('workers')); worker++) drivers[setting('driver')](worker);
});

node.on('echo', ({ body }) => {
  if (body.echo === 'report') {
    note({ written: written() });
  } else {
    mayCrash('request');
    const worker = ++state.accepted % Number(setting('workers'));
    state.queues[worker].push({ id: state.accepted, done: 0 });
    if (setting('driver') === 'woken') drain(worker);
  }
  return { type: 'echo_ok', echo: body.echo };
});
node.on('apply', async () => {
  if (setting('delay')) await sleep(Number(setting('delay')));
  return { type: 'apply_ok' };
});
node.on('ping', () => ({ type: 'ping_ok' }));
node.on('note', () => {});
