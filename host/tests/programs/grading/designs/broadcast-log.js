// Challenges 3a to 3c: a node logs the values of its clients, and sends each peer the part after the peer's cursor.

const { node, call, on, every } = require("./node.js");

const PERIOD_MS = 500;
const values = new Set();
const log = [];
const cursors = {};

async function push(peer) {
  const end = log.length;
  const entries = log.slice(cursors[peer] ?? 0, end);
  if (entries.length === 0) return;
  if (await call(peer, { type: "push", entries }, PERIOD_MS)) cursors[peer] = end;
}

every(PERIOD_MS, () => Promise.all(node.peers.map(push)));

on("topology", () => {});
on("broadcast", (body) => {
  values.add(body.message);
  log.push(body.message);
});
on("push", (body) => {
  for (const value of body.entries) values.add(value);
});
on("read", () => ({ messages: [...values] }));
