// From event to event of the nodes, and why a field is what it is.

const MOST_CAUSES = 60, MOST_CHANGES = 8;
const MOST_IN_SIGHT = 5000, AROUND = 100;   // turns: among more a step is not seen, and drawing them takes longer than a step may

const nodeOfTurn = t => run.about.nodes[run.turns.node[t]];
const messageOfTurn = t => run.turns.cause[t] < 0 ? null : run.turns.cause[t];

// The mark that tells what came of a start, a stop or a request to swap.
const markOfCause = t => [START, END, SWAP].includes(run.turns.cause[t]) ? marksOfTurn(t)[0] : undefined;

function shortTurn(t) {
  const node = nodeOfTurn(t), m = messageOfTurn(t), { messages } = run;
  if (m !== null) return `${node} handled ${labelOf(m) || 'a message'} from ${run.names[messages.src[m]]}`;
  if (markOfCause(t)) return `${node}: ${markOfCause(t).label}`;
  return { [START]: `${node} started`, [TIMER]: `a timer fired on ${node}`, [SWAP]: `${node} was asked to swap its plugin`, [END]: `${node} stopped`, [SYNC]: `${node} completed a disk sync` }[run.turns.cause[t]];
}

// A finding stays in hand while one looks around it.
function selectTurn(turn, why) {
  if (turn < 0 || turn >= run.turns.count) return;
  select({ ...(selection?.kind === 'finding' ? { kind: 'finding', id: selection.id } : { kind: 'turn', id: turn }), turn, why });
  // Once they are drawn: the states of another event may take more room.
  requestAnimationFrame(() => approachLine(turn));
  const { time, count } = run.turns;
  if (turnAt(run.turns, view.to) - turnAt(run.turns, view.from) <= MOST_IN_SIGHT) return approach(time[turn]);
  const room = Math.max(time[turn] - time[Math.max(0, turn - AROUND)], time[Math.min(count - 1, turn + AROUND)] - time[turn]);
  show(time[turn] - room, time[turn] + room);
}

// Where a step begins: with the moment of which the states are shown. If that is out of sight, or the end of the run because
// nobody has chosen any, the step leads to what is in sight.
function beginning(by) {
  const { time, count } = run.turns, isInSight = time[moment] >= view.from && time[moment] <= view.to;
  if (isInSight && (selection || moment < count - 1)) return moment;
  return by > 0 ? turnAt(run.turns, view.from) : turnAt(run.turns, view.to) + 1;
}

function stepTurn(by) { if (run.turns.count) selectTurn(Math.min(run.turns.count - 1, Math.max(0, beginning(by) + by))); }

// The next or the previous one of some sorted turns.
function neighbour(turns, now, by) {
  const at = lastUntil(turns, now);
  return turns[by > 0 ? at + 1 : turns[at] === now ? at - 1 : at];
}

// Another event of the same node.
function stepOwn(by) {
  const { of, node } = run.turns, own = of[node[Math.max(0, moment)]];
  if (own) selectTurn(neighbour(own, beginning(by), by) ?? -1);
}

// Another change of the field in hand, or of the first pinned one on any node.
function stepChange(by) {
  const path = field?.path ?? (pins.length ? JSON.parse(pins[0]) : null);
  if (!path || !run.turns.count) return;
  const now = beginning(by), histories = historyOf(run.turns, path), places = (field ? [histories[field.node]] : histories)
    .map(({ turns }) => neighbour(turns, now, by)).filter(turn => turn !== undefined);
  if (places.length) selectTurn(by > 0 ? Math.min(...places) : Math.max(...places));
}

// Takes a field in hand, goes to its last change, and tells what led to it.
function explain({ node, path }) {
  field = { node, path };
  const turn = lastChangeOf(run, node, path, moment);
  if (turn < 0) showMoment(); else selectTurn(turn, whyOf(field, turn));
}

function whyOf({ node, path }, turn) {
  const steps = [];
  for (const step of causesOf(run, turn)) if (steps.push(step) === MOST_CAUSES) break;
  return { node, path, steps };
}

// The field in hand; without one the first pinned one, of the node whose turn it was.
function explainInHand() {
  if (field) explain(field);
  else if (pins.length && moment >= 0) explain({ node: run.turns.node[moment], path: JSON.parse(pins[0]) });
}

// The messages that a turn is about: those on the way to it, or its own.
function messagesOfTurn({ turn, why }) {
  if (why) return why.steps.map(({ message }) => message).filter(m => m !== null);
  const { from, to } = run.turns, m = messageOfTurn(turn), sent = Array.from({ length: to[turn] - from[turn] }, (_, n) => from[turn] + n);
  return m === null ? sent : [m, ...sent];
}

// Where the selected event is, on its node's line.
function paintTurn(context, area) {
  const row = moment >= 0 && selection && turnOfSelection(selection) >= 0 ? run.rows[run.rowOf[run.names.indexOf(nodeOfTurn(moment))]] : null;
  if (!row) return;
  context.fillStyle = colours.panel; context.strokeStyle = colours.focus; context.lineWidth = 2.5;
  context.beginPath(); context.arc(area.x(run.turns.time[moment]), row.y - area.top, 5.5, 0, 7); context.fill(); context.stroke();
  labelLayout.reserve(area.x(run.turns.time[moment]), row.y - area.top, 6);
}

function aboutTurn({ turn, why }) {
  const { turns } = run, m = messageOfTurn(turn), sent = turns.to[turn] - turns.from[turn], node = nodeOfTurn(turn);
  return [why ? question(why) : `${node} at ${seconds(turns.time[turn])}`,
    why ? listOfCauses(why, turn) : null,
    facts([
      ['event', markOfCause(turn) ? null : shortTurn(turn)], ['message', m === null ? null : link(titleOf(m), () => select({ kind: 'message', id: m }))],
      ...marksOfTurn(turn).map(mark => [mark === markOfCause(turn) ? 'event' : 'outcome', link(mark.label, () => showIncident(incidentOfMark(mark)))]),
      ['sent', sent ? link(counted(sent, 'message'), () => select({ kind: 'message', id: turns.from[turn] })) : 'nothing'],
    ]), ...differencesOf(turn), ...(m === null ? [] : bodyElements(m))];
}

const question = ({ node, path, steps }) =>
  `Why ${run.about.nodes[node]} has ${nameOfField(path)} ${clipped(told(valueAt(stateAfter(run.turns, node, steps[0].turn), path)), 24)}`;

function listOfCauses({ steps }, turn) {
  const last = steps[steps.length - 1], { messages } = run;
  const items = steps.map(step => make('li', {}, make('button', { type: 'button', 'aria-current': step.turn === turn, onclick: () => selectTurn(step.turn, selection.why) },
    make('time', {}, seconds(run.turns.time[step.turn])), make('span', {}, shortTurn(step.turn), make('small', {}, shortChange(step.turn))))));
  if (last.message !== null && run.isClient[messages.src[last.message]]) {
    const op = messages.op[last.message], what = op < 0 ? titleOf(last.message) : `${run.names[messages.src[last.message]]} requested ${shortOp(op, 40)}`;
    items.push(make('li', {}, make('button', { type: 'button', onclick: () => select({ kind: 'message', id: last.message }) }, make('time', {}, seconds(messages.sent[last.message])), make('span', {}, what))));
  } else if (steps.length === MOST_CAUSES) items.push(make('li', { class: 'none' }, 'earlier events are omitted'));
  return make('ol', { class: 'causes' }, ...items);
}

// The fields that a difference changes, with what they were and are.
function changedFields(before, difference, path = []) {
  if (difference === undefined) return [];
  if (!Array.isArray(difference)) return Object.keys(difference).flatMap(key => changedFields(before?.[key], difference[key], [...path, key]));
  if (difference.length > 2) return [{ path, old: Array.isArray(before) ? before.slice(difference[0], difference[0] + difference[1]) : undefined, now: difference[2], from: difference[0] }];
  const [now] = difference, isWhole = !path.length && typeof (now ?? before) === 'object';
  if (!isWhole) return [{ path, old: before, now }];
  return Object.keys(now ?? before ?? {}).map(key => ({ path: [key], old: before?.[key], now: now?.[key] }));
}

// The two turns whose states show what a turn did. A restart goes from the last state before the crash to the one after `init`,
// or else to the first one. Without one, the node crashed again first.
function turnsAround(turn) {
  const { turns, messages, types } = run, node = turns.node[turn], own = turns.of[node], at = lastUntil(own, turn);
  if (turns.cause[turn] !== START || at === 0) return [turn - 1, turn];
  const hasState = t => stateAfter(turns, node, t) !== undefined, end = own.subarray(at + 1).findIndex(t => turns.cause[t] === END || turns.cause[t] === START);
  const life = own.subarray(at, end < 0 ? own.length : at + 1 + end), init = life.findIndex(t => types[messages.type[turns.cause[t]]] === 'init');
  return [own.subarray(0, at).findLast(hasState) ?? -1, life.subarray(Math.max(0, init)).find(hasState)];
}

// The difference between two states, in the form of a recorded one.
function differenceOf(before, after) {
  if (written(before) === written(after)) return undefined;
  if (!isObject(before) || !isObject(after)) return after === undefined ? [] : [after];
  const members = Object.keys({ ...before, ...after }).map(key => [key, differenceOf(before[key], after[key])]);
  const changed = members.filter(([, difference]) => difference !== undefined);
  return changed.length ? Object.fromEntries(changed) : undefined;
}

// Where many members of a field differ, the field is told as a whole.
function changedShortly(turn) {
  const [first, last] = turnsAround(turn), [before, after] = [first, last].map(t => stateAfter(run.turns, run.turns.node[turn], t));
  const difference = run.turns.cause[turn] === START ? differenceOf(before, after) : changeOf(run.turns, turn), all = changedFields(before, difference), shown = [];
  for (const change of all) {
    const [key] = change.path, isMany = all.filter(({ path }) => path[0] === key).length > 3;
    if (!isMany) shown.push(change);
    else if (!shown.some(({ path }) => path[0] === key)) shown.push({ path: [key], old: before?.[key], now: after?.[key] });
  }
  return { shown: shown.map(fromFirstChange), after, difference };
}

// Two long lists are shown from where they differ, because their texts are cut short.
function fromFirstChange(change) {
  const { path, old, now, from } = change;
  if (from !== undefined || !Array.isArray(old) || !Array.isArray(now)) return change;
  const first = old.findIndex((item, n) => written(item) !== written(now[n])), same = first < 0 ? old.length : first;
  return same < 10 ? change : { path, old: old.slice(same), now: now.slice(same), from: same };
}
const shortChange = turn => changeTexts(turn).join('; ');
/** @param {number} turn @returns {boolean} */
const isChangeUnknown = turn => run.turns.cause[turn] !== END && turnsAround(turn).some(at => at === undefined || isStateOmitted(run.turns, run.turns.node[turn], at));
function changeTexts(turn) {
  if (!run.turns.ofChange.length) return [];
  if (isChangeUnknown(turn)) return ['changes not recorded'];
  const text = value => value === undefined ? 'unset' : clipped(typeof value === 'object' ? compact(value) : told(value), 120);
  const describe = ({ path, old, now, from }) => {
    const name = nameOfField(path);
    if (from === undefined) return `${name} ${old === undefined ? '=' : `${text(old)} →`} ${text(now)}`;
    if (old?.length === 1 && now.length === 1) return `${name}[${from}] ${text(old[0])} → ${text(now[0])}`;
    return old?.length ? `${name}[${from}…] ${text(old)} → ${text(now)}` : `${name}[${from}${now.length > 1 ? '…' : ''}] = ${text(now.length > 1 ? now : now[0])}`;
  };
  const all = run.turns.cause[turn] === END ? [] : changedShortly(turn).shown.map(describe);
  return all.length > MOST_CHANGES ? [...all.slice(0, MOST_CHANGES - 1), `${all.length - MOST_CHANGES + 1} more`] : all;
}

// A node's state before and after a turn: what differs, and folded what does not.
function differencesOf(turn) {
  const { turns } = run, node = nodeOfTurn(turn), isRestart = turns.cause[turn] === START && turns.of[turns.node[turn]][0] !== turn;
  if (!turns.ofChange.length) return [];
  if (isChangeUnknown(turn)) return [make('p', { class: 'note' }, `The changes to the state of ${node} were not recorded here. Replay the run with --inspect to see them.`)];
  const { shown, after, difference: change } = changedShortly(turn);
  if (change === undefined) return [make('p', { class: 'note' }, `The state of ${node} ${isRestart ? 'is the same as before the crash' : 'did not change'}.`)];
  const size = value => typeof value === 'object' && told(value).length > 300 ? ` (${counted(Object.keys(value).length, 'item')})` : '';
  const text = value => value === undefined ? '–' : clipped(told(value), 300) + size(value);
  const rows = shown.map(({ path, old, now, from }) => make('tr', {}, make('th', { scope: 'row' }, `${nameOfField(path)}${from === undefined ? '' : ` from ${from}`}`),
    make('td', { class: 'old' }, from !== undefined && !old?.length ? '–' : text(old)), make('td', { class: 'new' }, from !== undefined && !now.length ? '–' : text(now))));
  const same = Object.entries(typeof after === 'object' && after !== null ? after : {}).filter(([key]) => !touches(change, [key]));
  return [
    make('table', { class: 'differences' }, make('tr', {}, make('th', {}, node), make('th', {}, isRestart ? 'before the crash' : 'before'), make('th', {}, isRestart ? 'after the restart' : 'after')), ...rows),
    same.length ? make('details', {}, make('summary', {}, `${counted(same.length, 'unchanged field')}`), make('pre', {}, same.map(([key, value]) => `${key}: ${clipped(told(value), 300)}`).join('\n'))) : null,
  ];
}
