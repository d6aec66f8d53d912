// Challenge 5: keeps each log as one list in lin-kv, and appends with compare-and-set.

const { on, store } = require("./node.js");
require("./kafka-commits.js");

const kv = store("lin-kv");

on("send", async ({ key, msg }) => {
  for (;;) {
    const log = await kv.read(key, []);
    if (await kv.cas(key, log, [...log, msg])) return { offset: log.length };
  }
});

on("poll", async ({ offsets }) => {
  const msgs = {};
  for (const [key, from] of Object.entries(offsets)) {
    const log = await kv.read(key, []);
    if (log.length > from) msgs[key] = log.map((msg, offset) => [offset, msg]).slice(from);
  }
  return { msgs };
});
