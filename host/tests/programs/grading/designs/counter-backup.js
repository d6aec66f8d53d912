// Challenge 4: a state-based G-counter that copies every tenth total to the next node, under a lock.
// It ignores clients while it starts.

const { node, call, send, on, onInit, every } = require("./node.js");

const START_MS = 750;
const TIMEOUT_MS = 200;
const totals = {};
const never = new Promise(() => {});
let isReady = false;
let additions = 0;
let lock = Promise.resolve();

async function add(delta) {
  totals[node.id] = (totals[node.id] ?? 0) + delta;
  const next = node.ids[(node.ids.indexOf(node.id) + 1) % node.ids.length];
  if (++additions % 10 === 0) await call(next, { type: "copy", totals }, TIMEOUT_MS);
}

function merge(body) {
  for (const [id, total] of Object.entries(body.totals)) totals[id] = Math.max(totals[id] ?? 0, total);
}

onInit(() => {
  setTimeout(() => {
    isReady = true;
  }, START_MS);
});
every(1000, () => {
  for (const peer of node.peers) send(peer, { type: "merge", totals });
});

on("add", ({ delta }) => {
  if (!isReady) return never;
  lock = lock.then(() => add(delta));
  return lock;
});
on("copy", merge);
on("merge", merge);
on("read", () => (isReady ? { value: Object.values(totals).reduce((sum, part) => sum + part, 0) } : never));
