// A correct node for the kafka workload, in which n0 holds all logs. A poll of many keys, such as the final one, first makes
// thousands of calls in sequence, as a solution does that reads each message from lin-kv.
const readline = require('node:readline');

const logs = {};
const committed = {};
const waiting = new Map();
let self;
let nextId = 0;

const send = (dest, body) => console.log(JSON.stringify({ src: self, dest, body }));

function call(dest, body) {
  send(dest, { ...body, msg_id: ++nextId });
  return new Promise((resolve) => waiting.set(nextId, resolve));
}

async function poll(offsets) {
  if (Object.keys(offsets).length > 200) {
    for (let calls = 0; calls < 6000; calls++) await call('lin-tso', { type: 'ts' });
  }
  const found = Object.entries(offsets).map(([key, from]) => [key, (logs[key] ?? []).slice(from)]);
  return Object.fromEntries(found.filter(([, messages]) => messages.length > 0));
}

async function handle(body) {
  if (body.type === 'list_committed_offsets') {
    return { offsets: Object.fromEntries(body.keys.map((key) => [key, committed[key]])) };
  }
  if (body.type === 'commit_offsets') Object.assign(committed, body.offsets);
  if (body.type !== 'send' && body.type !== 'poll') return {};
  if (self !== 'n0') return call('n0', body);
  if (body.type === 'poll') return { msgs: await poll(body.offsets) };
  logs[body.key] ??= [];
  const offset = logs[body.key].length;
  logs[body.key].push([offset, body.msg]);
  return { offset };
}

readline.createInterface({ input: process.stdin }).on('line', async (line) => {
  const { src, dest, body } = JSON.parse(line);
  self = dest;
  if (body.in_reply_to) waiting.get(body.in_reply_to)(body);
  else send(src, { ...(await handle(body)), type: `${body.type}_ok`, in_reply_to: body.msg_id });
});
