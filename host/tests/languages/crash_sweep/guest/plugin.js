// The guest of the crash sweep, which points.rs describes.
import { disk, linKv, node, sleep } from 'glomers';

const EDITION = 'good';
const OK = { type: 'ok' };

let state = { notes: [], done: [], queue: [], debited: 0, credited: 0 };
let lock = Promise.resolve();
const waiting = new Map();

function failIfBad() {
  if (EDITION === 'bad') throw new TypeError('planted bug');
}

function reach(point) {
  if (node.settings.get('point') === point) failIfBad();
}

const apply = (peer, ids) => node.call(peer, { type: 'apply', ids });
const succeeds = (promise) => promise.then(() => true, () => false);

async function succeedsWithin(ms, promise) {
  let timer;
  const expiry = new Promise((resolve) => {
    timer = setTimeout(() => resolve(false), ms);
  });
  const hasSucceeded = await Promise.race([succeeds(promise), expiry]);
  clearTimeout(timer);
  return hasSucceeded;
}

async function relay(id) {
  reach('before-call');
  while (!(await succeeds(apply('n2', [id]))));
  reach('after-call');
}

const handlers = {
  async cas(id) {
    for (;;) {
      const log = await linKv.read('log').catch(() => null);
      if (!log) continue;
      reach('after-read');
      if (await succeeds(linKv.cas('log', log, [...log, id]))) return reach('after-cas');
    }
  },
  relay(id) {
    relay(id);
  },
  async forward(id) {
    await apply('n2', [id]);
    reach('after-call');
  },
  flush(id) {
    state.queue.push(id);
  },
  async replicate(id) {
    state.queue.push(id);
    await new Promise((resolve) => waiting.set(id, resolve));
    reach('after-commit');
  },
  async sync(id) {
    disk.write('log', [...(disk.read('log') ?? []), id]);
    reach('before-sync');
    await disk.sync();
    reach('after-sync');
  },
  async sleep(id) {
    await sleep(30);
    node.send('n2', { type: 'apply', ids: [id] });
    reach('after-sleep');
  },
  async timeout(id) {
    if (!(await succeedsWithin(50, apply('n3', [id])))) reach('after-expiry');
    while (!(await succeedsWithin(200, apply('n2', [id]))));
    reach('after-call');
  },
  transfer(id) {
    lock = lock.then(async () => {
      reach('after-lock');
      state.debited++;
      while (!(await succeeds(linKv.write('last', id))));
      reach('after-write');
      state.credited++;
    });
    return lock;
  },
};

const loops = {
  async flush() {
    for (;;) {
      await sleep(200);
      reach('after-sleep');
      if (state.queue.length > 0 && (await succeeds(linKv.write('last', state.queue[0])))) {
        reach('after-write');
        state.queue.shift();
      }
    }
  },
  gossip() {
    setInterval(async () => {
      reach('after-sleep');
      if (await succeeds(apply('n2', state.done))) reach('after-call');
    }, 200);
  },
  async replicate() {
    for (;;) {
      await sleep(200);
      reach('after-sleep');
      const ids = [...state.queue];
      if (ids.length > 0 && (await succeeds(apply('n2', ids)))) {
        reach('after-call');
        for (const id of state.queue.splice(0, ids.length)) waiting.get(id)?.();
      }
    }
  },
};

node.onStart(() => {
  setInterval(() => node.send('n2', { type: 'heartbeat' }), 470);
  loops[node.settings.get('idiom')]?.();
  reach('start');
});
node.on('run', async ({ body }) => {
  reach('request');
  await handlers[node.settings.get('idiom')]?.(body.id);
  state.done.push(body.id);
  return OK;
});
node.on('note', ({ body }) => {
  state.notes.push(body.id);
  if (node.settings.get('diverges') === 'true') node.send('n2', { type: EDITION });
  return OK;
});
node.on('crash', () => {
  failIfBad();
  return OK;
});
node.on('read', () => ({ ...OK, state }));
node.migrate({ version: 1, save: () => state, load: (saved) => { state = saved; } });
