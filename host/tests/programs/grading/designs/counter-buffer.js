// Challenge 4: buffers the additions, and regularly moves the buffer to one key in seq-kv. A read returns the last known sum.

const { node, on, every, store } = require("./node.js");

const PERIOD_MS = 500;
const kv = store("seq-kv");
let buffer = 0;
let known = 0;
let barriers = 0;

every(PERIOD_MS, async () => {
  await kv.write(`barrier-${node.id}`, ++barriers);
  const sum = await kv.read("sum", 0);
  const delta = buffer;
  if (await kv.cas("sum", sum, sum + delta)) {
    buffer -= delta;
    known = sum + delta;
  }
});

on("add", (body) => {
  buffer += body.delta;
});
on("read", () => ({ value: known }));
