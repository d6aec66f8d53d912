// The Maelstrom client that the designs in this directory share. Every design is correct, and `benches/mistakes` edits them.

const readline = require("node:readline");

const node = { id: null, ids: [], peers: [] };
const handlers = {};
const callbacks = new Map();
const starters = [];
let lastId = 0;

const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

function send(dest, body) {
  console.log(JSON.stringify({ src: node.id, dest, body }));
}

// Resolves to the reply, or to null after the timeout.
function call(dest, body, timeoutMs = 1000) {
  return new Promise((resolve) => {
    const id = ++lastId;
    const finish = (reply) => {
      clearTimeout(timer);
      callbacks.delete(id);
      resolve(reply);
    };
    const timer = setTimeout(() => finish(null), timeoutMs);
    callbacks.set(id, finish);
    send(dest, { ...body, msg_id: id });
  });
}

// A handler returns the fields of its reply, if there are any.
function on(type, handler) {
  handlers[type] = handler;
}

// Runs `action` before the reply to `init`.
function onInit(action) {
  starters.push(action);
}

// Repeats `action` after `init`, with a pause before each round.
function every(ms, action) {
  const repeat = async () => {
    for (;;) {
      await sleep(ms);
      await action();
    }
  };
  onInit(() => void repeat());
}

// A client for a key-value service. Partitions do not affect the services, so a call always gets its reply.
function store(service) {
  const ask = (body) => call(service, body, 60000);
  return {
    read: async (key, initial) => (await ask({ type: "read", key })).value ?? initial,
    write: (key, value) => ask({ type: "write", key, value }),
    cas: async (key, from, to) => (await ask({ type: "cas", key, from, to, create_if_not_exists: true })).type === "cas_ok",
  };
}

on("init", async (body) => {
  node.id = body.node_id;
  node.ids = body.node_ids;
  node.peers = node.ids.filter((id) => id !== node.id);
  for (const start of starters) await start();
});

async function receive(line) {
  const { src, body } = JSON.parse(line);
  if (body.in_reply_to !== undefined) return callbacks.get(body.in_reply_to)?.(body);
  const fields = await handlers[body.type](body, src);
  if (body.msg_id !== undefined) send(src, { type: `${body.type}_ok`, ...fields, in_reply_to: body.msg_id });
}

readline.createInterface({ input: process.stdin }).on("line", receive);

module.exports = { node, sleep, send, call, on, onInit, every, store };
