// Each anomaly in words. A click takes every pane to its operations; a cycle of transactions is drawn, with its proof; a
// key that is not linearizable shows how far an order goes and what fits nowhere.

let findings = [];
let current = -1;
let partInHand = null;  // the moment of the current finding that was asked for

const SHOWN_AT_FIRST = 3;
const MOST_NODES = 8;   // marked of those that a finding is about

// A scenario has few operations, so it is normal that none of some kind succeeds. Beside a real violation these are noise.
const INCIDENTAL = new Set(['no-success', 'error-reply', 'net-timeout']);

// The findings in order of importance. The headline, the cards and the checks all come from this list.
function readFindings() {
  const { violations = [], unjudged = [], warnings = [], errors = {} } = run.results, isSevere = ({ kind }) => !run.unavailability.includes(kind);
  const isRelevant = ({ kind }) => !(run.isScenario && INCIDENTAL.has(kind) && violations.some(isSevere));
  findings = [
    ...[...violations.filter(isSevere), ...violations.filter(finding => !isSevere(finding))].map(finding => readFinding(finding, false)),
    ...unjudged.map(finding => Object.assign(readFinding(finding, true), { isUnjudged: true })),
    ...[...(errors.findings ?? []), ...warnings].map(finding => readFinding(finding, true)),
  ].filter(isRelevant);
}

// Each `time` is a position, which follows the axis.
function readFinding({ kind, which, text, 'op-index': index, 'time-ns': time, involved = [], nodes = [], messages = [], evidence, details = [] }, isWarning) {
  const { ops } = run, named = involved.length ? involved : index === undefined ? [] : [{ 'op-index': index, role: 'here' }];
  const positionOfOp = index => { const row = ops.rowOf.get(index); return ops.done[row] === index ? ops.completed[row] : ops.invoked[row]; };
  const parts = named.filter(part => ops.rowOf.has(part['op-index']))
    .map(({ role, 'op-index': index }) => ({ role, row: ops.rowOf.get(index), get time() { return positionOfOp(index); } }));
  parts.push(...nodes.slice(0, MOST_NODES).map(({ node, 'time-ns': time }) => ({ role: node, get time() { return positionOfNode(node, time / 1e6, messages[0]); } })));
  parts.forEach((part, n) => { part.number = n + 1; });
  return {
    kind, title: titleOfSwapWarning(kind, which, nodes) ?? run.titles[kind] ?? (isWarning ? 'Warning' : 'Violation'), text, isWarning, parts, details, evidence: evidence && evidenceAt(evidence),
    // The messages of a finding about missing replies are the chain of unanswered requests.
    isHang: messages.length > 0 && (which === 'hang' || kind === 'no-progress' || run.unavailability.includes(kind)),
    row: ops.rowOf.get(index), rows: [...new Set(parts.flatMap(part => part.row ?? []))], messages: messages.filter(m => m < run.messages.count),
    get time() { return time !== undefined ? positionAt(time / 1e6, 'last') : parts.at(-1)?.time ?? null; },
  };
}

// These two warnings share their kinds with other findings.
function titleOfSwapWarning(kind, which, [first]) {
  if (which === 'unsavable-state') return 'State that a swap cannot keep';
  const isItsSwap = mark => mark.kind === 'swap' && run.about.nodes[mark.node] === first.node && Math.abs(mark.ms - first['time-ns'] / 1e6) < INSTANT;
  return kind === 'nothing-judged' && first && run.marks.some(isItsSwap) ? 'Swap with a warning' : undefined;
}

// Where a node was at a time: at its handling of a message, or else at its last event of that instant.
function positionOfNode(name, ms, m) {
  const { turns } = run, position = positionAt(ms, 'last');
  const isThen = turn => turn >= 0 && nodeOfTurn(turn) === name && Math.abs(clockAt(turns.time[turn]) - ms) < INSTANT;
  return turns.time[[turns.handled[m], turnOfPart({ role: name, time: position })].find(isThen)] ?? position;
}

// What a JSON pointer into the checker's result leads to: a cycle, or a key's failure.
const evidenceAt = pointer => pointer.split('/').slice(1).reduce((value, key) => value?.[key.replaceAll('~1', '/').replaceAll('~0', '~')], run.results.workload);

function showAnomalies() {
  const list = $('#anomalies'), violations = findings.filter(finding => !finding.isWarning).length, warnings = findings.length - violations;
  const counts = [violations ? counted(violations, 'violation') : '', warnings ? counted(warnings, 'warning') : ''].filter(Boolean).join(', ');
  $('h2', list).append(make('span', { class: 'count' }, counts));
  if (!findings.length) list.append(make('p', { class: 'none' }, 'None found.'));
  findings.forEach((finding, n) => {
    finding.card = make('article', { class: `finding${finding.isWarning ? ' warning' : ''}`, 'data-finding': n },
      make('button', { type: 'button', onclick: () => showFinding(n), 'aria-expanded': 'false' }, make('span', { class: 'kind' }, `${finding.isUnjudged ? 'Not checked: ' : ''}${finding.title}`), make('span', { class: 'text' }, ...withCode(finding.text))),
      make('div', { class: 'more' }, ...explanation(finding)));
    list.append(finding.card);
  });
  const others = findings.slice(SHOWN_AT_FIRST).map(finding => finding.card);
  if (others.length > 1) {
    for (const card of others) card.hidden = true;
    list.append(make('button', { type: 'button', class: 'all', onclick: showAllFindings }, `Show ${others.length} more`));
  }
  const { workload } = run.results, told = findings.filter(finding => finding.kind === 'lost-element').length;
  if (workload['lost-count'] > told) list.append(make('p', { class: 'none' }, `${counted(workload['lost-count'], 'element')} lost in total: ${clipped(workload.lost.join(', '), 160)}`));
}

function showAllFindings() {
  for (const { card } of findings) card.hidden = false;
  $('#anomalies .all')?.remove();
}

function explanation(finding) {
  const { evidence, parts, details } = finding, content = [];
  if (evidence?.steps) content.push(cycleGraph(evidence, parts));
  if (details.length) content.push(make('pre', { class: 'proof' }, details.join('\n')));
  if (parts.length) {
    content.push(make('ol', { class: 'parts' }, ...parts.map(part => make('li', {}, make('button', { type: 'button', onclick: () => showPart(finding, part), title: 'Show in the diagram' },
      make('span', { class: 'pin' }, String(part.number)), make('span', {}, `${part.role}, ${seconds(part.time)}`, part.row === undefined ? null : make('span', { class: 'op' }, `process ${run.ops.process[part.row]}: ${shortOp(part.row, 70)}`)))))));
  }
  const proof = evidence?.steps ? [make('pre', { class: 'proof' }, evidence.explanation)] : evidence?.['final-paths'] ? linearization(evidence) : [];
  if (proof.length) content.push(make('details', {}, make('summary', {}, 'Checker details'), ...proof));
  return content;
}

function linearization(evidence) {
  const previous = evidence['previous-ok'], content = [];
  content.push(make('h3', {}, 'Longest linearizable prefix'), make('p', {}, previous ? `It ends with operation ${previous.index}${run.imported ? '' : `, at ${timeText(previous.time / 1e6)}`}.` : 'It is empty: the first operation on the key fails the check.'));
  const paths = evidence['final-paths'].slice(0, 4);
  if (paths.length) content.push(make('h3', {}, `Orders that the checker tried next${evidence['final-paths'].length > paths.length ? ` (${paths.length} of ${evidence['final-paths'].length})` : ''}`));
  for (const path of paths) {
    content.push(make('ol', { class: 'path' }, ...path.flatMap(({ op, model }) => {
      if (model.msg !== undefined) return [make('li', { class: 'wrong', title: op ? `operation ${op.index}` : '' }, `✗ ${model.msg}`)];
      const state = make('li', { class: 'state', title: 'the value at this point' }, JSON.stringify(model.value));
      return op ? [make('li', { title: `operation ${op.index}, process ${op.process}` }, `${op.f} ${JSON.stringify(op.value?.[1] ?? op.value)}`), state] : [state];
    })));
  }
  return content;
}

// Shows a finding and takes all panes there; -1 puts it away.
function showFinding(n) {
  if (current >= 0) { findings[current].card.removeAttribute('aria-current'); $('button', findings[current].card).setAttribute('aria-expanded', 'false'); }
  current = n;
  marks = [];
  partInHand = null;
  if (n < 0) return;
  const finding = findings[n], { ops, messages } = run;
  if (finding.card.hidden) showAllFindings();
  finding.card.setAttribute('aria-current', 'true');
  $('button', finding.card).setAttribute('aria-expanded', 'true');
  // Tracing losses takes a pass over the journal, so it waits until the card is opened.
  if (!finding.losses) $('.more', finding.card).append(...finding.losses = finding.isWarning ? [] : lostMessages(finding));
  finding.card.scrollIntoView({ block: 'nearest' });
  marks = finding.parts;
  select({ kind: 'finding', id: n, turn: turnOfFinding(finding) });
  const { turn } = selection;
  if (turn !== undefined) requestAnimationFrame(() => approachLine(turn));
  if (finding.isHang && finding.messages.length) showHang(finding.messages);
  else if (finding.rows.length || finding.messages.length) {
    const ofMessage = m => [messages.sent[m], messages.fate[m] === FLYING ? messages.sent[m] : messages.ended[m]];
    const times = [...finding.rows.flatMap(row => [ops.invoked[row], endOfOp(row)]), ...finding.messages.flatMap(ofMessage)];
    const from = Math.min(...times), to = Math.max(...times), room = Math.max((to - from) * 0.3, roomFor(finding.rows));
    show(from - room, to + room);
  } else if (finding.time !== null) show(finding.time - surroundings(), finding.time + surroundings());
}

// The violations that show missing updates, which a hang is likely to explain.
const MISSING_UPDATES = new Set(['lost-element', 'impossible-sum', 'not-converged']);

/** The finding at which the page opens, or -1. @returns {number} */
function openingFinding() {
  const hang = findings.findIndex(finding => finding.isHang), [first] = findings;
  if (!first || first.isWarning) return hang;
  return hang >= 0 && MISSING_UPDATES.has(first.kind) ? hang : 0;
}

/** Shows the moment at which a chain of unanswered requests formed, rather than the timeouts that followed. @param {number[]} chain */
function showHang(chain) {
  const { sent, ended } = run.messages, from = Math.min(...chain.map(m => sent[m])), to = Math.max(...chain.map(m => ended[m]));
  const room = Math.max((to - from) * 0.3, axis.isOrder ? 3 : 1);
  show(from - room, to + room);
  scrollLogsTo(from);
}

// How much is shown on each side of a single moment.
const surroundings = () => axis.isOrder ? 20 : 500;

// As much time as a handful of operations take around here, so that one that takes none is seen among its neighbours.
function roomFor(rows) {
  if (axis.isOrder) return 10;
  if (!rows.length || !run.ops.count) return 50;
  const { ops } = run, around = 6, first = Math.max(0, Math.min(...rows) - around), last = Math.min(ops.count - 1, Math.max(...rows) + around);
  const gaps = (ops.invoked[last] - ops.invoked[first]) / Math.max(1, last - first);
  return Math.max(1, gaps * around * 0.5);
}

// Where a node broke what was to hold inside; of other findings none.
const INSIDE = new Set(['broken-assertion', 'broken-invariant', 'undecided-invariant']);
function turnOfFinding({ kind, messages: [m], parts: [part] }) {
  if (!INSIDE.has(kind) || !part || !run.turns.count) return undefined;
  return run.turns.handled[m] >= 0 ? run.turns.handled[m] : turnOfPart(part);
}
function turnOfPart({ role, time }) {
  const node = run.about.nodes.indexOf(role), turn = node < 0 ? -1 : lastTurnOf(run.turns, node, turnAt(run.turns, time));
  return turn < 0 ? undefined : turn;
}

function showPart(finding, part) {
  const { ops } = run, { row } = part, room = row === undefined ? surroundings() : Math.max(roomFor([row]), ops.outcome[row] === OPEN ? 0 : ops.completed[row] - ops.invoked[row]);
  const turn = row === undefined ? turnOfPart(part) : undefined;
  if (turn !== undefined) selectTurn(turn);
  partInHand = part;
  if (selection && run.turns.count) moment = momentOf(selection);
  scrollLogsTo(part.time);
  show(part.time - room, part.time + room);
}

function stepFinding(by) {
  if (!findings.length) return;
  showFinding(current < 0 ? (by > 0 ? 0 : findings.length - 1) : (current + by + findings.length) % findings.length);
}

// A cycle as a small graph: the transactions on a ring, an arrow for each step.

const svg = (tag, attributes = {}, ...children) => {
  const element = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children);
  return element;
};

function cycleGraph({ cycle, steps }, parts) {
  // A step between operations on logs is a list: the dependency and the key first.
  const edges = steps.map(step => Array.isArray(step) ? { type: step[0], key: step[1] } : step);
  const count = cycle.length, width = 330, tall = count === 2 ? 120 : count < 5 ? 200 : 250, middle = [width / 2, tall / 2], reach = [width / 2 - 62, tall / 2 - 28];
  const places = cycle.map((_, n) => { const angle = (count === 2 ? Math.PI : -Math.PI / 2) + n * 2 * Math.PI / count; return [middle[0] + reach[0] * Math.cos(angle), middle[1] + (count === 2 ? 0 : reach[1] * Math.sin(angle))]; });
  const graph = svg('svg', { class: 'cycle', viewBox: `0 0 ${width} ${tall}`, role: 'img', 'aria-label': cycle.map((op, n) => `T${n + 1} (operation ${op}) precedes T${(n + 1) % count + 1} by ${edges[n].type}`).join('; ') });
  const labels = [];
  edges.forEach((step, n) => {
    const [a, b] = [places[n], places[(n + 1) % count]], bend = count === 2 ? 33 : 16, length = Math.hypot(b[0] - a[0], b[1] - a[1]);
    const normal = [(b[1] - a[1]) / length, -(b[0] - a[0]) / length], control = [(a[0] + b[0]) / 2 + normal[0] * bend * (count === 2 ? 2 : 1), (a[1] + b[1]) / 2 + normal[1] * bend * (count === 2 ? 2 : 1)];
    const from = clipToBox(a, control), to = clipToBox(b, control), angle = Math.atan2(to[1] - control[1], to[0] - control[0]);
    const tip = [0.42, -0.42].map(turn => [to[0] - 9 * Math.cos(angle + turn), to[1] - 9 * Math.sin(angle + turn)]);
    const at = [(from[0] + 2 * control[0] + to[0]) / 4, (from[1] + 2 * control[1] + to[1]) / 4], key = step.key === undefined ? '' : ` ${JSON.stringify(step.key)}`;
    const text = clipped(step.type + key, 14), wide = text.length * 6.6 + 12;
    graph.append(svg('g', { class: step.type }, svg('path', { d: `M${from} Q${control} ${to}` }), svg('path', { d: `M${tip[0]} L${to} L${tip[1]}` })));
    labels.push(svg('g', { class: `label ${step.type}` }, svg('rect', { x: at[0] - wide / 2, y: at[1] - 10, width: wide, height: 20, rx: 10 }), svg('text', { x: at[0], y: at[1] + 4 }, text)));
  });
  cycle.forEach((op, n) => {
    const [x, y] = places[n], row = parts[n]?.row;
    const node = svg('g', { class: 'node' }, svg('rect', { x: x - 50, y: y - 20, width: 100, height: 40, rx: 8 }), svg('text', { x, y: y - 2 }, `T${n + 1}`), svg('text', { class: 'small', x, y: y + 13 }, `op ${op}${row === undefined ? '' : ` · p${run.ops.process[row]}`}`));
    graph.append(node);
  });
  graph.append(...labels);
  return graph;
}

// Where the way from the middle of a box to a point leaves the box.
function clipToBox([x, y], [towardX, towardY]) {
  const dx = towardX - x, dy = towardY - y, factor = Math.min(52 / Math.abs(dx || 1e-9), 22 / Math.abs(dy || 1e-9));
  return [x + dx * Math.min(1, factor), y + dy * Math.min(1, factor)];
}
