// Challenge 4: sends each addition to the peers until they acknowledge it. Its ID lets a peer ignore a copy.

const { node, call, on } = require("./node.js");

const applied = new Set();
let value = 0;
let sequence = 0;

async function deliver(peer, body) {
  let timeoutMs = 200;
  while (!(await call(peer, body, timeoutMs))) timeoutMs *= 2;
}

on("add", ({ delta }) => {
  value += delta;
  const id = `${node.id}-${++sequence}`;
  for (const peer of node.peers) deliver(peer, { type: "apply", id, delta });
});

on("apply", ({ id, delta }) => {
  if (applied.has(id)) return;
  applied.add(id);
  value += delta;
});

on("read", () => ({ value }));
