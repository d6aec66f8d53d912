// Adds traffic for which no handler waits: heartbeats that have an ID and get no reply, and polls that get one.

const { node, call, on, every } = require("./node.js");

on("heartbeat", () => new Promise(() => {}));
on("status", () => {});

every(70, () => node.peers.forEach((peer) => void call(peer, { type: "heartbeat" })));
every(110, () => Promise.all(node.peers.map((peer) => call(peer, { type: "status" }))));
