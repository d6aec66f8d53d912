// The performance targets of a run: a list in the side bar, and the headline of a valid run that missed one.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

/** @typedef {{ name: string, value: number | null, below: number, 'met?': boolean }} Target */

/** @returns {Target[]} the targets that fail the run; an invalid run fails for its anomalies instead */
const failingTargets = () => run.verdict === 'missed' ? (run.results.targets ?? []).filter((/** @type {Target} */ target) => !target['met?']) : [];

/** @param {Target} target @returns {string} */
function targetText({ name, value, below }) {
  if (value === null) return `${name} was not measured (must be below ${below})`;
  // Rounding must not move a value across its limit.
  const rounded = +value.toFixed(2);
  return `${name} is ${(rounded < below) === (value < below) ? rounded : value} (must be below ${below})`;
}

function showTargets() {
  /** @type {Target[]} */
  const targets = run.results.targets ?? [];
  if (!targets.length) return;
  const item = (/** @type {Target} */ target) => {
    const [result, sign, prefix] = target['met?'] ? ['valid', '✓', ''] : ['invalid', '✗', 'Missed: '];
    return make('li', { class: result }, make('span', { class: 'mark' }, sign), make('span', {}, make('b', {}, prefix), targetText(target)));
  };
  $('#targets').hidden = false;
  $('#targets').append(make('ul', { class: 'checks' }, ...targets.map(item)));
  const missed = failingTargets();
  if (!missed.length) {
    $('#checks').after($('#targets'));
    return;
  }
  const { doubt } = run.results;
  $('#headline p').replaceChildren(make('b', {}, `${missed.map(targetText).join(', ')}. `), doubt ? `No anomalies found, but ${doubt}.` : 'No anomalies found.');
}

/** Adds the pane that counts messages, for a set or a run with targets. It comes first if a target was missed. */
function makeFlow() {
  if (!(run.results.targets || run.results.workload?.['worst-stale']) || run.imported || !run.results.net?.servers?.['msg-count']) return;
  if (failingTargets().length) $('#ruler').before(linksSection()); else $('#panes').append(linksSection());
}

/** A table whose first `texts` columns hold text, and the others numbers. @param {number} texts @param {string[]} titles @param {(Node | string)[][]} rows */
function listTable(texts, titles, rows) {
  const row = (/** @type {string} */ tag, /** @type {(Node | string)[]} */ cells) => make('tr', {}, ...cells.map((cell, at) => make(tag, { class: at < texts ? 'text' : '' }, cell)));
  return make('table', { class: 'list' }, row('th', titles), ...rows.map(cells => row('td', cells)));
}
