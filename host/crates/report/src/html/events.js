// The Events pane: the diagram as a table, with each message's content and the state change that it caused.
// It accompanies the event-order axis.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

const MOST_EVENT_ROWS = 300;

function makeEvents() {
  const status = make('span', { class: 'status' }), rows = make('tbody');
  const head = make('thead', {}, make('tr', {}, ...['time', 'node', 'event', 'state change', 'sent'].map(name => make('th', { scope: 'col' }, name))));
  const scroll = make('div', { class: 'events', tabindex: 0, 'data-pane': 'events', 'aria-label': 'Events' }, make('table', {}, head, rows));
  const section = make('section', { class: 'pane', id: 'pane-events' }, make('header', {}, make('h2', {}, 'Events'), status), scroll);
  $('#panes').append(section);
  let listed = '', scrolledTo = null;
  const redraw = () => {
    if (!axis.isOrder) return;
    const [first, last] = stepsInView(), chosen = selectedStep();
    const from = Math.max(first, Math.min(chosen - MOST_EVENT_ROWS / 2, last - MOST_EVENT_ROWS)), to = Math.min(last, from + MOST_EVENT_ROWS);
    status.textContent = `${counted(last - first, 'event')} in view${to - from < last - first ? `; zoom in to list more than ${to - from}` : ''}`;
    const wanted = [axis.version, from, to].join();
    if (listed !== wanted) rows.replaceChildren(...axis.steps.slice(from, to).map(eventRow));
    listed = wanted;
    for (const [n, row] of [...rows.children].entries()) row.classList.toggle('on', from + n === chosen);
    // If a finding has no row of its own, the list goes to the first of its messages.
    const isRelated = (/** @type {Step} */ step) => related?.of[run.events.message[step.event]] >= 2;
    const row = rows.children[chosen >= 0 ? chosen - from : axis.steps.slice(from, to).findIndex(isRelated)];
    if (row && scrolledTo !== selection) {
      const top = row.offsetTop - head.offsetHeight;
      if (chosen < 0 || top < scroll.scrollTop || row.offsetTop + row.offsetHeight > scroll.scrollTop + scroll.clientHeight) scroll.scrollTop = top - scroll.clientHeight / 4;
    }
    scrolledTo = selection;
  };
  panes.push({ name: 'events', step: stepEvent, redraw });
}

/** @param {Step} step @returns {number} */
const positionOfStep = ({ event, turn, mark }) => mark ? mark.position : turn >= 0 ? run.turns.time[turn] : run.events.time[event];

/** @returns {number[]} the first step in view, and the one after the last */
function stepsInView() {
  const first = axis.steps.findIndex(step => positionOfStep(step) >= view.from);
  return first < 0 ? [0, 0] : [first, Math.max(first, axis.steps.findLastIndex(step => positionOfStep(step) <= view.to) + 1)];
}

/** @returns {number} the step of the selection, or -1 */
function selectedStep() {
  const turn = ['finding', 'log'].includes(selection?.kind) ? turnOfSelection(selection) : selection?.turn;
  if (turn >= 0) return axis.steps.findIndex(step => step.turn === turn);
  if (selection?.kind === 'mark') return axis.steps.findIndex(step => step.mark?.id === selection.id);
  return selection?.kind === 'message' ? axis.steps.findIndex(step => run.events.message[step.event] === selection.id) : -1;
}

/** @param {Step} step */
function selectStep({ event, turn, mark }) {
  if (mark) return showIncident(incidentOfMark(mark));
  if (turn >= 0) return selectTurn(turn);
  select({ kind: 'message', id: run.events.message[event] });
  approach(run.events.time[event]);
}

/** @param {number} by */
function stepEvent(by) {
  const chosen = selectedStep(), [first, last] = stepsInView();
  const next = chosen >= 0 ? chosen + by : by > 0 ? first : last - 1;
  if (axis.steps[next]) selectStep(axis.steps[next]);
}

/** @param {Step} step @returns {HTMLElement} */
function eventRow(step) {
  if (step.mark) {
    const cells = [[seconds(step.mark.position)], [run.about.nodes[step.mark.node]], markEvent(step.mark), [], []];
    return make('tr', { onclick: () => selectStep(step) }, ...cells.map(content => make('td', {}, ...content)));
  }
  const { events, messages, names, turns } = run, { event, turn } = step, m = events.message[event], isLost = events.kind[event] > 1;
  const node = turn >= 0 ? nodeOfTurn(turn) : names[(isLost ? messages.src : messages.dest)[m]];
  const hasNoEffect = turn >= 0 && event >= 0 && turns.ofChange.length > 0 && turns.change[turn] < 0;
  const changes = hasNoEffect ? ['none'] : turn >= 0 ? changeTexts(turn) : [];
  return make('tr', { class: isLost ? 'lost' : '', onclick: () => selectStep(step) },
    make('td', {}, seconds(positionOfStep(step))), make('td', {}, node),
    make('td', {}, ...event >= 0 ? messageEvent(event) : nodeEvent(turn), ...marksOfTurn(turn).map(mark => make('div', {}, ...markEvent(mark)))),
    make('td', { class: hasNoEffect ? 'none' : '' }, ...changes.map(text => make('span', {}, text))),
    make('td', {}, turn >= 0 ? sentBy(turn) : ''));
}

/** A delivery or a loss. @param {number} event @returns {(string | HTMLElement)[]} */
function messageEvent(event) {
  const { events, messages, names } = run, m = events.message[event], label = make('b', {}, labelOf(m) || 'message');
  const isDuplicate = messages.again.get(m)?.event === event, op = messages.op[m];
  const content = op >= 0 && run.ops.messages[op].at(-1) === m && run.isClient[messages.dest[m]] ? shortOp(op, 200) : summaryOf(m);
  const words = events.kind[event] > 1 ? [label, ` to ${names[messages.dest[m]]} ${lossOf(run.reasons[events.kind[event] - 2])}`]
    : [label, ` from ${names[messages.src[m]]}${isDuplicate ? ' (duplicate)' : ''}`];
  return [...words, ' ', make('code', {}, clipped(content, 400))];
}

/** @param {LaneMark} mark @returns {(string | HTMLElement)[]} */
const markEvent = mark => [make('b', {}, mark.label), ' ', ...withCode(clipped(mark.note, 400))];

/** An event that no message caused, unless its mark names it. @param {number} turn @returns {(string | HTMLElement)[]} */
function nodeEvent(turn) {
  if (markOfCause(turn)) return [];
  return [{ [START]: 'start', [TIMER]: 'timer', [SYNC]: 'disk sync completed', [END]: 'stop', [SWAP]: 'swap requested' }[run.turns.cause[turn]]];
}

/** The messages that a turn sent, grouped by label. @param {number} turn @returns {string} */
function sentBy(turn) {
  const { turns, messages, names } = run, receivers = new Map();
  for (let m = turns.from[turn]; m < turns.to[turn]; m++) {
    if (!filter.idle && messages.idle[m]) continue;
    if (!receivers.has(labelOf(m))) receivers.set(labelOf(m), []);
    receivers.get(labelOf(m)).push(names[messages.dest[m]]);
  }
  return clipped([...receivers].map(([label, all]) => `${label} → ${all.join(', ')}`).join('; '), 200);
}
