// Challenge 4: each node writes its own total to a key of seq-kv, and a read adds up all the keys.

const { node, on, store } = require("./node.js");

const kv = store("seq-kv");
let total = 0;
let barriers = 0;

on("add", async (body) => {
  total += body.delta;
  await kv.write(node.id, total);
});

on("read", async () => {
  await kv.write(`barrier-${node.id}`, ++barriers);
  const totals = await Promise.all(node.ids.map((id) => kv.read(id, 0)));
  return { value: totals.reduce((sum, part) => sum + part) };
});
