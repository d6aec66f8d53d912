// Swaps without a host, in a project's directory: `graphs COUNT`, or `edits FILE` with the output of edits.py.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { SourceTextModule } from 'node:vm';

await import(resolve('glomers/harness/clock.js'));
const CONTEXT = { nodeId: 'n1', nodeIds: ['n1', 'n2', 'n3'], settings: [] };
const warnings = [];

/** Loads a plugin with its own copy of the SDK. */
async function load(source) {
  const modules = new Map();
  const plugin = new SourceTextModule(`${source}\nexport * as sdk from './glomers/migrate.js';`, { identifier: resolve('plugin.js') });
  await plugin.link((name, parent) => {
    const identifier = name === 'glomers' ? resolve('glomers/index.js') : resolve(dirname(parent.identifier), name);
    if (!modules.has(identifier)) modules.set(identifier, new SourceTextModule(readFileSync(identifier, 'utf8'), { identifier }));
    return modules.get(identifier);
  });
  await plugin.evaluate();
  globalThis.glomersReadCode?.(source, true, { ...plugin.namespace });
  modules.get(resolve('glomers/contract.js')).namespace.connect({ host: { log: (...line) => warnings.push(line.join()) } });
  return plugin.namespace;
}

function takeOver({ sdk }, saved) {
  sdk.prepare(CONTEXT, true);
  sdk.restore(saved);
  sdk.reportLoss();
  sdk.start();
  return sdk.snapshot();
}

const textOf = ({ text }) => text;

async function checkGraphs(count) {
  const source = readFileSync('plugin.js', 'utf8');
  const [old, next] = [await load(source), await load(source)];
  old.sdk.startFresh(CONTEXT);
  for (let seed = 0; seed < count; seed++) {
    for (const plugin of [old, next]) plugin.clear();
    old.generate(seed);
    const [saved, clone] = [old.sdk.snapshot(), structuredClone(old.state)];
    assert.equal(textOf(takeOver(next, saved)).trimEnd(), textOf(saved).trimEnd(), `the host would refuse seed ${seed}`);
    for (const root of [old.state, next.state, clone]) old.mutate(root, seed);
    assert.equal(next.show(), old.show(), `seed ${seed}`);
    assert.equal(old.describe(next.state, false), old.describe(clone, false), `seed ${seed}, compared with structuredClone`);
  }
  const tableBytes = (length) => {
    old.clear();
    old.state.graphs = Array.from({ length }, (_, id) => ({ note: id % 2 ? undefined : null, when: id % 7 ? 0 : new Date(id) }));
    for (const record of old.state.graphs) old.state.index.set(old.state.index.size, record);
    const text = textOf(old.sdk.snapshot());
    return text.length - text.trimEnd().length;
  };
  assert.ok(tableBytes(14000) < tableBytes(1400) + 100, 'the table grows with uniform data');
}

async function runEdit([before, after]) {
  const [old, next, unswapped] = [await load(before), await load(after), await load(after)];
  for (const plugin of [old, unswapped]) {
    plugin.sdk.startFresh(CONTEXT);
    plugin.fill();
  }
  const [saved, expected] = [old.sdk.snapshot(), unswapped.show()];
  const show = () => Promise.resolve().then(next.show).catch(String);
  warnings.length = 0;
  try {
    const states = [saved, takeOver(next, saved)].map((it) => JSON.parse(textOf(it)));
    return { states, expected, shown: await show(), warnings };
  } catch (error) {
    return { refusal: error.message, expected, shown: await show() };
  }
}

const [mode, argument] = process.argv.slice(2);
if (mode === 'graphs') await checkGraphs(Number(argument));
else for (const { sources } of JSON.parse(readFileSync(argument))) console.log(JSON.stringify(await runEdit(sources)));
