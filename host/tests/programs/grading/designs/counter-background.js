// Challenge 4: acknowledges an addition at once, and stores it in a compare-and-set loop of its own. The loops compete without a pause.

const { node, on, store } = require("./node.js");

const kv = store("seq-kv");
let barriers = 0;

async function add(delta) {
  for (;;) {
    const sum = await kv.read("sum", 0);
    if (await kv.cas("sum", sum, sum + delta)) return;
  }
}

on("add", (body) => void add(body.delta));

on("read", async () => {
  await kv.write(`barrier-${node.id}`, ++barriers);
  return { value: await kv.read("sum", 0) };
});
