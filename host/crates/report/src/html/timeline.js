// The timeline of a short run, and the content of the messages whose loss may explain a finding.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

const MOST_LOSSES = 4, MOST_COLUMNS_AT_FIRST = 110;

function showTimeline() {
  const entries = run.results['valid?'] !== true && run.timeline.length ? run.timeline : run.damage;
  if (!entries.length) return;
  $('#timeline').hidden = false;
  if (entries === run.damage) $('#timeline-title').textContent = 'Damaged files';
  $('#timeline').append(make('ol', { class: 'entries' }, ...entries.map(entry => {
    const element = entryElement(entry.text, entry.message ?? -1, () => showEntry(entry));
    if (entry['is-context']) element.className = 'context';
    return element;
  })));
}

/** A line that can be clicked, with the content of its message. @param {string} text @param {number} m @param {() => void} onclick */
function entryElement(text, m, onclick) {
  const content = m >= 0 && !isSegment(m) ? summaryOf(m) : '';
  return make('li', { class: run.messages.fate[m] === LOST ? 'lost' : '' },
    make('button', { type: 'button', onclick }, text, content ? make('code', {}, clipped(content, 400)) : null));
}

/** @param {{ 'time-ns': number, op?: number, message?: number }} entry */
function showEntry(entry) {
  const op = run.ops.rowOf.get(entry.op);
  if (typeof entry.message === 'number') return showMessage(entry.message);
  select(op === undefined ? null : { kind: 'op', id: op });
  const position = op === undefined ? positionAt(entry['time-ns'] / 1e6) : run.ops.invoked[op];
  approach(position);
  scrollLogsTo(position);
}

/** Widens the view of a scenario's first violation to the whole run, or else to its first fault, if that stays readable. */
function frameScenario() {
  const disturbed = run.timeline.filter(entry => !entry['is-context']).flatMap(({ message }) => run.messages.sent[message] ?? []);
  const from = Math.min(view.from, ...[...disturbed, ...run.bands.map(band => band.from)].map(position => position - 2));
  const to = findings[0]?.time ? Math.min(view.to, Math.max(findings[0].time, run.turns.time[turnOfFailure(findings[0])] ?? 0) + 6) : view.to;
  if (axis.clocks.length <= MOST_COLUMNS_AT_FIRST) showAll();
  else if (to - from <= MOST_COLUMNS_AT_FIRST) show(from, to);
}

/** @param {number} m */
function showMessage(m) {
  select({ kind: 'message', id: m });
  approach(run.messages.sent[m]);
}

/**
 * The lost messages that may have caused a finding. A lost element names the messages that carried it. For other findings they are
 * all earlier losses in a scenario, and otherwise the losses that follow causally from the finding's first operation.
 * @param {{ kind: string, messages: number[], rows: number[], time: number | null }} finding @returns {number[]}
 */
function lossesOf({ kind, messages: named, rows, time }) {
  const { messages } = run, lost = [];
  if (kind === 'lost-element') return named.filter(m => messages.fate[m] === LOST);
  if (run.isScenario) {
    for (let m = 0; m < messages.count && messages.sent[m] <= (time ?? run.end); m++) if (messages.fate[m] === LOST && !messages.setUp[m]) lost.push(m);
  } else lossesAfter(rows, m => lost.push(m));
  // TCP sends a lost segment again, but a lost datagram is gone.
  return lost.filter(m => !messages.idle[m] || run.types[messages.type[m]] === 'udp/datagram');
}

/**
 * For a card: one loss of each type on each link, nearest to the finding's operations. Single drops come before those of a
 * partition or a crash.
 * @param {{ kind: string, messages: number[], rows: number[], time: number | null }} finding @returns {HTMLElement[]}
 */
function lostMessages(finding) {
  const { messages } = run, firsts = new Map();
  /** @param {number} m */
  const isSingle = m => reasonOf(m) === 'loss';
  const all = lossesOf(finding).sort((a, b) => Number(isSingle(b)) - Number(isSingle(a)) || (run.isScenario ? b - a : a - b));
  for (const m of all) {
    const key = run.isScenario && isSingle(m) ? m : [messages.src[m], messages.dest[m], messages.type[m]].join();
    if (!firsts.has(key)) firsts.set(key, m);
  }
  const shown = [...firsts.values()].slice(0, MOST_LOSSES).sort((a, b) => a - b);
  if (!shown.length) return [];
  const items = shown.map(m => entryElement(`${seconds(messages.sent[m])}  ${titleOf(m)}, ${lossOf(reasonOf(m))}`, m, () => showMessage(m)));
  const count = shown.length < all.length ? ` (${shown.length} of ${all.length.toLocaleString('en')})` : '';
  return [make('h3', {}, `Related lost messages${count}`), make('ol', { class: 'entries' }, ...items)];
}
