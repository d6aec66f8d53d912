// The horizontal axis: virtual time, or event order, which gives each event its own column.
// The times in `run` and `view` are positions on the current axis, so panes draw the same way on both. `clockAt` and
// `positionAt` convert between positions and milliseconds.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

/** Two times closer than this, half a nanosecond, are the same instant. */
const INSTANT = 5e-7;

/**
 * @typedef {{ events: Float64Array, turns: Float64Array, invoked: Float64Array, completed: Float64Array,
 *   logs: Float64Array, begin: number, end: number }} Positions
 * @typedef {{ event: number, turn: number, mark?: LaneMark }} Step A journal event, a node's turn, or both.
 *   An absent one is -1. A step with neither is a mark without a recorded turn.
 */
const axis = {
  isOrder: false,
  /** @type {Positions} Positions on the time axis. */
  times: null,
  /** @type {number[]} The time of each column. */
  clocks: [],
  /** @type {Step[]} The events that pass the filters, in order, without syncs that led to nothing. */
  steps: [],
  /** Changes whenever positions do. */
  version: 0,
};

/** @param {number} position @returns {number} milliseconds since the load began */
function clockAt(position) {
  if (!axis.isOrder) return position;
  const { clocks } = axis, within = Math.min(Math.max(position, 0), clocks.length - 1), index = Math.floor(within);
  return within === index ? clocks[index] : clocks[index] + (within - index) * (clocks[index + 1] - clocks[index]);
}

/**
 * The position of a time. Several columns may share it: `side` picks one.
 * @param {number} ms @param {'first' | 'last'} side @returns {number}
 */
function positionAt(ms, side = 'first') {
  if (!axis.isOrder) return ms;
  const { clocks } = axis, first = lower(clocks, ms - INSTANT), after = upper(clocks, ms + INSTANT);
  if (first < after) return side === 'first' ? first : after - 1;
  if (first === 0 || first === clocks.length) return Math.max(0, first - 1);
  // Times are sums of fractions. Rounding to nanoseconds gives one instant one position.
  return first - 1 + (Math.round(ms * 1e6) / 1e6 - clocks[first - 1]) / (clocks[first] - clocks[first - 1]);
}

/** Switches the axis, or lays it out again after a filter has changed. The view keeps its span of time. @param {boolean} isOrder */
function setAxis(isOrder) {
  const { events, turns, ops, logs } = run;
  const isWhole = view.to - view.from >= (view.most - view.least) * 0.999, from = clockAt(view.from), to = clockAt(view.to);
  axis.times ??= { events: events.time, turns: turns.time, invoked: ops.invoked, completed: ops.completed, logs: logs.time, begin: run.begin, end: run.end };
  axis.isOrder = isOrder;
  axis.version++;
  const positions = isOrder ? eventOrder(axis.times) : axis.times;
  [events.time, turns.time, logs.time] = [positions.events, positions.turns, positions.logs];
  Object.assign(ops, { invoked: positions.invoked, completed: positions.completed, longest: undefined });
  Object.assign(run, { begin: positions.begin, end: positions.end });
  placeMessages(run.messages, events.time);
  placeLaneMarks();
  readFaults();
  if (isOrder) addMarksToSteps();
  layRows();
  if (selection) related = relate(selection);
  const margin = isOrder ? 1 : (run.end - run.begin) * 0.01 + 1e-3;
  Object.assign(view, { least: run.begin - margin, most: run.end + margin });
  if (isWhole) showAll(); else show(positionAt(from), positionAt(to, 'last'));
}

/** Lists the marks that have no turn among the events. */
function addMarksToSteps() {
  const rest = run.marks.filter((/** @type {LaneMark} */ mark) => mark.turn === undefined && nodePasses(mark.node));
  if (filter.type >= 0 || filter.hits || !rest.length) return;
  axis.steps = axis.steps.concat(rest.map(mark => ({ event: -1, turn: -1, mark }))).sort((one, other) => positionOfStep(one) - positionOfStep(other));
}

/** Assigns the columns. An event that is filtered out takes no room. @param {Positions} times @returns {Positions} */
function eventOrder(times) {
  const { events, messages, turns } = run, extras = otherMoments(times), clocks = [times.begin];
  const ofEvent = new Float64Array(events.count), ofTurn = new Float64Array(turns.count);
  axis.clocks = clocks;
  axis.steps = [];
  let actor = -1, extra = 0, turn = 0;
  /** @param {number} ms @param {number} participant */
  const addColumn = (ms, participant) => {
    while (extras[extra] <= ms + INSTANT) clocks.push(Math.max(extras[extra++], clocks.at(-1)));
    clocks.push(Math.max(ms, clocks.at(-1)));
    actor = participant;
  };
  const addTurn = () => {
    if (isTurnShown(turn)) {
      addColumn(times.turns[turn], run.nameOfNode[turns.node[turn]]);
      const isBareSync = turns.cause[turn] === SYNC && turns.change[turn] < 0 && !sendsShown(turn);
      if (!isBareSync) axis.steps.push({ event: turns.event[turn], turn });
    }
    ofTurn[turn++] = clocks.length - 1;
  };
  for (let event = 0, handler = 0; event < events.count; event++) {
    const m = events.message[event], ms = times.events[event], isSend = events.kind[event] === 0;
    while (handler < turns.count && turns.event[handler] < event) handler++;
    const owner = isSend ? turnOfSender(run, m) : turns.event[handler] === event ? handler : -1;
    while (turn < turns.count && (turn <= owner || times.turns[turn] < ms - INSTANT)) addTurn();
    if (owner < 0 && passes(m) && !(isSend && messages.kind[m] === CONTROL)) {
      // A send, and a loss at the moment of sending, share the column of the event that caused them.
      const participant = events.kind[event] === 1 ? messages.dest[m] : messages.src[m];
      if (events.kind[event] === 1 || participant !== actor || ms > clocks.at(-1) + INSTANT) addColumn(ms, participant);
    }
    if (!isSend && owner < 0 && passes(m)) axis.steps.push({ event, turn: -1 });
    ofEvent[event] = clocks.length - 1;
  }
  while (turn < turns.count) addTurn();
  addColumn(times.end, -1);
  /** Moves what has no column of its own to its time. @param {Float64Array} columns @param {Float64Array} ms */
  const spread = (columns, ms) => columns.map((at, n) => ms[n] > clocks[at] + INSTANT ? positionAt(ms[n]) : at);
  const positions = { events: spread(ofEvent, times.events), turns: spread(ofTurn, times.turns), logs: new Float64Array(times.logs.length) };
  times.logs.forEach((ms, l) => {
    const own = run.logs.turn[l], position = Math.abs(times.turns[own] - ms) < 2 * INSTANT ? positions.turns[own] : positionAt(ms);
    positions.logs[l] = Math.max(position, positions.logs[l - 1] ?? 0);
  });
  return { ...positions, ...orderOfOps(times, positions.events), begin: 0, end: clocks.length - 1 };
}

/** Whether a turn sent a message that passes the filters. @param {number} turn @returns {boolean} */
function sendsShown(turn) {
  for (let m = run.turns.from[turn]; m < run.turns.to[turn]; m++) if (passes(m)) return true;
  return false;
}

/** Whether a turn gets a column. @param {number} turn @returns {boolean} */
function isTurnShown(turn) {
  const { turns } = run, cause = turns.cause[turn];
  if ((cause >= 0 && passes(cause)) || sendsShown(turn)) return true;
  if (filter.type >= 0 || filter.hits || !nodePasses(turns.node[turn])) return false;
  return turns.change[turn] >= 0 || (cause < 0 && cause !== TIMER) || marksOfTurn(turn).length > 0;
}

/**
 * The journal events with which an operation begins and ends; -1 where there is none, as after a timeout.
 * @param {Positions} times @param {number} op @returns {number[]}
 */
function eventsOfOp(times, op) {
  const own = run.ops.messages[op], { sendEvent, endEvent, fate } = run.messages;
  if (!own) return [-1, -1];
  /** @param {number} event @param {number} ms */
  const ifAt = (event, ms) => Math.abs(times.events[event] - ms) < INSTANT ? event : -1;
  return [ifAt(sendEvent[own[0]], times.invoked[op]), fate[own.at(-1)] === FLYING ? -1 : ifAt(endEvent[own.at(-1)], times.completed[op])];
}

/** The times that need a column but have no event: edges of faults, marks and timeouts. @param {Positions} times @returns {Float64Array} */
function otherMoments(times) {
  const moments = new Set(run.faults.flatMap(({ from, to }) => to === null ? [from / 1e6] : [from / 1e6, to / 1e6]));
  for (const { ms, turn } of run.marks) if (turn === undefined) moments.add(ms);
  for (let op = 0; op < run.ops.count; op++) {
    const [begin, end] = eventsOfOp(times, op);
    if (begin < 0) moments.add(times.invoked[op]);
    if (end < 0 && times.completed[op] < Infinity) moments.add(times.completed[op]);
  }
  return Float64Array.from(moments).sort();
}

/** @param {Positions} times @param {Float64Array} ofEvent @returns {{ invoked: Float64Array, completed: Float64Array }} */
function orderOfOps(times, ofEvent) {
  const { count } = run.ops, invoked = new Float64Array(count), completed = new Float64Array(count).fill(Infinity);
  for (let op = 0; op < count; op++) {
    const [begin, end] = eventsOfOp(times, op);
    invoked[op] = Math.max(invoked[op - 1] ?? 0, begin < 0 ? positionAt(times.invoked[op]) : ofEvent[begin]);
    if (times.completed[op] < Infinity) completed[op] = Math.max(invoked[op], end < 0 ? positionAt(times.completed[op]) : ofEvent[end]);
  }
  return { invoked, completed };
}
