import { node } from 'glomers';

const edition = 'EDITION';
const count = ['renamed', 'converted'].includes(edition) ? 'total' : 'count';

class Entry {
  tags = new Set(['a']);
}

const DEFAULTS = { retries: 1 };
const state = {
  [count]: 0, values: new Set(), offsets: new Map(), big: 0n, when: new Date(0), peers: [], options: DEFAULTS, mixed: [],
  raft: { term: 0, log: [], get size() { return this.log.length; }, ...(edition === 'added' && { votes: new Set(['n1']) }) },
  queue: edition === 'added' ? new Set() : [],
  ...(edition === 'added' && { limit: 0 }),
};
const { values, raft: { log } } = state;

if (edition === 'explicit') {
  const load = (saved) => {
    for (const value of saved.values) values.add(value);
    log.push(...saved.raft.log);
    Object.assign(state, saved, { values, raft: state.raft, offsets: new Map(saved.offsets), big: BigInt(saved.big), when: new Date(saved.when) });
  };
  node.migrate({ version: 1, save: () => ({ ...state, big: String(state.big) }), load });
} else {
  const convert = ({ count: total, ...rest }) => ({ total, ...rest });
  node.state(state, { classes: [Entry], ...(edition === 'converted' && { version: 2, convert }) });
}

node.on('init', () => {
  state.peers = node.peers;
  if (edition === 'added') state.limit = node.nodes.length;
});
node.onStart(() => {});

const on = (type, change) => node.on(type, (request) => ({ type: 'ok', text: change(request) && describe([state, node.peers, DEFAULTS]) }));
on('show', () => true);
on('fill', () => {
  const next = ++state[count];
  values.add(next);
  log.push(next);
  state.offsets.set(next, [next]);
  state.queue = edition === 'added' ? state.queue.add(next) : [...state.queue, next];
  Object.assign(state, { big: 2n ** 70n + state.big, when: new Date(next), peers: ['n9'] });
});
on('mix', (request) => {
  let seed = 1;
  const pick = (list) => {
    seed = (seed * 48271) % 2147483647;
    return list[seed % list.length];
  };
  const leaves = [1, 1.5, '1', 'é\ud800', null, undefined, true, Number.NaN, -Infinity, 7n, new Date(5), new Entry(), Uint8Array.of(1, 255), request];
  const keyed = (list) => list.map((value, index) => [['b', '2', '__proto__', '1'][index], value]);
  const containers = [
    (list) => list, (list) => new Set(list), (list) => new Map(list.map((value) => [pick(leaves), value])),
    (list) => Object.fromEntries(keyed(list)), (list) => Object.setPrototypeOf(Object.fromEntries(keyed(list)), null),
  ];
  const draw = (depth) => (depth === 0 ? pick(leaves) : pick(containers)(Array.from({ length: pick([0, 1, 2, 4]) }, () => draw(pick([0, depth - 1])))));
  Object.assign(state, { mixed: Array.from({ length: 300 }, () => draw(4)), options: { retries: 2 }, undeclared: new Set([1]) });
  Reflect.deleteProperty(state.raft, 'term');
});
on('spoil', () => { state.mixed.push([1, new WeakMap()]); });
on('loop', () => { state.mixed.push(state.mixed); });

function describe(value) {
  if (typeof value !== 'object' || value === null) return `${typeof value} ${String(value).toWellFormed()}`;
  if (value instanceof Date) return value.toJSON();
  const members = Symbol.iterator in value ? Array.from(value, describe) : Object.entries(value).map(describe).sort();
  return `${value.constructor?.name}(${members})`;
}
