// Challenges 3a to 3c: forwards each new value to the neighbours, and retries with a back-off that doubles.

const { node, call, on } = require("./node.js");

const values = new Set();
let neighbours = [];

async function deliver(neighbour, message) {
  let timeoutMs = 100;
  while (!(await call(neighbour, { type: "broadcast", message }, timeoutMs))) timeoutMs *= 2;
}

on("topology", (body) => {
  neighbours = body.topology[node.id] ?? [];
});

on("broadcast", ({ message }, src) => {
  if (values.has(message)) return;
  values.add(message);
  for (const neighbour of neighbours) if (neighbour !== src) deliver(neighbour, message);
});

on("read", () => ({ messages: [...values] }));
