// The Connections pane: a bar for each connection, grouped by the dialling machine and the port that it dialled. A tick above
// the middle of a bar is data from the dialling end, and one below is data from the listening end.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

const CONNECTION_LANE = 15;
/** Further simultaneous connections of one route share these lanes. */
const MOST_ROUTE_LANES = 8;

/** @typedef {{ label: string, from: number, to: number, lanes: number[][] }} Route */

/** The routes, with those of client programs first. Connections that do not overlap in time share a lane. @returns {Route[]} */
function layRoutes() {
  const routes = new Map(), { names, connections, isClient } = run, { sendEvent } = run.messages;
  connections.forEach((/** @type {Connection} */ connection, /** @type {number} */ id) => {
    const { ends: [[from], listener], segments, ended } = connection, label = `${names[from]} → ${endText(listener)}`;
    if (!routes.has(label)) routes.set(label, { label, from, to: listener[0], lanes: [], ends: [] });
    const { lanes, ends } = routes.get(label);
    let lane = ends.findIndex((/** @type {number} */ end) => end < sendEvent[segments[0]]);
    if (lane < 0) lane = lanes.length < MOST_ROUTE_LANES ? lanes.push([]) - 1 : ends.indexOf(Math.min(...ends));
    lanes[lane].push(id);
    ends[lane] = isStillOpen(connection) ? Infinity : sendEvent[ended?.[1] ?? segments.at(-1)];
  });
  const byName = new Intl.Collator('en', { numeric: true }).compare;
  return [...routes.values()].sort((a, b) => isClient[b.from] - isClient[a.from] || byName(a.label, b.label));
}

function makeConnections() {
  const routes = layRoutes(), lanes = () => routes.filter(({ from, to }) => concernsNode(from) || concernsNode(to)).flatMap(({ label, lanes }) => lanes.map((ids, nth) => ({ label: nth ? '' : label, ids })));
  return new Pane('connections', 'Connections', {
    height: 300, content: () => Math.max(2, lanes().length) * CONNECTION_LANE + 4,
    paint: (context, area) => paintConnections(context, area, lanes()),
    under: (x, y, area) => connectionUnder(x, lanes()[Math.floor((y + area.top) / CONNECTION_LANE)]?.ids ?? [], area),
    about: tellConnection, step: stepConnection,
    legend: [['open', 'word-a', 'box'], ['stalled', 'info', 'box'], ['data', 'server', 'dot'], ['reset', 'bad', 'square'], ['refused', 'error', 'diamond']],
  });
}

/** @param {Connection} connection @returns {boolean} */
function isConnectionInView(connection) {
  const [from, to] = spanOfConnection(connection);
  return from <= view.to && to >= view.from;
}

/** @param {CanvasRenderingContext2D} context @param {Area} area @param {{ label: string, ids: number[] }[]} lanes @returns {string} */
function paintConnections(context, area, lanes) {
  const inView = [];
  context.textBaseline = 'middle';
  context.font = `10px ${colours.sans}`;
  lanes.forEach(({ label, ids }, lane) => {
    const y = lane * CONNECTION_LANE - area.top, shown = ids.filter(id => isConnectionInView(run.connections[id]));
    inView.push(shown);
    if (y < -CONNECTION_LANE || y > area.height) return;
    context.fillStyle = colours.line;
    if (label) context.fillRect(0, y, area.width - RIGHT, 1);
    context.fillStyle = colours.ink;
    context.textAlign = 'right';
    context.fillText(label, LEFT - 4, y + 8, LEFT - 8);
    context.save();
    context.beginPath(); context.rect(LEFT, 0, area.width - LEFT - RIGHT, area.height); context.clip();
    paintConnectionLane(context, area, shown, y + 8);
    context.restore();
  });
  const all = inView.flat().map(id => run.connections[id]), endedBy = (/** @type {string} */ type) => all.filter(({ ended }) => ended?.[0] === type).length;
  const counts = [[all.filter(({ stalls }) => stalls.length).length, 'stalled'], [endedBy('tcp/reset'), 'reset'], [endedBy('tcp/refuse'), 'refused']];
  return [`${counted(all.length, 'connection')} in view`, ...counts.filter(([count]) => count).map(([count, what]) => `${count.toLocaleString('en')} ${what}`)].join(', ');
}

/** @param {CanvasRenderingContext2D} context @param {Area} area @param {number[]} ids @param {number} y the middle of the lane */
function paintConnectionLane(context, area, ids, y) {
  const chosen = selection?.kind === 'connection' ? selection.id : selection?.kind === 'message' ? run.messages.connection[selection.id] : -1;
  /** @type {(span: number[]) => [number, number, number, number]} */
  const box = ([from, to]) => {
    const left = Math.max(0, area.x(from));
    return [left, y - 6, Math.max(1.5, Math.min(area.width, area.x(to)) - left), 12];
  };
  for (const id of ids) {
    const connection = run.connections[id];
    context.fillStyle = colours['word-a'];
    context.fillRect(...box(spanOfConnection(connection)));
    context.fillStyle = colours.info;
    for (const stall of spansOfStalls(connection)) context.fillRect(...box(stall));
    context.strokeStyle = colours.focus;
    context.lineWidth = 2;
    if (id === chosen) context.strokeRect(...box(spanOfConnection(connection)));
  }
  paintPayloads(context, area, ids, y);
  for (const id of ids) {
    const [type, m] = run.connections[id].ended ?? [], x = area.x(run.messages.sent[m]);
    context.fillStyle = colours[type === 'tcp/reset' ? 'bad' : 'error'];
    if (type === 'tcp/reset') context.fillRect(x - 3.5, y - 3.5, 7, 7);
    if (type !== 'tcp/refuse') continue;
    context.beginPath();
    for (const [dx, dy] of [[-4, 0], [0, -5], [4, 0], [0, 5]]) context.lineTo(x + dx, y + dy);
    context.fill();
  }
}

/** The segments of a connection that carry data and were sent between two positions. @param {number} id @param {number} from @param {number} to @returns {number[]} */
function payloadsWithin(id, from, to) {
  const { segments } = run.connections[id], { sent, size } = run.messages;
  return segments.slice(lower(segments, lower(sent, from)), lower(segments, upper(sent, to))).filter(m => size[m]);
}

/**
 * The ticks of a lane. Where a gap follows a burst of them, it shows the first line of the burst.
 * @param {CanvasRenderingContext2D} context @param {Area} area @param {number[]} ids @param {number} y
 */
function paintPayloads(context, area, ids, y) {
  const { messages } = run, all = ids.flatMap(id => payloadsWithin(id, view.from, view.to)).sort((a, b) => a - b), painted = [-1, -1];
  let burst = 0;
  context.textAlign = 'left';
  all.forEach((m, n) => {
    const x = Math.round(area.x(messages.sent[m])), side = Number(messages.src[m] !== run.connections[messages.connection[m]].ends[0][0]);
    const isRelated = selection?.kind !== 'message' ? related?.of[m] : selection.id === m;
    context.fillStyle = messages.fate[m] === LOST ? colours.lost : isRelated ? colours.focus : colours.server;
    if (x > painted[side] || isRelated) context.fillRect(x, y - 6 + 6 * side, isRelated ? 2 : 1, 6);
    painted[side] = x;
    const gap = (n + 1 < all.length ? area.x(messages.sent[all[n + 1]]) : area.width - RIGHT) - x;
    if (gap < 4) return;
    const room = Math.min(gap, area.x(spanOfConnection(run.connections[messages.connection[m]])[1]) - x);
    context.fillStyle = colours.ink;
    if (room > 40) context.fillText(clipped(segmentLabel(all[burst]), (room - 10) / 6.2 | 0), x + 4, y + 0.5, room - 8);
    burst = n + 1;
  });
}

/** The data segment under the pointer, or else the connection. @param {number} px @param {number[]} ids of the lane @param {Area} area */
function connectionUnder(px, ids, area) {
  const at = area.time(px), slack = area.perPixel * 4;
  const distance = (/** @type {number} */ id) => { const [from, to] = spanOfConnection(run.connections[id]); return Math.max(from - at, at - to, 0); };
  const [id] = ids.filter(id => distance(id) <= slack).sort((a, b) => distance(a) - distance(b));
  if (id === undefined) return null;
  // Where ticks cover the bar, the connection must stay within reach.
  const near = payloadsWithin(id, at - slack, at + slack);
  return near.length && near.length <= 4 ? { kind: 'message', id: near[0] } : { kind: 'connection', id };
}

/** @param {{ kind: string, id: number }} found @returns {string[]} the lines of a tooltip */
function tellConnection(found) {
  if (found.kind === 'message') return tellMessage(found);
  const connection = run.connections[found.id], lines = connectionFacts(connection).filter(([, value]) => value);
  return [connectionTitle(connection), lines.map(([name, value]) => `${name}: ${value}`).join('\n')];
}

/** @param {number} by */
function stepConnection(by) {
  const id = selection?.kind === 'connection' ? selection.id + by : run.connections.findIndex(isConnectionInView);
  if (!run.connections[id]) return;
  select({ kind: 'connection', id });
  if (!isConnectionInView(run.connections[id])) approach(spanOfConnection(run.connections[id])[0]);
}
