// The filter: which messages, operations and nodes it leaves, and its controls.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

/** `node` and `type` are indices of names and of message types, or -1. `hits` marks what concerns `key`. */
const filter = { node: -1, type: -1, key: '', setUp: false, idle: true, hits: null };

/** Whether the reader has chosen a part of the run. */
const isFiltered = () => filter.node >= 0 || filter.type >= 0 || filter.key !== '';

/** Whether a message is drawn. @param {number} m */
const passes = m => matchesFilters(m) && (filter.idle || !run.messages.idle[m] || related?.of[m] === 3 || isSegmentOfOp(m));
/** @param {number} m */
const isSegmentOfOp = m => selection?.kind === 'op' && related?.of[m] && isSegment(m);
/** The node filter includes a node's client program. @param {number} name */
const concernsNode = name => filter.node < 0 || name === filter.node || name === run.clientProgramOf[filter.node];
/** @param {number} node an index in the cluster */
const nodePasses = node => filter.node < 0 || filter.node === run.nameOfNode[node];

/** @param {number} m */
function matchesFilters(m) {
  if (run.messages.setUp[m] && !filter.setUp) return false;
  if (!concernsNode(run.messages.src[m]) && !concernsNode(run.messages.dest[m])) return false;
  if (filter.type >= 0 && run.messages.type[m] !== filter.type) return false;
  return !filter.hits || filter.hits.messages[m] === 1;
}

/** An operation passes with its request or its reply. Without messages, only its key is known. @param {number} o */
function opPasses(o) {
  if (filter.hits?.ops[o] === 0) return false;
  if (filter.node < 0 && filter.type < 0) return true;
  const isAtNode = filter.type < 0 && nodeOfOp(o) === run.names[filter.node];
  return isAtNode || (run.ops.messages[o]?.some(matchesFilters) ?? false);
}

/** @param {number} o @returns {string | null} */
const nodeOfOp = o => run.about.nodes[run.ops.process[o] % run.about.concurrency % run.about.nodes.length] ?? null;

/**
 * Finds a key in any of the forms that the workloads give it: `"key": 5`, `[5, …]` as a register's operation, `["r", 5, …]` in
 * a transaction, and `"5": …` in a map of logs.
 * @param {string} key
 */
function hitsOfKey(key) {
  const quoted = literally(key), value = `"?${quoted}"?`;
  const pattern = new RegExp(`"key":${value}[,}]|^\\[${value},|\\["(?:r|w|append|send|poll)",${value},|"${quoted}":`);
  const { messages, ops } = run, hits = { key, messages: new Uint8Array(messages.count), ops: new Uint8Array(ops.count) };
  for (let m = 0; m < messages.count; m++) hits.messages[m] = pattern.test(messages.bodies.raw(m)) ? 1 : 0;
  for (let o = 0; o < ops.count; o++) {
    hits.ops[o] = pattern.test(ops.texts.raw(3 * o)) || pattern.test(ops.texts.raw(3 * o + 1)) ? 1 : 0;
    // A reply does not name its key: it belongs to its request.
    if (hits.ops[o]) for (const m of ops.messages[o] ?? []) hits.messages[m] = 1;
  }
  return hits;
}

function makeFilters() {
  const names = run.names.map((name, n) => [name, n]).filter(([, n]) => run.rowOf[n] >= 0).sort(([, a], [, b]) => run.rowOf[a] - run.rowOf[b]);
  const node = $('#filter-node'), type = $('#filter-type'), key = $('#filter-key'), setUp = $('#filter-setup'), idle = $('#filter-idle');
  const options = items => [['all', -1], ...items].map(([name, n]) => make('option', { value: n }, name));
  node.append(...options(names));
  type.append(...options(run.types.map((name, n) => [name || '(none)', n]).sort()));
  idle.parentElement.hidden = !run.messages.idle.includes(1);
  if (run.hasSockets) {
    idle.nextSibling.textContent = ' segments';
    idle.parentElement.title = 'Show the segments of sockets in the Messages and Events panes';
  }
  for (const control of [node, type, setUp]) control.parentElement.hidden = Boolean(run.imported);
  $('#filters').addEventListener('change', () => {
    Object.assign(filter, { node: +node.value, type: +type.value, key: key.value.trim(), setUp: setUp.checked, idle: idle.checked });
    applyFilters();
  }, { capture: true });
  showFilters();
}

function showFilters() {
  for (const [name, none] of [['node', -1], ['type', -1], ['key', '']]) {
    $(`#filter-${name}`).value = filter[name];
    $(`#filter-${name}`).classList.toggle('on', filter[name] !== none);
  }
  $('#filter-setup').checked = filter.setUp;
  $('#filter-idle').checked = filter.idle;
  document.body.classList.toggle('filtered', isFiltered());
}

/** Brings everything that depends on the filter up to date. */
function applyFilters() {
  if (filter.hits?.key !== filter.key) filter.hits = filter.key ? hitsOfKey(filter.key) : null;
  seriesCache.clear();
  // In event order, what is filtered out takes no room.
  if (axis.isOrder) setAxis(true); else layRows();
  showFilters();
  showFigures();
  listFaults();
  $('#pane-links')?.replaceWith(linksSection());
  setSearch(search.text, -1);
  draw();
}
