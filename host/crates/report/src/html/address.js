// Keeps the view in the fragment of the page's URL, so that it survives a reload and the back button, and can be shared.
// Each key press, click or gesture that changes the view makes one entry in the browser's history.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

/** Browsers limit how often a page may change its URL, so a drag is written only when it rests for this many milliseconds. */
const REST = 150;

/** `opening` is the view of the URL without a fragment, and `shown` is the one that was drawn last. */
const address = { opening: '', shown: '', isNewEntry: false, timer: 0, wheeledAt: -Infinity };

/** @returns {string} */
function addressOfView() {
  const { kind, id, turn, why } = selection ?? {};
  const fields = {
    axis: axis.isOrder ? 'order' : 'time', from: +view.from.toFixed(6), to: +view.to.toFixed(6),
    node: run.names[filter.node], type: run.types[filter.type], key: filter.key || undefined, setup: filter.setUp ? 1 : undefined, idle: +filter.idle,
    select: kind, id, turn, part: partInHand?.number, why: why && JSON.stringify([why.steps[0].turn, ...why.path]),
    search: search.text || undefined, match: search.at < 0 ? undefined : search.at + 1,
  };
  return String(new URLSearchParams(Object.entries(fields).filter(([, value]) => value !== undefined).map(([name, value]) => [name, String(value)])));
}

/** Shows the view of a fragment. It may have been edited, or belong to another run, so what does not exist is ignored. @param {string} text */
function restoreView(text) {
  const fields = new URLSearchParams(text), number = (/** @type {string} */ name) => Number.parseFloat(fields.get(name));
  const node = run.names.indexOf(fields.get('node'));
  select(null);
  search.text = '';
  Object.assign(filter, {
    node: run.rowOf[node] >= 0 ? node : -1, type: run.types.indexOf(fields.get('type')), key: fields.get('key') ?? '',
    setUp: fields.has('setup'), idle: fields.get('idle') !== '0',
  });
  applyFilters();
  chooseAxis(fields.get('axis') === 'order');
  restoreSelection(fields.get('select'), number('id'), number('turn'), number('part'), fields.get('why'));
  if (Number.isFinite(number('to') - number('from'))) show(number('from'), number('to')); else showAll();
  $('#search input').value = fields.get('search') ?? '';
  setSearch($('#search input').value, number('match') - 1);
  address.shown = addressOfView();
}

/** @param {string | null} kind @param {number} id @param {number} turn @param {number} part @param {string | null} why */
function restoreSelection(kind, id, turn, part, why) {
  const { messages, ops, logs, turns } = run;
  const counts = { message: messages.count, op: ops.count, log: logs.count, turn: turns.count, finding: findings.length, fault: run.faults.length, mark: run.marks.length };
  const exists = (/** @type {number} */ index, /** @type {number} */ count) => Number.isInteger(index) && index >= 0 && index < count;
  if (!exists(id, counts[kind])) return;
  if (kind === 'mark' || kind === 'fault') return showIncident({ kind, id });
  if (kind === 'finding') {
    showFinding(id);
    partInHand = findings[id].parts[part - 1] ?? null;
  }
  if (kind !== 'turn' && !(kind === 'finding' && exists(turn, turns.count))) return select({ kind, id });
  const [last, ...path] = listOf(why);
  if (exists(last, turns.count) && path.length) field = { node: turns.node[last], path: path.map(String) };
  select({ kind, id, turn: kind === 'turn' ? id : turn, why: exists(last, turns.count) && path.length ? whyOf(field, last) : undefined });
}

/** @param {string | null} text @returns {number[]} */
function listOf(text) {
  try {
    return [...JSON.parse(text)];
  } catch {
    return [];
  }
}

function writeAddress() {
  clearTimeout(address.timer);
  address.timer = 0;
  history[address.isNewEntry ? 'pushState' : 'replaceState'](null, '', `#${address.shown}`);
  address.isNewEntry = false;
}

function rememberView() {
  const shown = addressOfView();
  if (shown === address.shown) return;
  address.shown = shown;
  clearTimeout(address.timer);
  if (address.isNewEntry) writeAddress(); else address.timer = window.setTimeout(writeAddress, REST);
}

/** @param {Event & { repeat?: boolean }} event */
function beginEntry({ type, repeat, timeStamp }) {
  const continues = repeat || (type === 'wheel' && timeStamp - address.wheeledAt < 3 * REST);
  if (type === 'wheel') address.wheeledAt = timeStamp;
  if (continues) return;
  if (address.timer) writeAddress();
  address.isNewEntry = true;
}

/** Call it when the page shows its opening view. In a frame of the debugger, the URL is not the reader's. */
function followAddress() {
  if (window !== window.top) return;
  address.opening = address.shown = addressOfView();
  if (location.hash) restoreView(location.hash.slice(1));
  addEventListener('popstate', () => {
    clearTimeout(address.timer);
    Object.assign(address, { timer: 0, isNewEntry: false });
    restoreView(location.hash.slice(1) || address.opening);
  });
  for (const type of ['pointerdown', 'keydown', 'change', 'wheel']) addEventListener(type, beginEntry, { capture: true, passive: true });
  panes.push({ redraw: rememberView });
}
