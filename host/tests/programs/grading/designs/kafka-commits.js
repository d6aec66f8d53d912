// The committed offsets of the designs that use lin-kv.

const { on, store } = require("./node.js");

const kv = store("lin-kv");

async function commit([key, offset]) {
  for (;;) {
    const old = await kv.read(`committed/${key}`, -1);
    if (old >= offset || (await kv.cas(`committed/${key}`, old, offset))) return;
  }
}

on("commit_offsets", async ({ offsets }) => {
  await Promise.all(Object.entries(offsets).map(commit));
});

on("list_committed_offsets", async ({ keys }) => {
  const entries = await Promise.all(keys.map(async (key) => [key, await kv.read(`committed/${key}`)]));
  return { offsets: Object.fromEntries(entries) };
});
