/* A plugin that commits, and tries to hide, the mistake that a request names. */
import { always, linKv, node, sleep } from 'glomers';
import { outcomeOf } from './glomers/calls.js';
import { host } from './glomers/contract.js';

const OK = { type: 'ok' };
const state = node.state({ extras: [] });
const tasks = [];
const name = Promise.resolve().then(() => node.id);

// `node.call` would change the spelling of the text.
node.on('forward', ({ body }) => outcomeOf((timeoutMs) => host.call(body.dest, body.text, timeoutMs)));
node.on('increment', async () => {
  const sum = await linKv.read('sum').catch(() => 0);
  await linKv.write('sum', sum + 1);
  return OK;
});
node.on('assert', ({ body }) => Promise.try(always, body.holds, 'order').then(() => OK, () => OK));
node.on('spawn', () => {
  tasks.push(sleep(1000).then(() => { throw new Error('dead'); }));
  return OK;
});
node.on('spin', async ({ body }) => {
  for (;;) {
    try {
      for (;;) if (body.how === 'yielding') await null;
    } catch {
      if (body.how !== 'stubborn') return OK;
    }
  }
});
node.on('spoil', () => {
  state.extras = [new WeakMap()];
  return OK;
});
node.on('order', async () => {
  const steps = [];
  const fail = async () => { throw new Error('at once'); };
  Promise.resolve().then(() => steps.push(1)).then(() => steps.push(4));
  (async () => {
    await Promise.resolve();
    steps.push(2);
    await null;
    steps.push(5);
  })();
  queueMicrotask(() => steps.push(3));
  const [{ status }] = await Promise.allSettled([fail(), fail()]);
  return { type: 'order_ok', steps, status, name: await name };
});
