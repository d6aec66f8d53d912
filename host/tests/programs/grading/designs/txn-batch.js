// Challenge 6: runs a transaction on the local registers, and regularly sends each peer the final writes that it has not
// acknowledged. Of two writes, the one with the higher Lamport timestamp wins.

const { node, call, on, onInit, every } = require("./node.js");

const PERIOD_MS = 200;
const registers = new Map();
const queues = new Map();
let clock = 0;

function apply({ key, value, time }) {
  clock = Math.max(clock, Math.floor(time));
  if (time >= (registers.get(key)?.time ?? 0)) registers.set(key, { value, time });
}

async function flush([peer, queue]) {
  const writes = [...queue];
  if (writes.length === 0) return;
  if (await call(peer, { type: "replicate", writes })) queue.splice(0, writes.length);
}

onInit(() => {
  for (const peer of node.peers) queues.set(peer, []);
});
every(PERIOD_MS, () => Promise.all([...queues].map(flush)));

on("txn", async (body) => {
  const time = ++clock + node.ids.indexOf(node.id) / node.ids.length;
  const written = new Map();
  const txn = [];
  for (const [f, key, value] of body.txn) {
    if (f === "w") written.set(key, value);
    txn.push([f, key, written.get(key) ?? registers.get(key)?.value ?? null]);
  }
  const writes = [...written].map(([key, value]) => ({ key, value, time }));
  writes.forEach(apply);
  for (const queue of queues.values()) queue.push(...writes);
  return { txn };
});

on("replicate", (body) => body.writes.forEach(apply));
