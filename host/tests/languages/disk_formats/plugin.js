// See disk_formats.rs. A version is this file with another generation.
import { disk, node, sleep } from 'glomers';

const GENERATION = 0;

const state = node.state({ values: new Map(), length: 0 });
const cache = new Map(); // glomers:cache
const is = (name, value) => node.settings.get(name) === value;
const changes = (change) => GENERATION > 0 && is('change', change);
const edits = (edit) => GENERATION > 0 && is('edit', edit);
const readsBoth = () => is('declares', 'yes') || (GENERATION > 0 && !is('forgets', 'yes'));

// Format 2 has another prefix, nests the value, or marks a deletion in another way.
const prefix = () => (changes('prefix') || changes('conversion') ? 'new/' : 'old/');
const prefixes = () => (readsBoth() ? ['old/', 'new/'] : ['old/']);

function encode(key, value) {
  const stamp = { key, at: Date.now(), id: Math.random(), tag: crypto.randomUUID() };
  if (value === null && changes('marker')) return { ...stamp, value: state.values.get(key) ?? 1, gone: true };
  return changes('nesting') ? { ...stamp, data: { value } } : { ...stamp, value };
}

function decode(record) {
  if (readsBoth() && record?.gone) return null;
  return (readsBoth() && record?.data ? record.data.value : record?.value) ?? null;
}

function apply(key, value) {
  if (value === null) state.values.delete(key);
  else state.values.set(key, value);
}

function lookUp(key) {
  if (!edits('cache') || !cache.has(key)) cache.set(key, decode(prefixes().map((it) => disk.read(it + key)).findLast(Boolean)));
  return cache.get(key);
}

node.on('init', () => {
  const writes = GENERATION > 0 && !is('change', 'none') ? 2 : 1;
  if (is('declares', 'yes')) node.send('operator', { type: 'declare', disk: { writes, reads: [1, 2] } });
  if (edits('early')) convert();
  if (is('design', 'on-demand') || edits('blind')) return;
  const records = prefixes().flatMap((it) => disk.scan(it)).sort(([one], [other]) => one.slice(4).localeCompare(other.slice(4)));
  for (const [, record] of records) apply(record.key, decode(record));
  state.length = is('design', 'log') ? records.length : 0;
});

node.onStart(() => {
  if (edits('timer')) setInterval(() => node.send('n2', { type: 'beat' }), 7);
  convert();
});

function convert() {
  for (const [key, record] of changes('conversion') ? disk.scan('old/') : []) {
    if (!disk.read(`new/${key.slice(4)}`)) disk.write(`new/${key.slice(4)}`, record);
    disk.remove(key);
  }
}

node.on('write', async ({ body: { key, value } }) => {
  if (edits('call')) node.call('n2', { type: 'copy', key }).catch(() => {});
  if (edits('read')) disk.read('settings');
  await sleep(edits('pause') ? 9 : 3);
  if (edits('log')) console.log(Date.now(), crypto.randomUUID());
  const name = is('design', 'log') ? String(state.length++).padStart(6, '0') : key;
  const isRemoved = value === null && is('design', 'records') && !changes('marker');
  if (edits('batch') || edits('slow-batch')) {
    apply(key, value);
    await sleep(edits('batch') ? 1500 : 2500);
  }
  if (isRemoved) for (const it of new Set([prefix(), ...prefixes()])) disk.remove(it + name);
  else disk.write(prefix() + name, encode(key, value));
  if (!isRemoved && prefix() === 'old/' && readsBoth() && !is('design', 'log')) disk.remove(`new/${name}`);
  if (!is('design', 'on-demand')) apply(key, value);
  if (edits('evict')) state.values.delete(key);
  cache.delete(key);
  await disk.sync();
  if (edits('sync')) await disk.sync();
  return edits('reply') ? { type: 'write_ok', nonce: Math.random() } : { type: 'write_ok' };
});

node.on('read', ({ body: { key } }) => ({ type: 'read_ok', value: is('design', 'on-demand') ? lookUp(key) : (state.values.get(key) ?? null) }));

node.on('crash', ({ body }) => {
  if (body.generation === GENERATION) throw new TypeError('a bug');
  return { type: 'crash_ok' };
});
