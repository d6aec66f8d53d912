// Challenge 3b: passes each value to all peers, one after the other, before it replies.

const { node, call, on } = require("./node.js");

const values = new Set();

on("topology", () => {});
on("broadcast", async ({ message }) => {
  values.add(message);
  for (const peer of node.peers) {
    if (!(await call(peer, { type: "rumour", message }))) return { type: "error", code: 0, text: "no answer in time" };
  }
});
on("rumour", (body) => {
  values.add(body.message);
});
on("read", () => ({ messages: [...values] }));
