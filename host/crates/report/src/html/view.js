// What all panes share: the span of time that is shown, what is selected, the colours, and the canvas a pane
// draws on. A pane says what it draws and what lies under a point; the rest is here.

let run;
const view = { from: 0, to: 1, least: 0, most: 1 };
const LEFT = 104, RIGHT = 18;   // a scroll bar has room on the right
let selection = null;           // { kind: 'message' | 'op' | 'log' | 'turn' | 'finding' | 'fault' | 'mark', id }, with the `turn` of a node if one is in hand
let related = null;             // what belongs to the selection: see relate()
let marks = [];                 // numbered moments of the finding in hand
const panes = [];
let isPrinting = false;

const $ = (selector, within = document) => within.querySelector(selector);
function make(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith('on')) element.addEventListener(name.slice(2), value);
    else if (name === 'class') element.className = value;
    else if (value !== null && value !== undefined) element.setAttribute(name, value);
  }
  element.append(...children.filter(child => child !== null && child !== undefined));
  return element;
}

// Numbers and times, as people write them.
const counted = (count, one, many = one + 's') => `${count.toLocaleString('en')} ${count === 1 ? one : many}`;
// Cut, not rounded, as everywhere in the host. What is added makes up for binary fractions.
const timeText = ms => run?.hasTimes === false ? `index ${Math.max(0, Math.round(ms))}` : `${(Math.floor(ms + 1e-6) / 1000).toFixed(3)} s`;
// The time at a position on the axis, and the time between two.
const seconds = position => timeText(clockAt(position));
const elapsed = (from, to) => duration(clockAt(to) - clockAt(from));
function duration(ms) {
  if (run?.hasTimes === false) return counted(Math.round(ms), 'record');
  if (ms >= 10000) return `${(ms / 1000).toFixed(1)} s`;
  if (ms >= 1000) return `${(ms / 1000).toFixed(2)} s`;
  if (ms >= 1) return `${+ms.toFixed(ms < 10 ? 2 : 1)} ms`;
  return ms === 0 ? '0 ms' : ms >= 0.001 ? `${+(ms * 1000).toFixed(1)} µs` : `${Math.round(ms * 1e6)} ns`;
}
const clipped = (text, most) => text.length > most ? text.slice(0, Math.max(0, most - 1)) + '…' : text;

const literally = text => text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');   // in a regular expression
// A sentence of the host, whose backticks enclose code.
const withCode = text => text.split(/`([^`]+)`/).map((part, n) => n % 2 ? make('code', {}, part) : part);

const colours = {};
function takeColours() {
  const style = getComputedStyle(document.documentElement);
  for (const name of ['page', 'panel', 'ink', 'muted', 'line', 'grid', 'focus', 'good', 'bad', 'unsure', 'ok', 'info', 'fail', 'ok-ink', 'info-ink',
    'fail-ink', 'client', 'server', 'service', 'error', 'control', 'sync', 'lost', 'past', 'future', 'fault-a', 'fault-b', 'fault-c', 'fault-d', 'mark', 'mark-ink',
    'word-a', 'word-b', 'word-c', 'word-d', 'word-e', 'word-f', 'word-ink',
    'sans', 'mono']) colours[name] = style.getPropertyValue('--' + name).trim();
}
const outcomeName = ['never completed', 'ok', 'fail', 'info'];
const outcomeFill = outcome => colours[['info', 'ok', 'fail', 'info'][outcome]];
const outcomeInk = outcome => colours[['info-ink', 'ok-ink', 'fail-ink', 'info-ink'][outcome]];
const KINDS = ['server', 'client', 'service', 'error', 'control'];

// Time

function show(from, to) {
  const span = Math.min(Math.max(to - from, axis.isOrder ? 4 : 1e-5), view.most - view.least);
  const middle = (from + to) / 2;
  view.from = Math.min(Math.max(middle - span / 2, view.least), view.most - span);
  view.to = view.from + span;
  // Something else is under the pointer now.
  hideTip();
  draw();
}
const showAll = () => show(view.least, view.most);
// Where the selection is on the axis, or null.
function positionOfSelection() {
  const { ops, messages, logs, turns } = run, { kind, id, turn } = selection ?? {};
  if (turn !== undefined) return turns.time[turn];
  return {
    message: () => messages.fate[id] === FLYING ? messages.sent[id] : (messages.sent[id] + messages.ended[id]) / 2,
    op: () => (ops.invoked[id] + endOfOp(id)) / 2, log: () => logs.time[id], finding: () => partInHand?.time ?? findings[id].time,
    fault: () => run.bands[id].from, mark: () => run.marks[id].position,
  }[kind]?.() ?? null;
}
// What one looks at: the selection if it is in sight, or else the middle.
function attention() {
  const time = positionOfSelection();
  return time !== null && time >= view.from && time <= view.to ? time : (view.from + view.to) / 2;
}
function zoom(factor, at = attention()) { show(at - (at - view.from) * factor, at + (view.to - at) * factor); }
function pan(fraction) { const by = (view.to - view.from) * fraction; show(view.from + by, view.to + by); }
// Brings a moment into sight without zooming.
function approach(time) {
  if (time < view.from || time > view.to) { const half = (view.to - view.from) / 2; show(time - half, time + half); } else draw();
}
const scale = width => ({
  x: time => LEFT + (time - view.from) / (view.to - view.from) * (width - LEFT - RIGHT),
  time: x => view.from + (x - LEFT) / (width - LEFT - RIGHT) * (view.to - view.from),
  perPixel: (view.to - view.from) / (width - LEFT - RIGHT),
});
// A step of 1, 2 or 5 times a power of ten that makes at most so many of a span.
function niceStep(span, most) {
  const rough = span / most, power = 10 ** Math.floor(Math.log10(rough));
  return power * [1, 2, 5, 10].find(step => step * power >= rough);
}

// One for all, so that a moment is at the same place in each.
const widthOfPanes = () => $('#panes').clientWidth;

let isPlanned = false;
function draw() {
  if (isPlanned) return;
  isPlanned = true;
  requestAnimationFrame(drawNow);
}
function drawNow() {
  isPlanned = false;
  for (const pane of panes) pane.redraw();
  $('#range').textContent = `${seconds(view.from)} to ${seconds(view.to)} (${elapsed(view.from, view.to)})`;
}

// A canvas at the screen's own resolution; drawing is in CSS pixels.
function fit(canvas, width, height) {
  const ratio = devicePixelRatio || 1, w = Math.round(width * ratio), h = Math.round(height * ratio);
  if (canvas.width !== w || canvas.height !== h) { canvas.width = w; canvas.height = h; }
  const context = canvas.getContext('2d');
  context.setTransform(ratio, 0, 0, ratio, 0, 0);
  context.clearRect(0, 0, width, height);
  return context;
}

function isInSight(section) {
  const { top, bottom } = section.getBoundingClientRect();
  return isPrinting ? !section.hidden : (bottom > 0 && top < innerHeight);
}

class Pane {
  // `content` is the height of all there is; the pane scrolls if that is more than `height`.
  constructor(name, title, { height, content = () => height, paint, under, about, step, legend = [] }) {
    Object.assign(this, { name, title, height, content, paint, under, about, step });
    this.status = make('span', { class: 'status' });
    this.canvas = make('canvas', { tabindex: 0, role: 'img', 'aria-label': title, 'data-pane': name });
    this.scroll = make('div', { class: 'scroll' }, this.canvas);
    this.filler = make('div');
    this.scroll.append(this.filler);
    this.legend = make('div', { class: 'legend' });
    this.setLegend(legend);
    const header = make('header', {}, make('h2', {}, title), this.status, this.legend);
    this.section = make('section', { class: 'pane', id: 'pane-' + name }, header, this.scroll);
    $('#panes').append(this.section);
    this.canvas.style.height = Math.min(height, content()) + 'px';
    handle(this.canvas, this);
    panes.push(this);
  }
  setLegend(items) {
    this.legend.replaceChildren(...items.map(([text, colour, shape = '']) => {
      const swatch = make('i', { class: shape });
      if (shape === 'none') return make('span', {}, text);
      swatch.style[['', 'dash', 'ring'].includes(shape) ? 'borderColor' : 'background'] = `var(--${colour})`;
      return make('span', {}, swatch, text);
    }));
  }
  redraw() {
    if (!isInSight(this.section)) return;
    const width = widthOfPanes(), all = this.content(), height = Math.min(this.height, all);
    this.scroll.style.maxHeight = height + 'px';
    this.canvas.style.width = width + 'px';
    this.canvas.style.height = height + 'px';
    this.filler.style.height = Math.max(0, all - height) + 'px';
    const context = fit(this.canvas, width, height), area = { width, height, top: this.scroll.scrollTop, ...scale(width) };
    paintBands(context, area);
    context.save();
    const status = this.paint(context, area) ?? '';
    context.restore();
    paintMarks(context, area);
    this.status.textContent = status;
    this.canvas.setAttribute('aria-label', `${this.title}: ${status}`);
    this.area = area;
  }
}

// The line under the pointer is an element of its own: it moves without a pane being drawn again.
function pointAt(x) {
  const line = $('#pointer'), panes = $('#panes').getBoundingClientRect();
  line.hidden = x === null || x - panes.left < LEFT;
  line.style.left = x + 'px';
  line.style.top = panes.top + 'px';
}

// The pointer: drag to move, wheel to zoom or move, click to select, hover to be told.
function handle(canvas, pane) {
  let held = null;
  const place = event => { const box = canvas.getBoundingClientRect(); return [event.clientX - box.left, event.clientY - box.top]; };
  canvas.addEventListener('pointerdown', event => {
    if (event.button) return;
    const [x] = place(event);
    held = { x, from: view.from, to: view.to, moved: false };
    canvas.setPointerCapture(event.pointerId);
  });
  canvas.addEventListener('pointermove', event => {
    const [x, y] = place(event);
    if (held) {
      const by = (held.x - x) * pane.area.perPixel;
      held.moved ||= Math.abs(held.x - x) > 3;
      if (held.moved) show(held.from + by, held.to + by);
      return;
    }
    pointAt(event.clientX);
    const found = x >= LEFT ? pane.under?.(x, y, pane.area) : null;
    if (found) showTip(event, pane.about(found)); else hideTip();
    canvas.style.cursor = found ? 'pointer' : '';
  });
  canvas.addEventListener('pointerup', event => {
    const [x, y] = place(event), wasClick = held && !held.moved;
    held = null;
    if (wasClick && x >= LEFT) select(pane.under?.(x, y, pane.area) ?? null);
  });
  canvas.addEventListener('pointercancel', () => { held = null; });
  canvas.addEventListener('pointerleave', () => { pointAt(null); hideTip(); });
  canvas.addEventListener('dblclick', event => zoom(0.25, pane.area.time(place(event)[0])));
  canvas.addEventListener('wheel', event => wheel(event, pane.area.time(place(event)[0])), { passive: false });
}
function wheel(event, at) {
  if (event.ctrlKey || event.metaKey || event.altKey) {
    event.preventDefault();
    zoom(Math.exp(Math.max(-1, Math.min(1, event.deltaY / 200))), at);
  } else if (event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY)) {
    event.preventDefault();
    pan((event.deltaX || event.deltaY) / 1000);
  }
}

function showTip(event, [title, ...lines]) {
  const tip = $('#tip'), code = lines.pop();
  tip.replaceChildren(make('b', {}, title), ...lines.map(line => make('span', {}, line)), code ? make('code', {}, clipped(code, 700)) : '');
  tip.hidden = false;
  const box = tip.getBoundingClientRect();
  tip.style.left = Math.max(0, Math.min(event.clientX + 14, innerWidth - box.width - 8)) + 'px';
  tip.style.top = (event.clientY + 18 + box.height > innerHeight ? event.clientY - box.height - 12 : event.clientY + 18) + 'px';
}
function hideTip() { $('#tip').hidden = true; }

// Selection and what belongs to it

function select(next) {
  if (next?.kind !== 'finding') showFinding(-1);
  selection = next;
  related = next ? relate(next) : null;
  if (next && run.turns.count) moment = momentOf(next);
  setMessageLegend();
  showDetail();
  followSelection();
  draw();
}

// For each message: 0 nothing, 1 before, 2 after, 3 the thing itself. Happens-before is Lamport's: along the line of each
// participant, and from a message's sending to its receipt.
function relate({ kind, id, turn, why }) {
  const { messages } = run, of = new Uint8Array(messages.count), related = { of, since: new Map(), until: new Map(), ops: new Set() };
  if (kind === 'message') {
    pastOf(messages.sendEvent[id], messages.src[id], 0, related, (m) => { of[m] = 1; });
    if (messages.fate[id] === RECEIVED) futureOf(messages.endEvent[id], messages.dest[id], run.events.count, related, (m) => { of[m] = 2; });
    of[id] = 3;
    if (messages.op[id] >= 0) related.ops.add(messages.op[id]);
    return related;
  }
  const ops = kind === 'op' ? [id] : kind === 'finding' ? findings[id].rows : [], shown = turn !== undefined ? messagesOfTurn({ turn, why }) : kind === 'finding' ? findings[id].messages : [];
  if (!ops.length && !shown.length) return null;
  if (kind === 'finding') for (const m of lossesOf(findings[id])) of[m] = 2;
  for (const m of shown) of[m] = 3;
  for (const op of ops) {
    related.ops.add(op);
    const own = run.ops.messages[op];
    if (!own) continue;
    const first = own[0], last = own[own.length - 1];
    // What lies between request and reply: everything after the one and before the other.
    if (messages.fate[first] === RECEIVED && messages.dest[last] === messages.src[first]) {
      const begin = messages.endEvent[first], end = messages.sendEvent[last], after = new Set();
      futureOf(begin, messages.dest[first], end, null, m => after.add(m));
      pastOf(end, messages.src[last], begin, null, m => { if (after.has(m)) of[m] = Math.max(of[m], 2); });
    }
    for (const m of own) of[m] = 3;
  }
  return related;
}
// What went missing between nodes of all that followed from the first of these operations, until the last of them ended:
// that is where news of it was lost.
function lossesAfter(ops, visit) {
  if (!ops.length) return;
  const { messages, events } = run, [request] = run.ops.messages[Math.min(...ops)] ?? [];
  if (request === undefined || messages.fate[request] !== RECEIVED) return;
  const end = upper(events.time, Math.max(...ops.map(endOfOp))), isBetweenServers = m => messages.kind[m] === SERVER || messages.kind[m] === SERVICE;
  futureOf(messages.endEvent[request], messages.dest[request], end, null, m => { if (messages.fate[m] === LOST && isBetweenServers(m)) visit(m); });
}
function futureOf(begin, participant, end, related, visit) {
  const { events, messages } = run, touched = new Int32Array(run.names.length).fill(-1), carried = new Uint8Array(messages.count);
  touched[participant] = begin;
  for (let e = begin + 1; e < end; e++) {
    const m = events.message[e];
    if (events.kind[e] === 0) {
      if (touched[messages.src[m]] >= 0) { carried[m] = 1; visit(m); }
    } else if (events.kind[e] === 1 && carried[m] && touched[messages.dest[m]] < 0) touched[messages.dest[m]] = e;
  }
  if (related) touched.forEach((e, name) => { if (e >= 0) related.since.set(name, events.time[e]); });
}
function pastOf(end, participant, begin, related, visit) {
  const { events, messages } = run, touched = new Int32Array(run.names.length).fill(-1), wanted = new Uint8Array(messages.count);
  touched[participant] = end;
  for (let e = end - 1; e >= begin; e--) {
    const m = events.message[e];
    if (events.kind[e] === 1 && touched[messages.dest[m]] >= 0) { wanted[m] = 1; visit(m); }
    else if (events.kind[e] === 0 && wanted[m] && touched[messages.src[m]] < 0) touched[messages.src[m]] = e;
  }
  if (related) touched.forEach((e, name) => { if (e >= 0) related.until.set(name, events.time[e]); });
}
