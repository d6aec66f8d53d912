import { disk, linKv, node, sleep } from 'glomers';

const state = node.state({ added: 0 });
let lock = Promise.resolve();

node.onStart(() => setInterval(() => node.send('n2', { type: 'tick' }), 3000));
node.on('relay', async () => {
  const began = Date.now();
  const code = await node.call('n2', { type: 'ask' }).then(() => -1, (error) => error.code);
  return { type: 'relay_ok', code, ms: Date.now() - began };
});
node.on('add', (request) => {
  lock = lock.then(async () => {
    const sum = await linKv.read('sum');
    await linKv.cas('sum', sum, sum + 1, { create: true });
    state.added++;
    request.reply({ type: 'add_ok' });
  }).catch((error) => request.fail(error));
});
node.on('nap', async ({ body }) => {
  await node.uninterrupted(() => sleep(body.ms));
  return { type: 'nap_ok' };
});
node.on('store', async ({ body }) => {
  disk.write(body.key, 'é');
  await disk.sync();
  return { type: 'store_ok', keys: disk.scan().map(([key]) => key) };
});
