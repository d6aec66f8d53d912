import { linKv, node } from 'glomers';

const edition = 'EDITION';
const Role = Object.freeze({ FOLLOWER: { name: 'follower' }, LEADER: { name: 'leader' } });
const NONE = Symbol('none');

function follow() { return 'follow'; }
function lead() { return 'lead'; }

class Clock {
  ticks = 0;
  store = linKv;
  tick = () => this.#next();
  #next() { return ++this.ticks; }
}

class Peer {
  seen = 0;
  cache = new WeakMap();
}

let state = node.state(
  { values: [], compare: (one, other) => other - one, role: Role.FOLLOWER, act: follow, vote: null, peers: new Map(), timer: null, opaque: null },
  { exclude: ['Peer.cache', ...(edition === 'corrected' ? ['timer', 'compare'] : [])] },
);

node.on('init', () => {
  state.clock = new Clock();
  state.queue = { items: [], get size() { return this.items.length; } };
});
node.onStart(() => {});

const on = (type, change) => node.on(type, (request) => ({ type: `${type}_ok`, echo: request.body.echo, text: change(request) }));
on('echo', () => {});
on('step', (request) => {
  state.values.push(state.clock.tick());
  state.queue.items.push(1);
  if (!state.peers.has(1)) state.peers.set(1, new Peer());
  const { values, compare, role, act, vote, peers, clock, queue, last } = state;
  request.body.isSeen = true;
  Object.assign(state, { role: Role.LEADER, act: lead, vote: NONE, last: request });
  const identities = [role === Role.LEADER, vote === NONE, clock.store === linKv, peers.get(1).cache.has(node)];
  return JSON.stringify([values.sort(compare), clock.ticks, act(), ++peers.get(1).seen, queue.size, last?.body.isSeen, Role, identities]);
});
on('timer', () => {
  state.timer = setTimeout(() => {}, 1);
  clearTimeout(state.timer);
});
on('closure', () => { state.compare = (one, other) => one - other; });
on('opaque', () => { state.opaque = new WeakMap(); });
on('replace', () => { state = { ...state, values: [7] }; });
