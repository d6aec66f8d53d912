// Challenge 5: takes an offset from a counter in lin-kv, and writes the message under a key of its own. A poll stops at the first
// message that has not been written yet.

const { on, store } = require("./node.js");
require("./kafka-commits.js");

const kv = store("lin-kv");

async function takeOffset(key) {
  for (;;) {
    const next = await kv.read(key, 0);
    if (await kv.cas(key, next, next + 1)) return next;
  }
}

async function read([key, from]) {
  const end = await kv.read(key, 0);
  const records = [];
  for (let offset = from; offset < end; offset++) {
    const msg = await kv.read(`${key}/${offset}`);
    if (msg === undefined) break;
    records.push([offset, msg]);
  }
  return [key, records];
}

on("send", async ({ key, msg }) => {
  const offset = await takeOffset(key);
  await kv.write(`${key}/${offset}`, msg);
  return { offset };
});

on("poll", async ({ offsets }) => {
  const logs = await Promise.all(Object.entries(offsets).map(read));
  return { msgs: Object.fromEntries(logs.filter(([, records]) => records.length > 0)) };
});
