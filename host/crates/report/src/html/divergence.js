// Finds sequences in the node states that begin alike and then differ, as diverged replicated logs do. This is a hint for the
// reader and never a finding: the page does not know what a field means.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

const MOST_DIVERGENCES = 2, MOST_FIELD_DEPTH = 3, MOST_CARRIERS = 2, MOST_SEARCHED = 5000;
/** A shorter element, such as a small number, occurs in messages by chance. */
const LEAST_DISTINCTIVE = 6;

/**
 * @typedef {Map<number, string>} Sequence Its elements as text, by index.
 * @typedef {{ path: string[], index: number, sequences: Sequence[] }} Divergence
 */

/** A list, or an object whose keys are consecutive numbers. @param {unknown} value @returns {Sequence | null} */
function sequenceOf(value) {
  const entries = typeof value === 'object' && value !== null ? Object.entries(value) : [];
  const isSequence = entries.length > 0 && entries.every(([key], n) => /^\d+$/.test(key) && +key === +entries[0][0] + n);
  return isSequence ? new Map(entries.map(([key, element]) => [+key, compact(element)])) : null;
}

/** @param {unknown[]} values one for each node @param {number} turn @param {string[]} path @returns {Divergence[]} */
function divergencesIn(values, turn, path = []) {
  const sequences = values.map(value => sequenceOf(value) ?? new Map()), objects = values.filter(isObject);
  if (path.length && sequences.filter(({ size }) => size).length >= 2) {
    const index = firstConflict(sequences.filter(({ size }) => size)), divergence = { path, index, sequences };
    return index >= 0 && hasGrown(path) && !isLag(divergence, turn) ? [divergence] : [];
  }
  if (objects.length < 2 || path.length === MOST_FIELD_DEPTH) return [];
  return Object.keys(objects[0]).slice(0, MOST_MEMBERS).flatMap(key => divergencesIn(values.map(value => value?.[key]), turn, [...path, key]));
}

/**
 * The first index at which two sequences have different elements after a common one, or -1. A sequence that is merely
 * shorter is no conflict, and neither is the same set in another order.
 * @param {Sequence[]} sequences @returns {number}
 */
function firstConflict(sequences) {
  if (new Set(sequences.map(sequence => [...sequence.values()].sort().join())).size === 1) return -1;
  /** @param {number} index */
  const elementsAt = index => sequences.flatMap(sequence => sequence.get(index) ?? []);
  const indices = [...new Set(sequences.flatMap(sequence => [...sequence.keys()]))].sort((a, b) => a - b);
  const first = indices.find(index => new Set(elementsAt(index)).size > 1);
  return first !== undefined && elementsAt(first - 1).length > 1 ? first : -1;
}

/** Whether a field's length changed on two nodes. That of a list of peers does not, even at a restart. @param {string[]} path @returns {boolean} */
const hasGrown = path => historyOf(run.turns, path).filter(({ values }) => new Set(values.filter(Number.isInteger)).size > 1).length >= 2;

/** Whether one node has held all the differing values in turn, so that the others may just be behind. @param {Divergence} divergence @param {number} turn */
function isLag({ path, index, sequences }, turn) {
  const element = [...path, String(index)], values = sequences.flatMap(sequence => sequence.get(index) ?? []);
  return historyOf(run.turns, element).some(({ turns }, /** @type {number} */ node) => {
    const recent = turns.filter((/** @type {number} */ at) => at <= turn).slice(-MOST_MEMBERS);
    const held = recent.map((/** @type {number} */ at) => compact(valueAt(stateAfter(run.turns, node, at), element)));
    return values.every(value => held.includes(value));
  });
}

/** Compares the nodes at the time of the first violation. */
function showDivergences() {
  const { turns, about } = run, [finding] = findings;
  if (!finding || finding.isWarning || !turns.ofChange.length) return;
  const turn = turnOfFinding(finding) ?? turnAt(turns, finding.time ?? run.end);
  const states = about.nodes.map((_, /** @type {number} */ node) => stateAfter(turns, node, lastTurnOf(turns, node, turn)));
  const found = divergencesIn(states, turn).slice(0, MOST_DIVERGENCES);
  $('#divergence').hidden = !found.length;
  for (const divergence of found) $('#divergence').append(...divergenceElements(divergence, turn));
}

/** @param {Divergence} divergence @param {number} turn @returns {HTMLElement[]} */
function divergenceElements({ path, index, sequences }, turn) {
  const groups = new Map(), element = [...path, String(index)];
  for (const [node, sequence] of sequences.entries()) {
    if (sequence.has(index)) groups.set(sequence.get(index), [...groups.get(sequence.get(index)) ?? [], node]);
  }
  const items = [...groups].sort(([, a], [, b]) => a.length - b.length).map(([text, nodes]) => {
    const since = Math.min(...nodes.map((/** @type {number} */ node) => lastChangeOf(run, node, element, turn)));
    const onclick = () => {
      moment = turn;
      explain({ node: run.turns.node[since], path: element });
    };
    const names = nodes.map((/** @type {number} */ node) => run.about.nodes[node]).join(', ');
    return make('li', {}, make('button', { type: 'button', title: 'Show the events that led to this value', onclick },
      make('b', {}, names), ` since ${seconds(run.turns.time[since])}, when ${shortTurn(since)}`, make('code', {}, clipped(text, 200))));
  });
  const sentence = make('p', {}, `At ${seconds(run.turns.time[turn])}, the nodes agree on `, make('code', {}, nameOfField(path)), ` before index ${index} and differ there:`);
  const missed = [...groups].flatMap(([text, nodes]) => carriersOf(text, [...groups.values()].flat().filter(node => !nodes.includes(node)), turn));
  return [sentence, make('ul', { class: 'entries' }, ...items, ...missed)];
}

/**
 * The latest messages that carried an element to a node that lacks it, and were lost or had no effect.
 * @param {string} text the element @param {number[]} nodes @param {number} turn @returns {HTMLElement[]}
 */
function carriersOf(text, nodes, turn) {
  const { messages, turns, names } = run, receivers = nodes.map(node => run.nameOfNode[node]), found = [];
  if (text.length < LEAST_DISTINCTIVE) return [];
  const last = upper(messages.sent, turns.time[turn]) - 1;
  for (let m = last; m >= 0 && m > last - MOST_SEARCHED && found.length < MOST_CARRIERS; m--) {
    const handler = turns.handled[m], wasIgnored = handler >= 0 && handler <= turn && turns.change[handler] < 0;
    if (!(wasIgnored || messages.fate[m] === LOST) || !receivers.includes(messages.dest[m]) || !summaryOf(m).includes(text)) continue;
    const [src, dest] = [names[messages.src[m]], names[messages.dest[m]]];
    const line = wasIgnored ? `${dest} received ${clipped(text, 40)} in ${labelOf(m)} from ${src} at ${seconds(turns.time[handler])}, and its state did not change.`
      : `${src} sent ${clipped(text, 40)} to ${dest} in ${labelOf(m)} at ${seconds(messages.sent[m])}, which was ${lossOf(reasonOf(m))}.`;
    found.unshift(entryElement(line, m, () => wasIgnored ? selectTurn(handler) : showMessage(m)));
  }
  return found;
}
