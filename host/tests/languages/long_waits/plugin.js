// The setting `design` selects the background work. Each job is a step `first` and a step `second` with the job's number.
import { node, sleep } from 'glomers';

const IS_FAULTY = false;

let state = { done: 0 };
node.migrate({ version: 1, save: () => state, load: (saved) => { state = saved; } });

const call = (dest, type, job) => node.call(dest, { type, job }, { timeoutMs: 3000 }).catch(() => {});
const waiters = [];

async function job(number, between = () => {}) {
  await call('n2', 'first', number);
  await between();
  await call('n2', 'second', number);
}

async function repeat(work, delay) {
  if (delay) await sleep(delay);
  for (;;) await work();
}

const protectedJob = (between) => node.uninterrupted(() => job(state.done++, between));

const designs = {
  follower: () => repeat(() => call('n2', 'follow', state.done).then(() => state.done++)),
  backlog: () => repeat(() => job(state.done).then(() => state.done++)),
  unprotected: () => repeat(() => job(state.done, () => call('dead', 'tell')).then(() => state.done++)),
  long: () => [1, 3000, 6000].map((delay) => repeat(() => protectedJob(() => sleep(9000)), delay)),
  crashing: () => repeat(() => protectedJob(() => IS_FAULTY && null.field), 1),
  // This mistake takes the job from the state before it is protected.
  hasty: () => repeat(async () => {
    const number = state.done < 20 ? state.done++ : undefined;
    await (number === undefined ? sleep(100) : node.uninterrupted(() => job(number)));
  }, 1),
  committer: () => repeat(async () => {
    await protectedJob();
    waiters.shift()?.();
  }, 1),
};

node.onStart(() => {
  if (node.settings.get('heartbeat') === 'true') setInterval(() => call('n2', 'ping'), 100);
  designs[node.settings.get('design')]?.();
});

node.on('crash', () => (IS_FAULTY ? null.field : { type: 'ok' }));
node.on('commit', () => new Promise((resolve) => waiters.push(() => resolve({ type: 'ok' }))));
node.on('later', () => {
  sleep(30).then(() => node.uninterrupted(() => job(1000)));
  return { type: 'ok' };
});
