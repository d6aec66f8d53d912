// Challenges 3a to 3e: the first node is a hub. Each link regularly carries the values that it has not yet acknowledged.

const { node, call, on, onInit, every } = require("./node.js");

const PERIOD_MS = 100;
const values = new Set();
const pending = new Map();

function learn(value, src) {
  if (values.has(value)) return;
  values.add(value);
  for (const [neighbour, unsent] of pending) if (neighbour !== src) unsent.add(value);
}

async function flush(neighbour, unsent) {
  const batch = [...unsent];
  if (batch.length === 0) return;
  const reply = await call(neighbour, { type: "gossip", batch });
  if (reply) for (const value of batch) unsent.delete(value);
}

onInit(() => {
  const [hub] = node.ids;
  for (const neighbour of node.id === hub ? node.peers : [hub]) pending.set(neighbour, new Set());
});
every(PERIOD_MS, () => {
  for (const [neighbour, unsent] of pending) flush(neighbour, unsent);
});

on("topology", () => {});
on("broadcast", (body, src) => learn(body.message, src));
on("gossip", (body, src) => {
  for (const value of body.batch) learn(value, src);
});
on("read", () => ({ messages: [...values] }));
