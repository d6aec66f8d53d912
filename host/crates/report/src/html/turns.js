// What nodes did and held, event by event: the counterpart of turns.rs, and the states between the changes. A turn is one
// event of one node; a change is how a turn changed what the node shows.

const START = -1, TIMER = -2, SWAP = -3, END = -4, SYNC = -5;   // causes of turns; a message has its number
const WITHOUT_TURN = 1, OTHERS = 2, CAUSES = 5;   // codes in the column `turn-what`; 0 is the next receipt

function readTurns(run, columns, load) {
  const { events, messages, about } = run, nodes = about.nodes.length, nodeOf = run.names.map(name => about.nodes.indexOf(name));
  const read = name => column(columns[name], countOf(columns[name]), Float64Array);
  const what = read('turn-what'), gap = read('turn-gap'), first = read('turn-first'), synced = read('turn-synced'), sent = read('turn-sent'), count = sent.length;
  const turns = {
    count, time: new Float64Array(count), node: new Uint32Array(count), cause: new Int32Array(count), from: new Uint32Array(count), to: new Uint32Array(count),
    event: new Int32Array(count).fill(-1), change: new Int32Array(count).fill(-1), handled: new Int32Array(messages.count).fill(-1), changes: new Texts(columns['change-length'], columns.changes),
  };
  turns.syncedFor = new Map();   // of turns whose disk had synced: the message that they had written for
  turns.ofChange = new Uint32Array(turns.changes.starts.length - 1);
  let t = 0, now = -load, end = 0, others = 0, change = 0, e = -1, posted = 0;
  for (const code of what) {
    if (code < OTHERS) {
      do { e++; if (events.kind[e] === 0) posted++; } while (events.kind[e] !== 1 || nodeOf[messages.dest[events.message[e]]] < 0);
      if (code === WITHOUT_TURN) continue;
      const m = turns.cause[t] = events.message[e];
      turns.event[t] = e;
      turns.node[t] = nodeOf[messages.dest[m]];
      if (turns.handled[m] < 0) turns.handled[m] = t;
      now = events.time[e]; end = posted;
    } else {
      turns.node[t] = Math.floor((code - OTHERS) / CAUSES);
      turns.cause[t] = -1 - (code - OTHERS) % CAUSES;
      now += gap[others] / 1e6; end += first[others++];
      if (turns.cause[t] === SYNC) turns.syncedFor.set(t, synced[turns.syncedFor.size] - 1);
    }
    turns.time[t] = now;
    turns.from[t] = end;
    turns.to[t] = end += sent[t] >> 1;
    if (sent[t] % 2) { turns.change[t] = change; turns.ofChange[change++] = t; }
    t++;
  }
  turns.of = grouped(turns.node, nodes);
  turns.changesOf = grouped(turns.ofChange.map(t => turns.node[t]), nodes);
  readStates(turns, columns, read);
  return turns;
}

// The places of each number, in order.
function grouped(numbers, groups) {
  const counts = new Uint32Array(groups);
  for (const number of numbers) counts[number]++;
  const all = Array.from(counts, count => new Uint32Array(count));
  counts.fill(0);
  numbers.forEach((number, place) => { all[number][counts[number]++] = place; });
  return all;
}

// Whole states, by the change after which they hold. What begins with a bracket is one itself, or an array's change.
function readStates(turns, columns, read) {
  const texts = new Texts(columns['state-length'], columns.states), { block, starts } = turns.changes;
  turns.wholes = new Map();
  let change = -1;
  read('state-step').forEach((step, n) => { turns.wholes.set(change += step, () => parsed(texts.get(n))); });
  turns.replaced = [];
  for (let c = 0; c < starts.length - 1; c++) if (block[starts[c]] === 91) turns.replaced.push(c);
  turns.recent = new Map();
  turns.histories = new Map();
}

// Numbers that a double cannot hold stay as they are written.
const exactly = (_, value, context) => typeof value === 'number' && /^-?\d{16,}$/.test(context?.source ?? '') ? BigInt(context.source) : value;
const parsed = text => /\d{16}/.test(text) ? JSON.parse(text, exactly) : JSON.parse(text);

// Applies a difference, as difference.rs does; `undefined` is no value.
function applied(value, difference) {
  if (Array.isArray(difference)) {
    if (difference.length < 2) return difference[0];
    const [place, count, elements] = difference;
    return Array.isArray(value) ? value.slice(0, place).concat(elements, value.slice(place + count)) : value;
  }
  if (typeof value !== 'object' || value === null) return value;
  for (const key of Object.keys(difference)) {
    const next = applied(value[key], difference[key]);
    if (next === undefined) delete value[key]; else value[key] = next;
  }
  return value;
}

// The last of some sorted turns or changes that is not after another; its place, or -1.
const lastUntil = (sorted, number) => upper(sorted, number) - 1;

// The turn after which a moment in time is: the last one by then. Times are sums, so they may be off by less than a nanosecond.
const turnAt = (turns, time) => upper(turns.time, time + 5e-7) - 1;

// A node's last turn not after another one, or -1.
function lastTurnOf(turns, node, turn) {
  const place = lastUntil(turns.of[node], turn);
  return place < 0 ? -1 : turns.of[node][place];
}

// What a node held after a turn. Found from the last whole state on, so it takes as long at the end of a run as at its beginning.
function stateAfter(turns, node, turn) {
  const own = turns.changesOf[node], { change, ofChange, changes, wholes, recent } = turns;
  const place = turn < 0 ? -1 : upper(own, change[turn] >= 0 ? change[turn] : upper(ofChange, turn) - 1) - 1;
  if (place < 0) return undefined;
  const key = own[place];
  if (recent.has(key)) return recent.get(key);
  const later = [];
  let state;
  for (let at = place; at >= 0; at--) {
    if (wholes.has(own[at])) { state = wholes.get(own[at])(); break; }
    const difference = parsed(changes.get(own[at]));
    if (Array.isArray(difference) && difference.length < 2) { state = difference[0]; break; }
    later.push(difference);
  }
  while (later.length) state = applied(state, later.pop());
  if (recent.size > 400) recent.clear();
  recent.set(key, state);
  return state;
}

/**
 * Whether the recording has a placeholder instead of a node's state after a turn, so that the turn's effect is unknown.
 * @param {typeof run.turns} turns @param {number} node @param {number} turn @returns {boolean}
 */
function isStateOmitted(turns, node, turn) {
  const own = turns.changesOf[node], last = own[upper(own, upper(turns.ofChange, turn) - 1) - 1], { starts } = turns.changes;
  // A placeholder is short, so a long change need not be decoded.
  return last !== undefined && starts[last + 1] - starts[last] < 100 && turns.changes.get(last).startsWith('["omitted: ');
}
const stateBefore = (turns, turn) => stateAfter(turns, turns.node[turn], turn - 1);
const changeOf = (turns, turn) => turn < 0 || turns.change[turn] < 0 ? undefined : parsed(turns.changes.get(turns.change[turn]));

const valueAt = (state, path) => path.reduce((value, key) => value === null || value === undefined ? undefined : value[key], state);

// Whether a difference touches a field.
function touches(difference, path) {
  for (const key of path) {
    if (difference === undefined) return false;
    if (Array.isArray(difference)) return difference.length < 2 || +key >= difference[0];
    difference = difference[key];
  }
  return difference !== undefined;
}

// How a field went on each node: the turns that changed it, and what it was from then on; of lists and objects, how many
// members. Only the changes that name it are looked at.
function historyOf(turns, path) {
  const key = JSON.stringify(path);
  if (turns.histories.has(key)) return turns.histories.get(key);
  const [field, ...rest] = path, held = turns.of.map(() => undefined), histories = turns.of.map(() => ({ turns: [], values: [] }));
  const named = turns.changes.find(JSON.stringify(field) + ':', Infinity);
  for (const c of merged(named, turns.replaced)) {
    const turn = turns.ofChange[c], node = turns.node[turn], difference = parsed(turns.changes.get(c)), isWhole = Array.isArray(difference);
    if (!isWhole && difference[field] === undefined) continue;
    held[node] = isWhole ? difference[0]?.[field] : applied(held[node], difference[field]);
    const value = valueAt(held[node], rest), { turns: at, values } = histories[node], before = values[values.length - 1];
    const isComposite = typeof value === 'object' && value !== null;
    if (isComposite ? !touches(difference, path) : value === before) continue;
    at.push(turn);
    values.push(isComposite ? Object.keys(value).length : value);
  }
  turns.histories.set(key, histories);
  return histories;
}
function merged(a, b) {
  const all = [];
  for (let i = 0, j = 0; i < a.length || j < b.length;) {
    const next = Math.min(a[i] ?? Infinity, b[j] ?? Infinity);
    all.push(next);
    if (a[i] === next) i++;
    if (b[j] === next) j++;
  }
  return all;
}
