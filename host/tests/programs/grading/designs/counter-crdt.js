// Challenge 4: a state-based G-counter. Each node regularly sends its peers the highest total that it knows of each node.

const { node, send, on, every } = require("./node.js");

const PERIOD_MS = 1000;
const totals = {};

function gossip() {
  for (const peer of node.peers) send(peer, { type: "merge", totals });
}

every(PERIOD_MS, gossip);

on("add", (body) => {
  totals[node.id] = (totals[node.id] ?? 0) + body.delta;
});
on("merge", (body) => {
  for (const [id, total] of Object.entries(body.totals)) totals[id] = Math.max(totals[id] ?? 0, total);
});
on("read", () => ({ value: Object.values(totals).reduce((sum, part) => sum + part, 0) }));
