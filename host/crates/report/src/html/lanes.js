// Marks on the lane of each node: disk syncs, crashes, restarts, upgrades, and the time for which it was down.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

/**
 * @typedef {object} LaneMark
 * @property {'down' | 'up' | 'swap'} shape
 * @property {string} label
 * @property {number} position
 * @property {number} [turn] The node's turn, if turns were recorded.
 * @property {string} [note]
 * @property {number} [until] For `down`: the end of the outage, if it is known.
 */

/** The faults that stop a node, and how the lane names them. page.rs fills it from the fault table. @type {Map<string, string>} */
const CRASHES = new Map(/*crashes*/);
const VERSION_CHANGES = new Set(['upgrade', 'rollback']);
/** Above this many in view, syncs cannot be told apart. */
const MOST_SYNCS = 400;

function readLaneMarks() {
  run.laneMarks = run.about.nodes.map((/** @type {string} */ name, /** @type {number} */ node) => {
    const all = [...run.turns.count ? marksOfTurns(name, node) : marksOfFaults(name), ...marksOfDeaths(name, node)].sort((a, b) => a.position - b.position);
    // Faults overlap: a node that is down does not crash again, and one that is up does not restart.
    const kept = [];
    let outage = null;
    for (const mark of all) {
      if (mark.shape === 'down' && outage) continue;
      if (mark.shape === 'up' && !outage) continue;
      if (mark.shape === 'up' && outage.until !== undefined) outage.until = mark.position;
      if (mark.shape !== 'swap') outage = mark.shape === 'down' ? mark : null;
      kept.push(mark);
    }
    return kept;
  });
  if (axis.isOrder) for (const band of run.bands) if (CRASHES.has(band.family)) fitBandToMarks(band);
}

/**
 * In event order, each crash and restart of one instant has its own column. The band spans from the first crash to the last restart.
 * @param {{ from: number, to: number, nodes: Set<string> }} band
 */
function fitBandToMarks(band) {
  const own = [...band.nodes].flatMap(name => run.laneMarks[run.about.nodes.indexOf(name)] ?? []);
  /** @param {LaneMark['shape']} shape @param {number} edge @returns {number[]} */
  const positionsAt = (shape, edge) => own.filter(mark => mark.shape === shape && Math.abs(clockAt(mark.position) - clockAt(edge)) < INSTANT).map(mark => mark.position);
  const crashes = positionsAt('down', band.from);
  if (crashes.length) band.from = Math.min(...crashes);
  band.to = Math.max(band.from, band.to, ...positionsAt('up', band.to));
}

/** The marks that the faults imply. @param {string} name @returns {LaneMark[]} */
function marksOfFaults(name) {
  return run.faults.filter(({ nodes }) => nodes.includes(name)).flatMap(({ family, from, to, losses }) => {
    const position = positionAt(from / 1e6), end = to === null ? null : positionAt(to / 1e6);
    if (family === 'swap') return [{ shape: 'swap', label: 'hot swap', position }];
    if (VERSION_CHANGES.has(family)) return [{ shape: 'swap', label: family, position }];
    if (!CRASHES.has(family)) return [];
    const crash = { shape: 'down', label: CRASHES.get(family), position, until: run.end, note: diskLoss(losses?.[name]) };
    return end === null ? [crash] : [crash, { shape: 'up', label: 'restart', position: end }];
  });
}

/** The same at the exact events, named after the fault of that instant. @param {string} name @param {number} node @returns {LaneMark[]} */
function marksOfTurns(name, node) {
  const { turns } = run, faults = marksOfFaults(name), shapes = new Map([[END, 'down'], [START, 'up'], [SWAP, 'swap']]);
  const usual = { down: 'crash', up: 'restart', swap: 'hot swap' };
  return [...turns.of[node].filter((/** @type {number} */ turn) => shapes.has(turns.cause[turn]))].flatMap(turn => {
    const shape = /** @type {LaneMark['shape']} */ (shapes.get(turns.cause[turn])), position = turns.time[turn];
    const now = faults.filter(mark => Math.abs(clockAt(mark.position) - clockAt(position)) < INSTANT);
    const fault = now.find(mark => mark.shape === shape);
    // An upgrade or a rollback stops and starts its node at once. It gets one mark, at the start.
    const change = !fault && now.find(mark => VERSION_CHANGES.has(mark.label));
    if (change) return shape === 'down' ? [] : [{ ...change, position, turn }];
    return [{ shape, label: fault?.label ?? usual[shape], note: fault?.note, position, turn, until: run.end }];
  });
}

/** A node that died by itself. @param {string} name @param {number} node @returns {LaneMark[]} */
function marksOfDeaths(name, node) {
  const { turns, results } = run;
  return (results.nodes?.crashes ?? []).filter(crash => crash.node === name).map(({ time, reason }) => {
    const position = positionAt(time / 1e6, 'last'), turn = lastTurnOf(turns, node, turnAt(turns, position));
    if (turn < 0) return { shape: 'down', label: 'died', note: reason, position };
    const isThen = Math.abs(clockAt(turns.time[turn]) - time / 1e6) < INSTANT;
    return { shape: 'down', label: 'died', note: reason, position: isThen ? turns.time[turn] : position, turn, until: run.end };
  });
}

/** @param {{ writes?: number, keys?: string[], torn?: string, unreadable?: string }} loss @returns {string} */
function diskLoss({ writes, keys = [], torn, unreadable } = {}) {
  const unsynced = writes && `lost ${counted(writes, 'unsynced write')}${keys.length ? ` (${keys.join(', ')})` : ''}`;
  return [unsynced, torn && `torn write to ${torn}`, unreadable && `${unreadable} is unreadable`].filter(Boolean).join('; ');
}

/** The completed syncs in view; none if there are too many. @returns {number[]} */
function syncsInView() {
  const { turns } = run;
  turns.syncs ??= [...turns.syncedFor.keys()];
  const first = lower(turns.syncs, lower(turns.time, view.from)), last = upper(turns.syncs, turnAt(turns, view.to));
  return last - first > MOST_SYNCS ? [] : turns.syncs.slice(first, last);
}

/** @typedef {{ x: (position: number) => number, time: (x: number) => number, perPixel: number, width: number, height: number, top: number }} Area */

/** @param {number} node @param {Area} area @returns {number} the height of its lane; NaN if it has none */
const laneY = (node, area) => run.rows[run.rowOf[run.nameOfNode[node]]]?.y - area.top;

/**
 * @param {CanvasRenderingContext2D} context @param {Area} area
 * @returns {[string, string, LabelPlaces][]} the labels, to be written when all shapes are drawn
 */
function paintLaneMarks(context, area) {
  /** @type {[string, string, LabelPlaces][]} */
  const labels = [];
  context.lineWidth = 1.5;
  context.strokeStyle = colours.panel;
  context.fillStyle = colours.sync;
  for (const turn of syncsInView()) {
    mark(context, 3, area.x(run.turns.time[turn]), laneY(run.turns.node[turn], area), 4);
    labelLayout.reserve(area.x(run.turns.time[turn]), laneY(run.turns.node[turn], area), 4);
    context.closePath();
    context.stroke();
  }
  run.laneMarks.forEach((/** @type {LaneMark[]} */ all, /** @type {number} */ node) => {
    const y = laneY(node, area);
    for (const { shape, label, position } of all) {
      if (position < view.from || position > view.to) continue;
      const x = area.x(position), colour = colours[{ down: 'bad', up: 'good', swap: 'service' }[shape]];
      paintLaneShape(context, shape, x, y, colour);
      labelLayout.reserve(x, y, 5);
      labels.push([label, colour, (/** @type {number} */ width) => [...placesAround([x, y], 10, width), ...axis.isOrder ? distantPlaces([x, y], width) : []]]);
    }
  });
  return labels;
}

/**
 * A square for a crash, a triangle for a start, a circle for a change of plugin.
 * @param {CanvasRenderingContext2D} context @param {LaneMark['shape']} shape @param {number} x @param {number} y @param {string} colour
 */
function paintLaneShape(context, shape, x, y, colour) {
  context.fillStyle = colour;
  context.beginPath();
  if (shape === 'down') context.rect(x - 5, y - 5, 10, 10);
  else if (shape === 'swap') context.arc(x, y, 5, 0, 7);
  else for (const [dx, dy] of [[-5, -7], [5, 0], [-5, 7]]) context.lineTo(x + dx, y + dy);
  context.fill();
}

/** Shades a lane while its node is down or paused. @param {CanvasRenderingContext2D} context @param {Area} area @param {number} node */
function paintOutages(context, area, node) {
  const y = laneY(node, area), name = run.about.nodes[node];
  const down = run.laneMarks[node].filter(mark => mark.shape === 'down').map(mark => ({ from: mark.position, to: mark.until, colour: 'bad' }));
  context.globalAlpha = 0.25;
  for (const { from, to, colour } of [...down, ...run.bands.filter(band => band.family === 'pause' && band.nodes.has(name))]) {
    const left = Math.max(LEFT, area.x(from)), right = Math.min(area.width - RIGHT, area.x(to));
    context.fillStyle = colours[colour];
    if (right > left) context.fillRect(left, y - 4, right - left, 8);
  }
  context.globalAlpha = 1;
}

/** The mark under the pointer, as a selection with the lines of its tooltip. @param {number} px @param {number} py @param {Area} area */
function laneMarkUnder(px, py, area) {
  const { turns } = run, syncs = syncsInView().map(turn => ({ node: turns.node[turn], label: 'disk sync completed', position: turns.time[turn], turn }));
  const others = run.laneMarks.flatMap((/** @type {LaneMark[]} */ all, /** @type {number} */ node) => all.map(mark => ({ ...mark, node })));
  const found = [...others, ...syncs].find(({ node, position }) => Math.hypot(area.x(position) - px, laneY(node, area) - py) < 7);
  if (!found) return null;
  const tip = [`${run.about.nodes[found.node]}: ${found.label}`, `at ${seconds(found.position)}`, found.note ?? ''];
  return { kind: found.turn === undefined ? 'mark' : 'turn', id: found.turn, turn: found.turn, position: found.position, tip };
}

/** @returns {string[][]} legend entries for the marks that this run has */
function laneLegend() {
  const shapes = new Set(run.laneMarks.flat().map((/** @type {LaneMark} */ mark) => mark.shape));
  const entries = [[run.turns.syncedFor.size, 'sync', 'sync', 'diamond'], [shapes.has('down'), 'crash', 'bad', 'square'], [shapes.has('up'), 'restart', 'good', 'triangle']];
  return entries.filter(([isUsed]) => isUsed).map(([, ...entry]) => entry);
}
