// What each node held at a moment: that of the selected event, or the time under the pointer. Fields are rows and nodes are
// columns, so that one sees who differs. What a node's last event changed is marked.

let moment = -1;        // the last turn that has happened
let field = null;       // { node, path } in hand: the keys are about it
const opened = new Set();   // paths whose members have rows of their own, as JSON

const MOST_MEMBERS = 30;    // of a list or an object, those that have a row; of a list the last ones

function makeState() {
  const { turns, about } = run, header = make('header', {}, make('h2', {}, 'State'), make('span', { class: 'status' }));
  const section = make('section', { class: 'pane', id: 'pane-state' }, header);
  $('#panes').append(section);
  if (!turns.changes.starts[1]) {
    $('.status', header).textContent = whyNoStates(turns, about);
    return;
  }
  section.classList.add('full');
  const steps = [['‹', 'Previous event of any node (E)', () => stepTurn(-1)], ['›', 'Next event of any node (e)', () => stepTurn(1)]];
  header.append(make('div', { class: 'steps' }, ...steps.map(([sign, title, act]) => make('button', { type: 'button', title, 'aria-label': title, onclick: act }, sign))));
  const table = make('table', { role: 'grid', style: `min-width:${156 + 112 * about.nodes.length}px; max-width:${156 + 320 * about.nodes.length}px` }), scroll = make('div', { class: 'states', tabindex: 0, 'data-pane': 'state', 'aria-label': 'State of each node' }, table);
  section.append(scroll);
  table.addEventListener('click', event => {
    const cell = event.target.closest('[data-path]');
    if (!cell) return;
    const path = JSON.parse(cell.dataset.path);
    if (event.target.closest('.pinner')) togglePin(path);
    else if (cell.dataset.node !== undefined) explain({ node: +cell.dataset.node, path });
    else if (event.target.closest('.opener')) toggleMembers(path);
  });
  scroll.addEventListener('keydown', moveField);
  $('#panes').addEventListener('pointermove', event => {
    if (!selection && event.target.tagName === 'CANVAS') follow(event);
  });
  panes.push({ name: 'state', step: stepTurn, redraw: showMoment });
  moment = turnAt(turns, view.to);
}

// A run that is not valid has been looked into, if that was possible.
function whyNoStates(turns, { replay }) {
  if (/ --(bin|real-time)\b/.test(replay)) return 'Node state is only available for plugins in the simulator.';
  return turns.count || run.results['valid?'] !== true ? 'No node state was captured. To show its state here, a plugin must export `inspect`.'
    : 'To see node state and disk syncs, run the test again with --inspect.';
}

function toggleMembers(path) {
  const key = JSON.stringify(path);
  if (!opened.delete(key)) opened.add(key);
  showMoment();
}

// The time under the pointer, without drawing the panes again.
let isFollowing = false;
function follow(event) {
  const pane = panes.find(({ canvas }) => canvas === event.target), x = event.clientX - event.target.getBoundingClientRect().left;
  if (!pane?.area?.time || x < LEFT || event.target.id === 'overview') return;
  moment = turnAt(run.turns, pane.area.time(x));
  if (isFollowing) return;
  isFollowing = true;
  requestAnimationFrame(() => { isFollowing = false; showMoment(); });
}

// The moment of what is selected: after the turn that handled it.
function momentOf({ kind, id, turn }) {
  const { turns, messages, ops, logs } = run;
  const own = turnOfSelection({ kind, id, turn });
  // A node has no state yet when it restarts.
  if (own >= 0) return kind === 'mark' ? turnsAround(own)[1] ?? own : own;
  if (kind === 'message') return turnAt(turns, messages.sent[id]);
  if (kind === 'mark') return turnAt(turns, run.marks[id].position);
  if (kind === 'fault') return turnAt(turns, run.bands[id].from);
  if (kind === 'op') return turnAt(turns, endOfOp(id));
  if (kind === 'log') return turnAt(turns, logs.time[id]);
  return findings[id].time === null ? moment : turnAt(turns, findings[id].time);
}

// The rows: all fields of any node, and the members of those that are open.
function rowsOf(states, path = [], depth = 0) {
  const keys = new Set(), inner = states.map(state => valueAt(state, path));
  for (const value of inner) if (typeof value === 'object' && value !== null) for (const key of Object.keys(value)) keys.add(key);
  const all = [...keys], isList = inner.some(Array.isArray), shown = all.length <= MOST_MEMBERS ? all : isList ? all.slice(-MOST_MEMBERS) : all.slice(0, MOST_MEMBERS);
  const rows = shown.flatMap(key => {
    const own = [...path, key], isOpen = opened.has(JSON.stringify(own)), hasMembers = inner.some(value => typeof value?.[key] === 'object' && value[key] !== null);
    return [{ path: own, depth, isOpen, hasMembers }, ...(isOpen && hasMembers ? rowsOf(states, own, depth + 1) : [])];
  });
  if (shown.length < all.length) rows.splice(isList ? 0 : rows.length, 0, { omitted: all.length - shown.length, depth });
  return rows;
}

const written = value => JSON.stringify(value, (_, inner) => typeof inner === 'bigint' ? String(inner) : inner);
// As people write it: words without quotes.
function told(value) {
  if (value === undefined) return '';
  return typeof value === 'string' && /^[\p{L}][\p{L}\d _.:-]*$/u.test(value) ? value : typeof value === 'bigint' ? String(value) : written(value);
}

function showMoment() {
  const pane = $('#pane-state.full');
  if (!pane || !isInSight(pane)) return;
  const { turns, about } = run;
  if (selection) moment = momentOf(selection);
  const columns = about.nodes.map((name, node) => {
    const last = lastTurnOf(turns, node, moment), state = stateAfter(turns, node, last), change = last < 0 || isChangeUnknown(last) ? undefined : changeOf(turns, last);
    return { name, node, last, state, change, before: change && stateBefore(turns, last) };
  });
  const isLate = run['turns-omitted'] && moment === turns.count - 1;
  const notes = `${isLate ? '; later events are omitted from this file' : ''}${selection ? ' (press Esc to follow the pointer)' : ''}`;
  $('.status', pane).textContent = moment < 0 ? 'before the first event' : `at ${seconds(turns.time[moment])}, after ${shortTurn(moment)}${notes}`;
  const heads = columns.map(column => make('th', { scope: 'col', class: `${turns.node[moment] === column.node && moment >= 0 ? 'now ' : ''}${endOf(column) ? 'ended' : ''}` }, column.name, make('small', {}, conditionOf(column))));
  // What has no fields: a number, or why a state cannot be shown.
  const rows = rowsOf(columns.map(({ state }) => state)), isBare = state => state !== undefined && (state === null || typeof state !== 'object' || !rows.length);
  const bare = !rows.length || columns.some(({ state }) => isBare(state)) ? [make('tr', {}, make('th', {}), ...columns.map(({ state }) => make('td', { class: state === undefined ? 'down' : 'bare' }, isBare(state) ? clipped(told(state), 200) : '')))] : [];
  $('table', pane).replaceChildren(make('thead', {}, make('tr', {}, make('th', {}), ...heads)), make('tbody', {}, ...bare, ...rows.map(row => rowOfField(row, columns))));
}

// How and when a node ended that is down. One that died by itself has no turn for it: it was in the middle of another.
function endOf({ last }) {
  const { turns } = run;
  if (turns.cause[last] === END) return `down since ${seconds(turns.time[last])}`;
  return marksOfTurn(last).some(({ kind }) => kind === 'death') ? `died at ${seconds(turns.time[last])}` : '';
}

// Down, paused, or how long ago its last event was.
function conditionOf({ name, last, state }) {
  const { turns } = run, now = turns.time[moment];
  if (last < 0) return 'not started';
  const end = endOf({ last });
  if (end) return end;
  if (run.bands.some(band => band.family === 'pause' && band.nodes.has(name) && band.from <= now && band.to > now)) return 'paused';
  if (state === undefined) return 'no state yet';
  return clockAt(now) - clockAt(turns.time[last]) < INSTANT ? 'now' : `${elapsed(turns.time[last], now)} ago`;
}

function rowOfField({ path, depth, isOpen, hasMembers, omitted }, columns) {
  const indent = `padding-left:${10 + depth * 12}px`;
  if (omitted) return make('tr', { class: 'omitted' }, make('th', { style: indent }, `… ${omitted.toLocaleString('en')} more`));
  const key = JSON.stringify(path), isPinned = pins.includes(key), name = path[path.length - 1];
  const pin = make('button', { type: 'button', tabindex: -1, class: `pinner${isPinned ? ' on' : ''}`, title: isPinned ? 'Unpin this field' : 'Pin this field to plot it over time', 'aria-label': `Pin ${name}`, 'aria-pressed': isPinned }, isPinned ? 'pinned' : 'pin');
  const label = hasMembers ? make('button', { type: 'button', tabindex: -1, class: 'opener', 'aria-expanded': isOpen }, `${isOpen ? '▾' : '▸'} ${name}`) : name;
  return make('tr', {}, make('th', { scope: 'row', 'data-path': key, style: indent }, label, pin), ...columns.map(column => cellOf(column, path, key, isOpen)));
}

// Lists grow at the end, so that is the part to show.
const endOfList = (text, most) => text.length > most ? `…${text.slice(1 - most)}` : text;

function cellOf({ node, state, change, before }, path, key, isOpen) {
  if (state === undefined) return make('td', { class: 'down' });
  const value = valueAt(state, path), isChanged = touches(change, path), isComposite = typeof value === 'object' && value !== null;
  const isInHand = field?.node === node && JSON.stringify(field.path) === key, old = isChanged && !isComposite ? valueAt(before, path) : undefined;
  const text = isOpen && isComposite ? `${counted(Object.keys(value).length, 'entry', 'entries')}` : isComposite && (Array.isArray(value) || sequenceOf(value)) ? endOfList(told(value), 40) : clipped(told(value), 60);
  const content = old === undefined || old === value ? [text] : [make('s', {}, clipped(told(old), 16)), ' ', text];
  return make('td', { 'data-path': key, 'data-node': node, class: `${isChanged ? 'changed ' : ''}${isInHand ? 'in-hand' : ''}`, title: 'Show the events that led to this value' }, ...content);
}

// Up and down from field to field, left and right from node to node; Enter asks why, Space pins, o opens.
function moveField(event) {
  const lines = [...$('#pane-state').querySelectorAll('tbody tr')].map(line => [...line.querySelectorAll('td[data-node]')]).filter(line => line.length);
  const by = { ArrowUp: [-1, 0], ArrowDown: [1, 0], ArrowLeft: [0, -1], ArrowRight: [0, 1] }[event.key];
  if (by && lines.length) {
    const isInHand = cell => cell.classList.contains('in-hand'), line = lines.findIndex(line => line.some(isInHand)), place = line < 0 ? -1 : lines[line].findIndex(isInHand);
    const next = line < 0 ? lines[0][0] : (lines[line + by[0]] ?? lines[line])[place + by[1]] ?? lines[line][place];
    field = { node: +next.dataset.node, path: JSON.parse(next.dataset.path) };
    showMoment();
    $('#pane-state .in-hand')?.scrollIntoView({ block: 'nearest', inline: 'nearest' });
  } else if (event.key === 'Enter' && field) explain(field);
  else if (event.key === ' ' && field) togglePin(field.path);
  else if (event.key === 'o' && field) toggleMembers(field.path);
  else return;
  event.preventDefault();
  event.stopPropagation();
}
