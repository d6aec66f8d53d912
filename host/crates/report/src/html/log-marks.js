// Puts the logs of servers on the shared axis: a lane for each node with a mark for each line, above the list of the Logs pane.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

const LOG_LANE = 13;

function makeLogMarks() {
  $('#pane-logs > header').after(make('canvas', { id: 'log-marks', role: 'img', 'aria-label': 'Log lines by node' }));
  const strip = new Strip('#log-marks', run.about.nodes.length * LOG_LANE + 4, paintLogMarks);
  const about = (/** @type {{ id: number }} */ { id }) => [`${run.about.nodes[run.logs.node[id]]} at ${seconds(run.logs.time[id])}`, run.logs.texts.get(id)];
  handle(strip.canvas, Object.assign(strip, { under: logUnder, about }));
}

/** Warnings and errors are taller than other lines, and lie on top. @param {CanvasRenderingContext2D} context @param {Area} area */
function paintLogMarks(context, area) {
  const { logs } = run, first = lower(logs.time, view.from), last = upper(logs.time, view.to);
  paintBands(context, area);
  context.font = `10px ${colours.sans}`;
  context.textAlign = 'right';
  context.textBaseline = 'middle';
  context.fillStyle = colours.ink;
  for (const [node, name] of run.about.nodes.entries()) context.fillText(clipped(name, 14), LEFT - 4, (node + 0.5) * LOG_LANE);
  /** @type {Map<string, [string, number]>} */
  const styles = new Map([['warn', ['info', 11]], ['error', ['bad', 11]]]);
  for (const [level, name] of LEVELS.entries()) {
    const [colour, height] = styles.get(name) ?? ['muted', 5], painted = run.about.nodes.map(() => -1);
    context.fillStyle = colours[colour];
    for (let l = first; l < last; l++) {
      const x = Math.round(area.x(logs.time[l])), node = logs.node[l];
      if (logs.level[l] !== level || x === painted[node]) continue;
      context.fillRect(x - 1, (node + 0.5) * LOG_LANE - height / 2, 2, height);
      painted[node] = x;
    }
  }
  paintMarks(context, area);
}

/** The most severe line near the pointer. @param {number} px @param {number} py @param {Area} area */
function logUnder(px, py, area) {
  const { logs } = run, node = Math.floor(py / LOG_LANE);
  let best = -1;
  for (let l = lower(logs.time, area.time(px - 4)), last = upper(logs.time, area.time(px + 4)); l < last; l++) {
    if (logs.node[l] === node && (best < 0 || logs.level[l] > logs.level[best])) best = l;
  }
  return best < 0 ? null : { kind: 'log', id: best };
}
