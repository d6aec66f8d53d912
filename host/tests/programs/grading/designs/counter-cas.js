// Challenge 4: one key in seq-kv, and a compare-and-set loop. A read first writes a unique value, which brings the node up to date.

const { node, on, store } = require("./node.js");

const kv = store("seq-kv");
let barriers = 0;

async function add(delta) {
  for (;;) {
    const sum = await kv.read("sum", 0);
    if (await kv.cas("sum", sum, sum + delta)) return;
  }
}

on("add", (body) => add(body.delta));

on("read", async () => {
  await kv.write(`barrier-${node.id}`, ++barriers);
  return { value: await kv.read("sum", 0) };
});
