// Challenge 5a: keeps the logs in memory. A poll returns one message of each key.

const { on } = require("./node.js");

const LIMIT = 1;
const logs = {};
const committed = {};

on("send", ({ key, msg }) => {
  logs[key] ??= [];
  const offset = logs[key].length;
  logs[key].push([offset, msg]);
  return { offset };
});

on("poll", ({ offsets }) => {
  const msgs = {};
  for (const [key, from] of Object.entries(offsets)) {
    const records = (logs[key] ?? []).slice(from, from + LIMIT);
    if (records.length > 0) msgs[key] = records;
  }
  return { msgs };
});

on("commit_offsets", ({ offsets }) => {
  for (const [key, offset] of Object.entries(offsets)) committed[key] = Math.max(committed[key] ?? 0, offset);
});

on("list_committed_offsets", ({ keys }) => {
  const offsets = {};
  for (const key of keys) if (key in committed) offsets[key] = committed[key];
  return { offsets };
});
