// Swaps of a declared state after `init` has read records, without a host. `node --test` runs this file.
import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import '../../js/harness/clock.js';

// Node.js 20 has no raw JSON.
JSON.isRawJSON ??= () => false;

const CONTEXT = { nodeId: 'n1', nodeIds: ['n1'], settings: [] };
const RECORD = "({ id, name: 'record ' + id, tags: ['a'] })";

const scratch = mkdtempSync(join(tmpdir(), 'swap-'));
after(() => rmSync(scratch, { recursive: true }));

/** @typedef {{ fields?: string, options?: string, record?: string, each?: string, init?: string, count?: number }} Version */

/** @type {(version: Version) => Promise<any>} Loads a plugin with its own copy of the SDK. Its `init` makes `count` records. */
async function plugin({ fields = '', options = '', record = RECORD, each = 'state.list.push(it)', init = '', count = 50 }) {
  const source = `
export class Row { constructor(id) { this.id = id; this.tags = []; } }
const make = (id) => ${record};
export const state = node.state({ list: [], map: new Map(), ${fields} }, { classes: [Row], ${options} });
node.on('init', () => { for (let id = 0; id < ${count}; id++) { const it = make(id); ${each}; } ${init} });
node.onStart(() => {});
`;
  const directory = mkdtempSync(join(scratch, 'plugin-'));
  cpSync(new URL('../../js', import.meta.url), directory, { recursive: true });
  const file = join(directory, 'plugin.js');
  writeFileSync(file, `import { node } from './index.js'; export * as sdk from './migrate.js'; export { connect } from './contract.js';${source}`);
  const loaded = await import(pathToFileURL(file).href);
  globalThis.glomersReadCode(source, true, { ...loaded });
  loaded.connect({ host: { log() {} } });
  return loaded;
}

/** @type {(work: () => void) => number} Counts the calls with which the SDK examines objects. */
function callsOf(work) {
  const originals = Object.fromEntries(['getPrototypeOf', 'hasOwn', 'keys', 'values'].map((name) => [name, Object[name]]));
  let calls = 0;
  for (const [name, original] of Object.entries(originals)) Object[name] = (...values) => ++calls && original(...values);
  try {
    work();
  } finally {
    Object.assign(Object, originals);
  }
  return calls;
}

/** @type {(before: Version, next: Version, change?: (state: any) => void) => Promise<{ state: any, calls: number }>} */
async function swap(before, next, change = () => {}) {
  const old = await plugin(before);
  old.sdk.startFresh(CONTEXT);
  change(old.state);
  const [saved, { sdk, state }] = [old.sdk.snapshot(), await plugin(next)];
  sdk.prepare(CONTEXT, true);
  const calls = callsOf(() => sdk.restore(saved));
  sdk.reportLoss();
  return { state, calls };
}

/** @type {Record<string, [Version, Version?]>} */
const LARGE_STATES = {
  'a list': [{}],
  'a map': [{ each: 'state.map.set(id, it)' }],
  'instances': [{ record: 'new Row(id)' }],
  'an excluded field': [{ fields: 'timer: null, cache: new Map()', options: "exclude: ['timer', 'cache']" }],
  'a function': [{ fields: 'order: (a, b) => a - b' }],
  'a new container': [{}, { fields: 'seen: new Set()' }],
};

for (const [name, [before, next = before]] of Object.entries(LARGE_STATES)) {
  test(`the work of a load does not grow with the records of init: ${name}`, async () => {
    const calls = async (count) => (await swap({ ...before, count: 6000 }, { ...next, count })).calls;
    assert.ok(await calls(6000) <= await calls(3000) + 100);
  });
}

test('a new index refers to the loaded records', async () => {
  const next = { fields: 'index: new Map()', each: 'state.list.push(it); state.index.set(id, it)' };
  const { state } = await swap({}, next, ({ list }) => Object.assign(list.reverse()[0], { name: 'changed' }));
  assert.equal(state.index.get(49), state.list[0]);
  assert.equal(state.list[0].name, 'changed');
});

test('an excluded field refers to the loaded record', async () => {
  const version = { fields: 'last: null', options: "exclude: ['last']", init: 'state.last = state.list[7]' };
  const { state } = await swap(version, version);
  assert.equal(state.last, state.list[7]);
});

test('a new field of a record has the value that init gave it', async () => {
  const { state } = await swap({}, { record: RECORD.replace('tags', 'limit: Math.max(5, 6), tags') }, ({ list }) => list.reverse());
  assert.deepEqual(state.list[0], { id: 49, name: 'record 49', tags: ['a'], limit: 6 });
});

test('an excluded field of a record has the value that init gave it', async () => {
  const before = { record: RECORD.replace('tags', 'cache: id * 2, tags') };
  const next = { ...before, options: "exclude: ['list.*.cache']" };
  for (const old of [before, next]) {
    const { state } = await swap(old, next, ({ list }) => Object.assign(list.reverse()[0], { cache: -1 }));
    assert.equal(state.list[0].cache, 98);
  }
});

test('a conversion that omits a field is a loss if the JSON does not show that', async () => {
  const before = { fields: 'current: null, sum: 0', count: 300 };
  const converting = (result) => ({ ...before, options: `version: 2, convert: (old, version) => (version === 1 ? ${result} : undefined)` });
  const share = (state) => Object.assign(state, { current: state.list, sum: 7 });
  await assert.rejects(swap(before, converting('{ list: old.list, map: old.map, sum: old.sum }'), share), /loss: state.current is reset/);
  // Nothing is lost here, and the host sees the second reset.
  await swap(before, converting('{ list: old.list, map: old.map, sum: old.sum }'));
  await swap(before, converting('{ list: old.list, map: old.map, current: old.current }'), share);
});

test('a renamed field of a literal is a loss if the code reads only its new name', async () => {
  const push = (state) => state.list.push({ id: 1, name: 'one', tags: [] });
  const reading = (code) => ({ count: 0, record: RECORD.replace('name', 'title'), init: `state.list.map((row) => ${code});` });
  await assert.rejects(swap({ count: 0 }, reading('row.title'), push), /loss: state.list\[0\].name is no longer a field/);
  for (const code of ['row.title ?? row.name', 'row.id']) await swap({ count: 0 }, reading(code), push);
});

test('a value that JSON would change is found at any position of a large list', async () => {
  for (const at of [0, 15, 16, 79, 80, 5999]) {
    for (const make of [() => -0, () => Number.NaN, () => undefined, () => new Set([1]), (list) => list[40], (list) => list[at].tags]) {
      const { state } = await swap({ count: 6000 }, { count: 0 }, ({ list }) => list[at].tags.push([make(list)]));
      const [[loaded], expected] = [state.list[at].tags[1], make(state.list)];
      (expected instanceof Set ? assert.deepEqual : assert.equal)(loaded, expected);
    }
  }
});

/** @type {(before: Version, next: Version, change?: (state: any) => void) => Promise<{ first: string, second: string, saved: number }>} */
async function resave(before, next, change = () => {}) {
  const [old, { sdk, state }] = [await plugin({ count: 3000, ...before }), await plugin({ count: 3000, ...before, ...next })];
  old.sdk.startFresh(CONTEXT);
  sdk.prepare(CONTEXT, true);
  sdk.restore(old.sdk.snapshot());
  sdk.start();
  change(state);
  const texts = [];
  const [quick, whole] = [0, 1].map(() => callsOf(() => texts.push(sdk.snapshot().text)));
  return { first: texts[0], second: texts[1], saved: whole - quick };
}

test('the first save after a swap needs no walk if the state is unchanged, and has the same text', async () => {
  for (const version of [{}, { each: 'state.map.set(id, it)' }, { record: '[id, new Row(id), new Row(id)]' }]) {
    const { first, second, saved } = await resave(version, {});
    assert.equal(first, second);
    assert.ok(saved > 0);
  }
});

test('the first save after a swap shows what the new version has changed', async () => {
  for (const [before, next, change] of [
    [{}, {}, (state) => state.list.pop()],
    [{}, {}, (state) => state.list.push(state.list, 1n)],
    [{}, { fields: 'order: () => {}' }],
    [{ fields: 'seen: [1]' }, { fields: 'seen: new Set()' }],
    [{ fields: 'when: new Date(0)' }, {}, (state) => { state.when = state.when.toJSON(); }],
  ]) {
    const { first, second } = await resave(before, next, change);
    assert.equal(first, second);
  }
});
