// Challenges 3a to 3c: sends the whole set to the neighbours on a slow timer. Nothing is acknowledged.

const { node, send, on, every } = require("./node.js");

const PERIOD_MS = 2000;
const values = new Set();
let neighbours = [];

function gossip() {
  for (const neighbour of neighbours) send(neighbour, { type: "gossip", values: [...values] });
}

every(PERIOD_MS, gossip);

on("topology", (body) => {
  neighbours = body.topology[node.id] ?? [];
});
on("broadcast", (body) => {
  values.add(body.message);
});
on("gossip", (body) => {
  for (const value of body.values) values.add(value);
});
on("read", () => ({ messages: [...values] }));
