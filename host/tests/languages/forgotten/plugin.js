import { node } from 'glomers';

let lostCount = 0, lostLast;
const lostSeen = new Set();
export const lostServer = new (class { counts = new Map(); })();

const memo = {}; // glomers:cache
let lock = Promise.resolve();
let timer = null;
const timers = new Map();
let values = new Set();
let index = [];
let incarnation;

node.migrate({ version: 1, save: () => [...values].reverse(), load(saved) { values = new Set(saved); } });
node.on('init', () => { incarnation = Math.random(); });
node.onStart(() => { index = [...values]; });
node.on('generate', () => {
  const id = node.id + values.size;
  lostLast = id + lostCount++ + lostLast?.length + incarnation;
  lostSeen.add(id);
  lostServer.counts.set(id, 1);
  memo[id] = 1;
  lock = lock.then(() => {});
  timer = setTimeout(() => {}, 10);
  clearTimeout(timers.set(id, timer).get(id));
  values.add(id);
  index.push(id);
  return { type: 'generate_ok', id };
});
