// How one value spread: a row for each node, and the message that first brought it the value. The paths come from traffic/spread.rs.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

const SPREAD_ROW = 19, SPREAD_TOP = 22, SPREAD_RIGHT = 74;
const SPREAD_ROLES = { lost: 'lost', slowest: 'slowest', slow: 'slow', median: 'typical' };

/**
 * @typedef {{ place: string, parent: number | null, message: number, type: string, 'wait-ms': number, 'flight-ms': number, 'at-ms': number, lost: number }} Arrival
 * @typedef {{ value: number, role: keyof SPREAD_ROLES, 'stable-ms': number | null, arrivals: Arrival[], last: number, unreached: string[],
 *   'late-read': { node: string, 'at-ms': number } | null }} Spread
 */

/** @returns {HTMLElement | null} */
function spreadSection() {
  /** @type {Spread[]} */
  const spreads = run.flow.trace?.spreads ?? [];
  if (!spreads.length) return null;
  const menu = make('select', { 'aria-label': 'Value' }, ...spreads.map(({ role, value }, at) => make('option', { value: at }, `${SPREAD_ROLES[role]}: ${value}`)));
  const summary = make('span'), drawing = make('div', { class: 'drawing' }), hops = make('div', { class: 'hops' });
  let [spread] = spreads, end = spread.last, width = 0;
  const paint = () => {
    width = drawing.clientWidth;
    drawing.replaceChildren(spreadDrawing(spread, end, width, at => {
      end = at;
      update();
      drawing.querySelector(`[data-arrival="${at}"]`).focus({ preventScroll: true });
    }));
  };
  const update = () => {
    summary.textContent = spreadText(spread);
    hops.replaceChildren(...hopList(spread, end));
    paint();
  };
  menu.addEventListener('change', () => {
    spread = spreads[+menu.value];
    end = spread.last;
    update();
  });
  update();
  panes.push({ redraw() { if (drawing.clientWidth !== width) paint(); } });
  const key = (/** @type {string} */ text, /** @type {string} */ colour, shape = '') => make('span', {}, make('i', { class: shape, style: `border-top-color: var(--${colour})` }), text);
  const legend = make('div', { class: 'legend' }, key('waiting at the sender', 'control', 'dash'), key('in flight', 'client'));
  return flowSection('spread', 'How a value spread', [legend], [make('p', {}, menu, summary), make('div', { class: 'columns' }, drawing, hops)]);
}

/** The arrivals that lead to one, without the client's request. @param {Spread} spread @param {number} end @returns {Arrival[]} */
function hopsTo({ arrivals }, end) {
  const hops = [];
  for (let arrival = arrivals[end]; arrival.parent !== null; arrival = arrivals[arrival.parent]) hops.unshift(arrival);
  return hops;
}

/** @param {Spread} spread @returns {string} */
function spreadText(spread) {
  const { value, arrivals, last, unreached, 'late-read': late, 'stable-ms': stable } = spread, hops = hopsTo(spread, last);
  const total = (/** @type {'wait-ms' | 'flight-ms'} */ time) => duration(hops.reduce((sum, hop) => sum + hop[time], 0));
  return [
    `A client gave ${value} to ${arrivals[0].place} at ${seconds(run.messages.ended[arrivals[0].message])}.`,
    hops.length && `It reached ${arrivals[last].place} last, after ${duration(arrivals[last]['at-ms'])} and ${counted(hops.length, 'hop')}: ${total('wait-ms')} waiting, ${total('flight-ms')} in flight.`,
    unreached.length && `It never reached ${unreached.length > 5 ? counted(unreached.length, 'node') : unreached.join(', ')}.`,
    late && `${late.node} had received it, but a read after ${duration(late['at-ms'])} still did not return it.`,
    stable !== null && `Its stable latency is ${stable} ms.`,
  ].filter(Boolean).join(' ');
}

/** @param {Spread} spread @param {number} end @returns {HTMLElement[]} */
function hopList(spread, end) {
  const hops = hopsTo(spread, end), hasLosses = hops.some(hop => hop.lost);
  if (!hops.length) return [make('p', { class: 'note' }, `${spread.arrivals[end].place} got the value from a client.`)];
  const row = (/** @type {Arrival} */ hop) => [
    `${clipped(spread.arrivals[hop.parent ?? 0].place, 24)} → ${clipped(hop.place, 24)}`,
    make('button', { type: 'button', title: 'Show this message', onclick: () => revealHop(hop) }, clipped(hop.type || '(no type)', 24)),
    duration(hop['wait-ms']), duration(hop['flight-ms']), ...hasLosses ? [countText(hop.lost)] : [],
  ];
  const titles = ['hop', 'message', 'waited', 'in flight', ...hasLosses ? ['lost meanwhile'] : []];
  return [listTable(2, titles, hops.map(row)), make('p', { class: 'note' }, 'Click a node to see the path to it.')];
}

/** Selects a hop's message, and zooms to it. @param {Arrival} hop */
function revealHop({ message }) {
  const sent = run.messages.sent[message], margin = Math.max(1, 2 * (run.messages.ended[message] - sent));
  select({ kind: 'message', id: message });
  if (Number.isFinite(margin)) show(sent - margin, sent + 1.5 * margin);
  $('#pane-messages').scrollIntoView({ block: 'center' });
}

/** The indices of the arrivals, each before those it led to, so that few lines cross. @param {Arrival[]} arrivals @returns {number[]} */
function depthFirst(arrivals) {
  /** @type {number[][]} */
  const children = arrivals.map(() => []);
  /** @type {number[]} */
  const pending = [], order = [];
  for (let at = arrivals.length - 1; at >= 0; at--) {
    const { parent } = arrivals[at];
    (parent === null ? pending : children[parent]).push(at);
  }
  for (let at = pending.pop(); at !== undefined; at = pending.pop()) {
    order.push(at);
    pending.push(...children[at]);
  }
  return order;
}

/** @param {Spread} spread @param {number} end the arrival whose path is emphasized @param {number} width @param {(at: number) => void} choose */
function spreadDrawing(spread, end, width, choose) {
  const { arrivals, unreached } = spread, order = depthFirst(arrivals), path = new Set(hopsTo(spread, end));
  const names = [...order.map(at => arrivals[at].place), ...unreached].map(name => clipped(name, 20));
  const left = 20 + 7 * Math.max(...names.map(name => name.length)), room = Math.max(40, width - left - SPREAD_RIGHT), height = SPREAD_TOP + names.length * SPREAD_ROW;
  // Without latency a value is everywhere at once, so the axis counts hops instead of time.
  const isTimed = arrivals.some(arrival => arrival['at-ms'] > 0), positions = arrivals.map((arrival, at) => isTimed ? arrival['at-ms'] : hopsTo(spread, at).length);
  const positionText = (/** @type {number} */ position) => isTimed ? duration(position) : counted(position, 'hop');
  const span = Math.max(...positions) || 1, rowOf = new Map(order.map((at, row) => [at, row]));
  const x = (/** @type {number} */ position) => left + position / span * room, y = (/** @type {number} */ row) => SPREAD_TOP + (row + 0.5) * SPREAD_ROW;
  const label = (/** @type {number} */ row) => svg('text', { x: left - 12, y: y(row) + 4, 'text-anchor': 'end' }, names[row]);
  const ticks = [], step = Math.max(isTimed ? 0 : 1, niceStep(span, Math.max(1, room / 80)));
  for (let tick = 0; tick <= span; tick += step) {
    ticks.push(svg('line', { class: 'tick', x1: x(tick), x2: x(tick), y1: SPREAD_TOP - 4, y2: height }), svg('text', { x: x(tick), y: 12, 'text-anchor': 'middle' }, positionText(tick)));
  }
  const hop = (/** @type {number} */ at) => {
    const { parent, 'wait-ms': wait } = arrivals[at];
    if (parent === null) return [];
    const from = y(rowOf.get(parent) ?? 0), sent = x(positions[parent] + wait);
    return svg('g', { class: path.has(arrivals[at]) ? 'hop on' : 'hop' },
      svg('line', { class: 'wait', x1: x(positions[parent]), y1: from, x2: sent, y2: from }),
      svg('line', { class: 'flight', x1: sent, y1: from, x2: x(positions[at]), y2: y(rowOf.get(at) ?? 0) }));
  };
  const place = (/** @type {number} */ at, /** @type {number} */ row) => {
    const arrival = arrivals[at], { place: name, parent } = arrival, arrived = positions[at], isOn = path.has(arrival) || parent === null;
    const text = `${name}: after ${positionText(arrived)}, from ${parent === null ? 'a client' : arrivals[parent].place}`;
    const group = svg('g', { class: isOn ? 'place on' : 'place', tabindex: 0, role: 'button', 'aria-label': text, 'data-arrival': at },
      svg('title', {}, text), svg('rect', { x: 0, y: y(row) - SPREAD_ROW / 2, width, height: SPREAD_ROW }), label(row),
      svg('circle', { cx: x(arrived), cy: y(row), r: isOn ? 4 : 3 }),
      svg('text', { x: left + room + SPREAD_RIGHT - 6, y: y(row) + 4, 'text-anchor': 'end' }, positionText(arrived)));
    group.addEventListener('click', () => choose(at));
    group.addEventListener('keydown', (/** @type {KeyboardEvent} */ event) => { if (event.key === 'Enter') choose(at); });
    return group;
  };
  const missing = unreached.map((_, at) => svg('g', { class: 'unreached' }, label(order.length + at), svg('text', { x: left + 8, y: y(order.length + at) + 4 }, 'never reached')));
  return svg('svg', { width: '100%', height, role: 'group', 'aria-label': `How ${spread.value} spread` }, ...ticks, ...order.flatMap(hop), ...order.map(place), ...missing);
}
