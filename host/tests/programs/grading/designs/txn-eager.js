// Challenge 6: runs a transaction on the local registers, and sends its writes to the peers at once, in one message. A slow timer
// sends all registers, which repairs the losses of a partition.

const { node, send, on, every } = require("./node.js");

const registers = new Map();
let clock = 0;

function replicate(writes) {
  for (const peer of node.peers) send(peer, { type: "replicate", writes });
}

every(5000, () => replicate([...registers.values()]));

on("txn", async ({ txn }) => {
  const time = ++clock + node.ids.indexOf(node.id) / node.ids.length;
  const writes = [];
  for (const step of txn) {
    const [f, key, value] = step;
    if (f === "r") {
      step[2] = registers.get(key)?.value ?? null;
    } else {
      registers.set(key, { key, value, time });
      writes.push({ key, value, time });
    }
  }
  if (writes.length > 0) replicate(writes);
  return { txn };
});

on("replicate", ({ writes }) => {
  for (const write of writes) {
    clock = Math.max(clock, Math.floor(write.time));
    if (write.time >= (registers.get(write.key)?.time ?? 0)) registers.set(write.key, write);
  }
});
