// Challenge 2: a node reserves a block of numbers in lin-kv, and hands them out one by one.

const { on, store } = require("./node.js");

const BLOCK = 100000;
const kv = store("lin-kv");
let next = 0;
let end = 0;

async function reserve() {
  for (;;) {
    const from = await kv.read("next", 0);
    if (await kv.cas("next", from, from + BLOCK)) return from;
  }
}

on("generate", async () => {
  if (next === end) {
    next = await reserve();
    end = next + BLOCK;
  }
  return { id: next++ };
});
