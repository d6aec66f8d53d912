// Generates object graphs, changes them, and describes them with all types and identities.
import { node } from 'glomers';

class Entry {
  term = 0;
}
class Vote extends Entry {
  toJSON() { return 'hidden'; }
}

export const state = node.state({ graphs: [], open: [], index: new Map() }, { classes: [Entry, Vote] });
const { open, index } = state;

function random(seed) {
  let bits = Math.imul(seed + 1, 0x9e3779b1) >>> 1;
  return (list) => {
    bits = (bits * 48271) % 2147483647;
    return list[bits % list.length];
  };
}

const SCALARS = [0, -0, 1, 1.5, 2 ** 53, '1', '', 'é\ud800', null, undefined, true, Number.NaN, -Infinity, 7n];
const NAMES = ['a', 'b', '2', '1', '__proto__', 'toJSON', '~x', 'constructor', 'length'];
const LEAVES = [() => new Date(5), () => new Date(Number.NaN), () => Uint8Array.of(1, 255), () => Float64Array.of(-0, Number.NaN), () => /a/g];
const CONTAINERS = [() => [], () => [], () => ({}), () => ({}), () => new Set(), () => new Map(), () => Object.create(null), () => new Entry(), () => new Vote()];

function insert(pick, target, draw) {
  if (target instanceof Set) target.add(draw());
  else if (target instanceof Map) target.set(draw(), draw());
  else if (target instanceof Date) target.setTime(pick([1, 2, 3]));
  else if (ArrayBuffer.isView(target)) target[0]++;
  else if (Array.isArray(target)) target[pick([...Array(12).fill(target.length), target.length + 2, 'extra'])] = draw();
  else if (!(target instanceof RegExp)) Object.defineProperty(target, pick(NAMES), { value: draw(), writable: true, enumerable: true, configurable: true });
}

export function generate(seed) {
  const pick = random(seed);
  const objects = [state, open, index];
  const sharing = pick([[false], [false, false, false, true]]);
  const draw = (depth) => {
    if (pick(sharing)) return pick(objects);
    if (depth === 0 && pick([true, true, false])) return pick(SCALARS);
    const value = pick(depth === 0 ? LEAVES : CONTAINERS)();
    objects.push(value);
    for (let left = depth && pick([0, 1, 2, 4]); left > 0; left--) insert(pick, value, () => draw(pick([0, depth - 1])));
    return value;
  };
  // Long lists of records take a faster path, which one unusual value must end.
  const records = Array.from({ length: pick([0, 0, 20, 90]) }, (_, id) => ({ id, tags: [id], note: id % 2 && seed % 3 === 0 ? undefined : null }));
  if (seed % 2) for (const record of records) Object.setPrototypeOf(record, Entry.prototype);
  objects.push(...records.slice(0, 2), ...records.slice(2, 3).map((it) => it.tags));
  if (records.length > 0) insert(pick, pick([pick(records), pick(records).tags]), () => draw(0));
  state.graphs.push(draw(4), pick([records, new Map(records.entries())]), draw(2));
  open.push(draw(1));
  index.set(seed, draw(1));
}

/** Returns a text that is equal for equal graphs. `objects` receives their objects. */
export function describe(value, withClasses, objects = new Map()) {
  if (typeof value !== 'object' || value === null) return `${typeof value} ${Object.is(value, -0) ? '-0' : escape(value)}`;
  if (objects.has(value)) return `#${objects.get(value)}`;
  objects.set(value, objects.size);
  const own = value instanceof Set || value instanceof Map ? [...value.entries()] : Object.entries(value);
  const members = own.map((pair) => pair.map((it) => describe(it, withClasses, objects)).join(':'));
  const detail = value instanceof Date ? value.getTime() : value instanceof RegExp ? value : Array.isArray(value) && value.length;
  return `${withClasses ? Object.getPrototypeOf(value)?.constructor.name : Object.prototype.toString.call(value)} ${detail}(${members})`;
}

export function mutate(root, seed) {
  const [pick, objects] = [random(seed), new Map()];
  describe(root, false, objects);
  const all = [...objects.keys()].slice(1);
  for (let count = 0; count < 5; count++) insert(pick, pick(all), () => pick([pick(SCALARS), pick(all)]));
}

export function clear() {
  open.length = 0;
  index.clear();
  for (const name of Object.keys(open)) delete open[name];
  Object.assign(state, { graphs: [], open, index });
}

export const show = () => describe([state, open, index], true);

node.on('generate', () => {
  for (let seed = 0; seed < 10; seed++) generate(seed);
  return { type: 'generate_ok' };
});
node.on('mutate', () => {
  mutate(state, 1);
  return { type: 'mutate_ok', text: show() };
});
