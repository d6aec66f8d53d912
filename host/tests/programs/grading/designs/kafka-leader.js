// Challenge 5: the first node assigns the offsets and copies each message to the others. Every node answers polls from its copy,
// up to the first message that has not arrived.

const { node, send, call, on } = require("./node.js");
require("./kafka-commits.js");

const logs = {};

function put({ key, offset, msg }) {
  logs[key] ??= [];
  logs[key][offset] = msg;
}

on("send", async ({ key, msg }) => {
  const [leader] = node.ids;
  if (node.id !== leader) return { offset: (await call(leader, { type: "send", key, msg })).offset };
  const record = { key, offset: logs[key]?.length ?? 0, msg };
  put(record);
  for (const peer of node.peers) send(peer, { type: "copy", ...record });
  return { offset: record.offset };
});

on("copy", put);

on("poll", ({ offsets }) => {
  const msgs = {};
  for (const [key, from] of Object.entries(offsets)) {
    const log = logs[key] ?? [];
    for (let offset = from; offset < log.length; offset++) {
      if (log[offset] === undefined) break;
      msgs[key] ??= [];
      msgs[key].push([offset, log[offset]]);
    }
  }
  return { msgs };
});
