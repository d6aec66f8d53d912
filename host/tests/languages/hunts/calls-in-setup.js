// A correct broadcast on lin-kv. Its setup calls the service and each peer, with short timeouts and no retry.
import { ErrorCode, linKv, node } from 'glomers';

const QUICK = { timeoutMs: 100 };

node.on('hello', () => ({ type: 'hello_ok' }));

node.on('topology', async () => {
  await linKv.write(`members/${node.id}`, true, QUICK);
  for (const peer of node.nodes.filter((other) => other !== node.id)) await node.call(peer, { type: 'hello' }, QUICK);
  return { type: 'topology_ok' };
});

async function messages() {
  try {
    return await linKv.read('messages');
  } catch (error) {
    if (error.code === ErrorCode.KEY_DOES_NOT_EXIST) return [];
    throw error;
  }
}

node.on('read', async () => ({ type: 'read_ok', messages: await messages() }));

node.on('broadcast', async ({ body: { message } }) => {
  const known = await messages();
  await linKv.cas('messages', known, [...known, message], { create: true });
  return { type: 'broadcast_ok' };
});
