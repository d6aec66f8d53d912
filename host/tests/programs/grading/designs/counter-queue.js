// Challenge 4: acknowledges an addition at once. A slow worker stores the additions one by one, and pauses after a conflict.

const { node, sleep, on, every, store } = require("./node.js");

const kv = store("seq-kv");
const queue = [];
let barriers = 0;

every(100, async () => {
  while (queue.length > 0) {
    const sum = await kv.read("sum", 0);
    if (await kv.cas("sum", sum, sum + queue[0])) queue.shift();
    else await sleep(50);
  }
});

on("add", (body) => {
  queue.push(body.delta);
});

on("read", async () => {
  await kv.write(`barrier-${node.id}`, ++barriers);
  return { value: await kv.read("sum", 0) };
});
