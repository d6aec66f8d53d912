// Above the panes: the whole run with the part that is shown, the faults and the moments of a finding, and the ticks of
// time. In every pane: the faults as bands and those moments as lines.

// The faults, and then the outcomes of swaps. Each family has a lane of its own.
function readFaults() {
  const faults = run.faults.map(({ family, from, to: until, nodes, effect }, id) => {
    // A reset takes no time, whenever the schedule ends it.
    const to = family === 'reset' ? from : until;
    return { id, family, effect: JSON.parse(effect), isMoment: to === from, isEndless: to === null, from: positionAt(from / 1e6), to: to === null ? run.end : positionAt(to / 1e6), nodes: new Set(nodes) };
  });
  if (axis.isOrder) faults.forEach(fitBandToMarks);
  const swaps = run.marks.filter(({ kind }) => !['kill', 'death', 'restart'].includes(kind)).map(mark =>
    ({ mark, family: MARK_LOOKS[mark.kind][2], colour: MARK_LOOKS[mark.kind][1], isMoment: true, from: mark.position, to: mark.position, nodes: new Set([run.about.nodes[mark.node]]) }));
  run.bands = [...faults, ...swaps];
  const families = [...new Set(run.bands.map(band => band.family))];
  for (const band of run.bands) {
    band.lane = families.indexOf(band.family);
    band.colour ??= 'fault-' + 'abcd'[band.lane % 4];
  }
  run.faultLanes = families.length;
}

function paintBands(context, { x, width, height }) {
  for (const band of run.bands) {
    if (band.to < view.from || band.from > view.to) continue;
    const left = Math.max(LEFT, x(band.from)), right = Math.min(width - RIGHT, Math.max(x(band.to), left + 1));
    context.globalAlpha = band.from === band.to ? 0.5 : selection?.kind === 'fault' && selection.id === band.id ? 0.16 : 0.06;
    context.fillStyle = colours[band.colour];
    context.fillRect(left, 0, right - left, height);
  }
  context.globalAlpha = 1;
}

function paintMarks(context, { x, width, height }) {
  const line = (time, colour, dash) => {
    const at = Math.round(x(time)) + 0.5;
    if (at < LEFT || at > width - RIGHT) return;
    context.strokeStyle = colour;
    context.setLineDash(dash);
    context.beginPath(); context.moveTo(at, 0); context.lineTo(at, height); context.stroke();
    context.setLineDash([]);
  };
  context.lineWidth = 1;
  for (const mark of marks) line(mark.time, colours.mark, [4, 3]);
  if (selection?.turn !== undefined || selection?.kind === 'mark') line(positionOfSelection(), colours.focus, []);
}

// The panes that are not about a stretch of time to select from.
class Strip {
  constructor(id, height, paint) {
    this.canvas = $(id);
    Object.assign(this, { height, paint });
    panes.push(this);
  }
  redraw() {
    const width = widthOfPanes(), height = typeof this.height === 'function' ? this.height() : this.height;
    this.canvas.style.height = height + 'px';
    this.area = { width, height, ...scale(width) };
    this.paint(fit(this.canvas, width, height), this.area);
  }
}

const whole = width => time => LEFT + (time - view.least) / (view.most - view.least) * (width - LEFT - RIGHT);

function makeOverview() {
  let shape = null, version = 0;
  const strip = new Strip('#overview', 34, (context, { width, height }) => {
    const x = whole(width), room = width - LEFT - RIGHT;
    if (shape?.length !== Math.ceil(room / 2) || version !== axis.version) [shape, version] = [density(Math.ceil(room / 2)), axis.version];
    context.fillStyle = colours.page;
    context.fillRect(LEFT, 3, room, height - 6);
    for (const band of run.bands) {
      context.globalAlpha = 0.18; context.fillStyle = colours[band.colour];
      context.fillRect(x(band.from), 3, Math.max(1, x(band.to) - x(band.from)), height - 6);
    }
    context.globalAlpha = 0.55; context.fillStyle = colours.muted;
    const most = Math.max(1, ...shape);
    shape.forEach((count, n) => { const tall = count ? 1 + Math.sqrt(count / most) * (height - 10) : 0; context.fillRect(LEFT + 2 * n, height - 4 - tall, 2, tall); });
    context.globalAlpha = 1;
    for (const finding of findings) {
      if (finding.time === null) continue;
      context.fillStyle = finding.isWarning ? colours.unsure : colours.bad;
      context.beginPath(); context.moveTo(x(finding.time) - 4, 2); context.lineTo(x(finding.time) + 4, 2); context.lineTo(x(finding.time), 9); context.fill();
    }
    const left = x(view.from), right = Math.max(left + 3, x(view.to));
    context.fillStyle = colours.focus;
    context.globalAlpha = 0.16; context.fillRect(left, 1, right - left, height - 2);
    context.globalAlpha = 1; context.strokeStyle = colours.focus; context.lineWidth = 1.5;
    context.strokeRect(left + 0.5, 1.5, right - left - 1, height - 3);
    context.fillStyle = colours.muted; context.font = `11px ${colours.sans}`; context.textAlign = 'right'; context.textBaseline = 'middle';
    context.fillText('whole run', LEFT - 10, height / 2);
  });
  brush(strip);
}

function density(slots) {
  const counts = new Array(slots).fill(0), { time, count } = run.imported ? { time: run.ops.invoked, count: run.ops.count } : run.events, span = view.most - view.least;
  for (let e = 0; e < count; e++) counts[Math.min(slots - 1, Math.max(0, (time[e] - view.least) / span * slots | 0))]++;
  return counts;
}

function brush(strip) {
  const { canvas } = strip;
  let begun = null;
  const timeOf = event => {
    const { left, width } = canvas.getBoundingClientRect();
    return view.least + (event.clientX - left - LEFT) / (width - LEFT - RIGHT) * (view.most - view.least);
  };
  canvas.addEventListener('pointerdown', event => {
    const time = timeOf(event), isInside = time >= view.from && time <= view.to && view.to - view.from < (view.most - view.least) * 0.98;
    begun = { time, offset: isInside ? time - view.from : null };
    canvas.setPointerCapture(event.pointerId);
  });
  canvas.addEventListener('pointermove', event => {
    if (!begun) return;
    const time = timeOf(event), span = view.to - view.from;
    if (begun.offset !== null) show(time - begun.offset, time - begun.offset + span);
    else if (Math.abs(time - begun.time) > (view.most - view.least) / 300) show(Math.min(time, begun.time), Math.max(time, begun.time));
  });
  canvas.addEventListener('pointerup', event => {
    const time = timeOf(event), span = view.to - view.from;
    if (begun && begun.offset === null && Math.abs(time - begun.time) <= (view.most - view.least) / 300) show(time - span / 2, time + span / 2);
    begun = null;
  });
  canvas.addEventListener('wheel', event => wheel(event, timeOf(event)), { passive: false });
}

const FAULT_LANE = 15;

function makeAxis() {
  const strip = new Strip('#axis', () => 22 + (marks.length ? 22 : 0) + run.faultLanes * FAULT_LANE, (context, area) => {
    const { height, x } = area;
    context.font = `11px ${colours.sans}`;
    context.textBaseline = 'middle';
    paintFaultLabels(context, area);
    if (marks.length) paintPins(context, area, run.faultLanes * FAULT_LANE + 11);
    context.font = `11px ${colours.sans}`;
    const y = height - 11;
    context.textAlign = 'center';
    for (const [position, text] of axis.isOrder ? orderTicks(area) : timeTicks(area)) {
      context.fillStyle = colours.line; context.fillRect(Math.round(x(position)), height - 5, 1, 5);
      if (x(position) > LEFT + 20) { context.fillStyle = colours.muted; context.fillText(text, x(position), y - 1); }
    }
    context.textAlign = 'right'; context.fillStyle = colours.muted; context.font = `11px ${colours.sans}`;
    context.fillText(axis.isOrder ? 'event order' : run.hasTimes ? 'time' : 'index', LEFT - 10, y - 1);
  });
  // A label may be cut; the whole of it is under the pointer.
  const under = (x, y, { time, perPixel }) => {
    const band = run.bands.find(band => band.lane === (y / FAULT_LANE | 0) && band.from <= time(x) + 3 * perPixel && band.to >= time(x) - 3 * perPixel);
    return band ? incidentOfBand(band) : null;
  };
  handle(strip.canvas, Object.assign(strip, { name: 'faults', under, about: tellIncident, step: stepIncident }));
}

function* timeTicks({ width }) {
  const step = Math.max(run.hasTimes ? 0 : 1, niceStep(view.to - view.from, Math.max(4, (width - LEFT - RIGHT) / 90)));
  for (let time = Math.ceil(view.from / step) * step; time <= view.to; time += step) yield [time, tick(time, step)];
}

// A tick at the first column of an instant, where there is room for its time.
function* orderTicks({ x }) {
  const { clocks } = axis, first = Math.max(0, Math.ceil(view.from));
  for (let at = first, free = -Infinity; at <= view.to && at < clocks.length; at++) {
    if (x(at) < Math.max(free, LEFT + 21) || (free > -Infinity && clocks[at] - clocks[at - 1] < INSTANT)) continue;
    free = x(at) + 62;
    yield [at, seconds(at)];
  }
}

function tick(time, step) {
  if (!run.hasTimes) return String(Math.round(time) || 0);
  const places = Math.max(0, -Math.floor(Math.log10(step / 1000) + 1e-9));
  if (step >= 0.1) return `${(Math.abs(time) < step / 2 ? 0 : time / 1000).toFixed(Math.min(4, places))} s`;
  return `${(time / 1000).toFixed(Math.min(9, places))} s`;
}

// Whom a fault hits; of a partition who can still talk, of everything else the nodes.
function aboutBand({ family, effect, nodes }) {
  if (typeof effect === 'number') return `${+(effect * 100).toFixed(1)} %`;
  if (run.imported) return effect && run.about.nodes.length ? aboutCut(effect[1]) : '';
  if (family === 'operator') return Object.entries(effect).map(([node, action]) => `${action} ${node}`).join(', ');
  if (family === 'restore') return Object.entries(effect).map(([node, disk]) => `${node}: ${disk}`).join(', ');
  if (family === 'skew') return Object.entries(effect).map(([node, error]) => `${node}: ${aboutClock(error)}`).join(', ');
  if (family === 'service' && nodes.size) return `${[...nodes].join(' ')}: ${Object.values(effect)[0]}`;
  return family === 'partition' ? aboutCut(Array.isArray(effect) ? effect[1] ?? {} : {}) : [...nodes].join(' ');
}

function aboutClock({ 'offset-ms': offset, 'gain-ppm': gain }) {
  return `${Math.abs(offset)} ms ${offset < 0 ? 'behind' : 'ahead'}${gain ? ` and ${Math.abs(gain) / 1e4}% ${gain < 0 ? 'slow' : 'fast'}` : ''}`;
}

// `refused` has for each node those that it does not hear. Groups, where nodes hear their own group and nobody else;
// otherwise whom each node sees, or, where a cut has one direction, who does not hear whom.
function aboutCut(refused) {
  const all = run.about.nodes, hears = (a, b) => a === b || !refused[a]?.includes(b), groups = new Map();
  for (const node of all) {
    const key = all.filter(other => hears(node, other)).join();
    groups.set(key, [...(groups.get(key) ?? []), node]);
  }
  if ([...groups].every(([heard, group]) => heard === group.join())) return [...groups.values()].map(group => group.join(' ')).join('  |  ');
  if (all.some(a => all.some(b => hears(a, b) !== hears(b, a)))) return Object.entries(refused).map(([node, others]) => `${node} cannot receive from ${others.join(', ')}`).join('; ');
  return `ring: ${all.map(node => `${node} reaches ${all.filter(other => other !== node && hears(node, other)).join(', ')}`).join('; ')}`;
}

function paintFaultLabels(context, { x, width }) {
  const leftOf = band => Math.max(LEFT, x(band.from));
  for (const [lane, bands] of Map.groupBy(run.bands, band => band.lane)) {
    const y = lane * FAULT_LANE + 2, middle = y + (FAULT_LANE - 3) / 2 + 0.5, groups = [];
    context.fillStyle = colours[bands[0].colour];
    for (const band of bands.filter(band => band.to >= view.from && band.from <= view.to)) {
      const left = leftOf(band), right = Math.min(width - RIGHT, Math.max(x(band.to), left + 2));
      context.globalAlpha = 0.25; context.fillRect(left, y, right - left, FAULT_LANE - 3);
      context.globalAlpha = 1; context.fillRect(left, y, 2, FAULT_LANE - 3);
      // Bands that begin at one place share a label.
      if (groups.length && left - leftOf(groups.at(-1)[0]) < 4) groups.at(-1).push(band); else groups.push([band]);
    }
    context.fillStyle = colours.ink; context.textAlign = 'left';
    groups.forEach((group, n) => {
      // A label may extend past its band, up to the next one.
      const left = leftOf(group[0]), room = (groups[n + 1] ? leftOf(groups[n + 1][0]) : width - RIGHT) - left;
      const [victims, plugins] = [group.map(aboutBand), group.flatMap(band => band.mark?.plugin ?? [])].map(all => [...new Set(all)].join(', '));
      const most = Math.max(0, (room - 8) / 6.4 | 0), label = clipped(plugins && victims.length + 6 < most ? `${victims} → ${plugins}` : victims, most);
      if (label.length > 2 || (label && !label.endsWith('…'))) context.fillText(label, left + 6, middle);
    });
    context.textAlign = 'right';
    context.fillText(clipped(bands[0].family, 16), LEFT - 10, middle);
  }
}

const PIN = 19;

// Ascending places moved as little to the right as it takes to be that far apart, and back where the room ends.
function besideEachOther(places, apart, end) {
  const moved = [];
  for (const place of places) moved.push(Math.max(place, (moved.at(-1) ?? -Infinity) + apart));
  for (let n = moved.length - 1, most = end; n >= 0; n--, most = moved[n + 1] - apart) moved[n] = Math.min(moved[n], most);
  return moved;
}

// The moments of the finding in hand: numbered pins with their roles, each label where it does not cover another.
function paintPins(context, { x, width }, y) {
  const isShown = mark => x(mark.time) >= LEFT - 1 && x(mark.time) <= width - RIGHT + 1;
  const shown = marks.filter(isShown).sort((a, b) => a.time - b.time), places = besideEachOther(shown.map(mark => x(mark.time)), PIN, width - RIGHT);
  context.font = `600 11px ${colours.sans}`;
  let written = LEFT;
  for (const [n, mark] of shown.entries()) {
    const at = places[n];
    context.strokeStyle = context.fillStyle = colours.mark;
    // From a pin that had to give way to its moment.
    context.beginPath(); context.moveTo(at, y); context.lineTo(x(mark.time), y + 11); context.stroke();
    context.beginPath(); context.arc(at, y, 8.5, 0, 7); context.fill();
    context.fillStyle = colours['mark-ink']; context.textAlign = 'center';
    context.fillText(mark.number, at, y + 0.5);
    const wide = context.measureText(mark.role).width + 14, isFree = (from, to) => from > written && to < width - RIGHT && places.every(other => other === at || other + 10 < from || other - 10 > to);
    context.fillStyle = colours.mark;
    if (isFree(at + 8, at + 8 + wide)) { context.textAlign = 'left'; context.fillText(mark.role, at + 13, y + 0.5); written = at + wide; }
    else if (isFree(at - 8 - wide, at - 8)) { context.textAlign = 'right'; context.fillText(mark.role, at - 13, y + 0.5); }
  }
}
