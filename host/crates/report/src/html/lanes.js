// Marks on the lane of each node: disk syncs, the marks of marks.rs, and the time for which the node was down.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

/**
 * @typedef {object} LaneMark
 * @property {number} id
 * @property {number} node
 * @property {keyof MARK_LOOKS} kind
 * @property {string} label
 * @property {string} note
 * @property {string | null} plugin
 * @property {string | null} fault The family of the fault that stopped the node.
 * @property {number} ms
 * @property {number} position
 * @property {number} [turn] The node's turn, if it was recorded.
 * @property {number} [until] The end of the outage that the mark begins.
 */

/** The shape, the colour and the name in the legend of each kind of mark. */
const MARK_LOOKS = {
  kill: ['square', 'bad', 'crash'], death: ['square', 'bad', 'crash'], restart: ['triangle', 'good', 'restart'],
  swap: ['dot', 'service', 'swap'], refusal: ['ring', 'unsure', 'swap refused'],
  rollback: ['ring', 'bad', 'swap crashed'], degradation: ['ring', 'bad', 'swap crashed'],
};
/** Above this many in view, syncs cannot be told apart. */
const MOST_SYNCS = 400;

function readLaneMarks() {
  run.laneMarks = run.about.nodes.map(() => []);
  run.marksOfTurn = new Map();
  run.marks.forEach((/** @type {LaneMark & { time: number }} */ mark, /** @type {number} */ id) => {
    Object.assign(mark, { id, ms: (mark.time - run.about['load-began-ns']) / 1e6, turn: mark.turn < run.turns.count ? mark.turn : undefined });
    run.laneMarks[mark.node].push(mark);
    if (mark.turn !== undefined) run.marksOfTurn.set(mark.turn, [...marksOfTurn(mark.turn), mark]);
  });
}

/** @param {number} turn @returns {LaneMark[]} */
const marksOfTurn = turn => run.marksOfTurn.get(turn) ?? [];

/** Puts the marks on the current axis. Without its turn, a fault precedes the other events of its instant, and an outcome follows them. */
function placeLaneMarks() {
  for (const own of run.laneMarks) {
    let outage = null, latest = -Infinity;
    for (const mark of own) {
      const side = mark.kind === 'kill' || mark.kind === 'restart' ? 'first' : 'last';
      mark.position = latest = Math.max(latest, run.turns.time[mark.turn] ?? positionAt(mark.ms, side));
      if (mark.kind === 'restart' && outage) outage.until = mark.position;
      if (mark.kind === 'kill' || mark.kind === 'death') outage = Object.assign(mark, { until: run.end });
    }
  }
}

/**
 * In event order, each crash and restart of one instant has its own column. The band spans from the first crash to the last restart.
 * @param {{ family: string, from: number, to: number, nodes: Set<string> }} band
 */
function fitBandToMarks(band) {
  const own = [...band.nodes].flatMap(name => run.laneMarks[run.about.nodes.indexOf(name)] ?? []);
  /** @param {string} kind @param {number} edge @returns {LaneMark[]} */
  const marksAt = (kind, edge) => own.filter(mark => mark.kind === kind && Math.abs(mark.ms - clockAt(edge)) < INSTANT);
  const crashes = marksAt('kill', band.from).filter(mark => mark.fault === band.family);
  if (!crashes.length) return;
  band.from = Math.min(...crashes.map(mark => mark.position));
  band.to = Math.max(band.from, band.to, ...marksAt('restart', band.to).map(mark => mark.position));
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
    for (const { kind, label, position } of all) {
      if (position < view.from || position > view.to) continue;
      const x = area.x(position), [shape, ink] = MARK_LOOKS[kind], colour = colours[ink];
      paintLaneShape(context, shape, x, y, colour);
      labelLayout.reserve(x, y, 5);
      labels.push([label, colour, (/** @type {number} */ width) => [...placesAround([x, y], 10, width), ...distantPlaces([x, y], width)]]);
    }
  });
  return labels;
}

/** @param {CanvasRenderingContext2D} context @param {string} shape @param {number} x @param {number} y @param {string} colour */
function paintLaneShape(context, shape, x, y, colour) {
  context.beginPath();
  if (shape === 'square') context.rect(x - 5, y - 5, 10, 10);
  else if (shape === 'triangle') for (const [dx, dy] of [[-5, -7], [5, 0], [-5, 7]]) context.lineTo(x + dx, y + dy);
  else context.arc(x, y, 5, 0, 7);
  Object.assign(context, { fillStyle: shape === 'ring' ? colours.panel : colour, strokeStyle: colour, lineWidth: 2.5 });
  context.fill();
  if (shape === 'ring') context.stroke();
}

/** Shades a lane while its node is down or paused. @param {CanvasRenderingContext2D} context @param {Area} area @param {number} node */
function paintOutages(context, area, node) {
  const y = laneY(node, area), name = run.about.nodes[node];
  const down = run.laneMarks[node].filter(mark => mark.until !== undefined).map(mark => ({ from: mark.position, to: mark.until, colour: 'bad' }));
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
  const { turns } = run;
  /** @param {number} node @param {number} position */
  const distance = (node, position) => Math.hypot(area.x(position) - px, laneY(node, area) - py);
  const [near] = run.marks.filter(mark => distance(mark.node, mark.position) < 7).sort((a, b) => distance(a.node, a.position) - distance(b.node, b.position));
  if (near) return { ...incidentOfMark(near), tip: tellIncident(incidentOfMark(near)) };
  const turn = syncsInView().find(turn => distance(turns.node[turn], turns.time[turn]) < 7);
  return turn === undefined ? null : { kind: 'turn', id: turn, turn, tip: [`${nodeOfTurn(turn)}: disk sync completed`, `at ${seconds(turns.time[turn])}`, ''] };
}

/** @returns {string[][]} legend entries for the marks that this run has */
function laneLegend() {
  const looks = new Map(run.marks.map((/** @type {LaneMark} */ mark) => [MARK_LOOKS[mark.kind][2], MARK_LOOKS[mark.kind].toReversed()]));
  return [...run.turns.syncedFor.size ? [['sync', 'sync', 'diamond']] : [], ...looks.values()];
}
