// `fill` puts every kind of value of format 1 into the state, and `extend` adds those that need format 2.
// `show` describes the state with its types.
import { Message, node, useExactNumbers } from 'glomers';

useExactNumbers();

class Log {
  entries = [];
}

class Entry {
  constructor(term) {
    this.term = term;
  }
}

class TaggedEntry extends Entry {
  tags = new Set(['a']);
}

const DEFAULTS = { retries: 1 };
const LIMITS = { entries: 100 };
const byTerm = (one, other) => one.term - other.term;
const state = node.state({
  count: 0, values: new Set(), offsets: new Map(), big: 0n, when: new Date(0), bytes: new Uint8Array(), log: new Log(),
  raft: { votes: new Set(), deleted: 1 }, options: DEFAULTS,
}, { version: 1, classes: [Entry, TaggedEntry], exclude: ['scratch'] });
const { values, offsets, log: { entries }, raft: { votes } } = state;

node.on('init', () => { state.fromInit = new Set(); });
node.onStart(() => {});

node.on('fill', (request) => {
  values.add(3).add(1).add('1');
  offsets.set(1, [2n]).set('1', new Set([2]));
  entries.push(new Entry(1), new TaggedEntry(2));
  votes.add('n2');
  state.fromInit.add(7);
  Reflect.deleteProperty(state.raft, 'deleted');
  Object.assign(state, {
    count: 7,
    big: 2n ** 70n,
    when: new Date(1_700_000_000_123),
    bytes: Uint8Array.of(0, 127, 255),
    options: { retries: 2 },
    json: [null, true, false, 0, -1.5, 1e300, 5e-324, '', 'NaN', 'é😀\ud800\0\n"\\', [[1]], { a: { b: 1 } }],
    exact: ['9007199254740993', '1.0', '1e400'].map((digits) => JSON.rawJSON(digits)),
    leaves: [Number.NaN, Infinity, -Infinity, undefined, -7n, new Date(5), new Date(Number.NaN), Uint8Array.of(1)],
    missing: undefined,
    request,
    empty: [[], {}, new Set(), new Map(), new Uint8Array(), Object.create(null)],
    dictionary: Object.assign(Object.create(null), { a: 1n }),
    names: Object.fromEntries([['b', 1n], ['2', new Set([2])], ['__proto__', new Date(3)], ['1', 4]]),
    keys: new Map([null, undefined, true, Number.NaN, 1n, new Date(1), [1], { a: 1 }, new Set([1]), new Entry(3)].map((key, index) => [key, index])),
    runs: [1, 2, 3n, 4n, 5n, '6', new Set([7]), new Set([8n]), 9, 10],
    nested: new Map([['a', [{ b: new Set([new Map([[1n, new TaggedEntry(4n)]])]) }]]]),
  });
  return { type: 'fill_ok' };
});

node.on('extend', () => {
  const [small, large, cycle] = [new Entry(5), Array.from({ length: 300 }, (_, index) => index % 2), { name: 'cycle' }];
  cycle.next = [cycle];
  state.request.body.edited = true;
  Object.assign(state, {
    shared: [small, new Map([[small, large]]), large, small, entries[0]],
    cycle,
    constant: LIMITS,
    compare: byTerm,
    scratch: new WeakMap(),
    sparse: Object.assign([], { 1: 1n, 3: 'a', label: 'b', length: 5 }),
    pattern: Object.assign(/a+/gi, { lastIndex: 2 }),
    negativeZero: -0,
    arrays: [
      ...[Int8Array, Uint8ClampedArray, Uint16Array, Int16Array, Uint32Array, Int32Array].map((type) => type.of(1, -1)),
      ...[Float32Array, Float64Array].map((type) => type.of(0.5, -0, Number.NaN)),
      ...[BigInt64Array, BigUint64Array].map((type) => type.of(1n, -1n)),
    ],
    packed: Array.from({ length: 90 }, (_, index) => [index, BigInt(index), new Date(index)][index % 3]),
  });
  return { type: 'extend_ok' };
});

node.on('show', () => {
  // The variables must still refer to the state's containers, and loading must not refill a container that was replaced.
  const { scratch: _, ...kept } = state;
  const shown = { ...kept, variables: [values, offsets, entries, votes, DEFAULTS, LIMITS] };
  numbers.clear();
  return { type: 'show_ok', text: Object.entries(shown).map(([name, value]) => `${name}: ${describe(value)}\n`).join('') };
});

// The objects that `show` has met. It describes a second occurrence by its number.
const numbers = new Map(); // glomers:cache

function describe(value) {
  if (typeof value === 'string') return JSON.stringify(value);
  if (typeof value === 'bigint') return `${value}n`;
  if (typeof value === 'function') return value === byTerm ? 'byTerm' : 'another function';
  if (typeof value !== 'object' || value === null) return Object.is(value, -0) ? '-0' : String(value);
  if (numbers.has(value)) return `#${numbers.get(value)}`;
  numbers.set(value, numbers.size);
  if (value instanceof RegExp) return `RegExp(${value},${value.lastIndex})`;
  if (JSON.isRawJSON(value)) return `raw(${value.rawJSON})`;
  if (value instanceof Date) return `Date(${value.getTime()})`;
  if (value instanceof Message) return `Message(${[value.src, value.text, value.body, value.wantsAnswer].map(describe)})`;
  const isSparse = Array.isArray(value) && Object.keys(value).length !== value.length;
  const fields = () => Object.getOwnPropertyNames(value).map((name) => `${name}=${describe(value[name])}`);
  const members = Symbol.iterator in value && !isSparse ? Array.from(value, describe) : fields();
  return `${value.constructor?.name ?? 'Dictionary'}(${members})`;
}
