// Broadcast nodes. The first argument selects how they gossip.
const mode = process.argv[2];
const seen = new Set();
let me, peers = [], sequence = 0, ticks = 0;

const send = (dest, body) => console.log(JSON.stringify({ src: me, dest, body }));
const sendAll = body => { for (const peer of peers) send(peer, { ...body, msg_id: ++sequence }); };
const batch = values => ({ type: 'batch', inner: { entries: values.map(value => ({ value })) } });

const modes = {
  // Sends each value once, among heartbeats whose counters look like values.
  once: { add: value => sendAll(batch([value])), tick: () => sendAll({ type: 'heartbeat', ticks }) },
  // Sends only the heartbeats.
  silent: { tick: () => sendAll({ type: 'heartbeat', ticks }) },
  // Correct, with a noisy log.
  retries: {
    tick: () => {
      sendAll(batch([...seen]));
      console.error('error: no acknowledgement yet');
      console.error(`Error: RPC timed out\n${new Error().stack}`);
    },
  },
  // Nobody awaits the gossip, which throws.
  rejects: { add: async value => peers.each(peer => send(peer, batch([value]))) },
};
// These send a type that they have no handler for.
const spread = value => sendAll({ type: 'rumour', value });
modes.ignores = { add: spread };
modes.complains = { add: spread, rumour: () => console.error('no handler for rumour') };
modes.refuses = { add: spread, rumour: (src, body) => send(src, { type: 'error', code: 10, in_reply_to: body.msg_id }) };
// Retries too, but forgets 11 shortly before the load ends.
modes.forgets = { tick: () => { if (ticks >= 18) seen.delete(11); modes.retries.tick(); } };

process.on('unhandledRejection', error => console.error('unhandled rejection:', error));
const timer = setInterval(() => {
  if (++ticks > 30) clearInterval(timer);
  modes[mode].tick?.();
}, 100);
require('node:readline').createInterface({ input: process.stdin }).on('line', line => {
  const { src, dest, body } = JSON.parse(line);
  me = dest;
  if (body.type === 'init') peers = body.node_ids.filter(node => node !== me);
  if (body.type === 'batch') for (const { value } of body.inner.entries) seen.add(value);
  if (body.type === 'rumour') modes[mode].rumour?.(src, body);
  if (body.type === 'broadcast') {
    seen.add(body.message);
    modes[mode].add?.(body.message);
  }
  const messages = body.type === 'read' ? [...seen] : undefined;
  if (src.startsWith('c')) send(src, { type: `${body.type}_ok`, in_reply_to: body.msg_id, messages });
}).on('close', () => process.exit(0));
