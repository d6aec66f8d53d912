// How likely the run was to go wrong in the same way, moment by moment, as `host why` of release 0.1.3 or earlier has stored it. A click leads to what
// happened where the curve jumps.

function makeProspects() {
  if (!run.why?.points) return;
  // Follows the axis.
  const placed = entry => ({ ...entry, get time() { return positionAt(entry['time-ns'] / 1e6, 'last'); } });
  run.prospects = { points: run.why.points.map(placed), jumps: run.why.jumps.map(placed) };
  new Pane('prospects', 'Failure probability', {
    height: 120, paint: paintProspects, under: prospectUnder, about: tellProspect, step: stepJump,
    legend: [[`continuations with ${clipped(run.why.problem, 40)}`, 'bad'], ['95% confidence', 'fault-a', 'box'], ...(run.prospects.jumps.length ? [['decisive event', 'mark', 'dot']] : [])],
  });
}

const percent = share => `${Math.round(share * 100)}%`;
const TOP_OF_PROSPECTS = 10, BELOW_PROSPECTS = 10;

function paintProspects(context, area) {
  const { points, jumps } = run.prospects, bottom = area.height - BELOW_PROSPECTS;
  const y = share => bottom - share * (bottom - TOP_OF_PROSPECTS);
  axisLabels(context, area, TOP_OF_PROSPECTS, bottom, [[0, '0'], [0.5, '50%'], [1, '100%']]);
  context.beginPath(); context.rect(LEFT, 0, area.width - LEFT - RIGHT, area.height); context.clip();
  context.beginPath();
  for (const point of points) context.lineTo(area.x(point.time), y(point.between[1]));
  for (const point of points.toReversed()) context.lineTo(area.x(point.time), y(point.between[0]));
  context.globalAlpha = 0.2; context.fillStyle = colours['fault-a']; context.fill(); context.globalAlpha = 1;
  context.strokeStyle = colours.bad; context.lineWidth = 1.8;
  trace(context, points.map(point => [area.x(point.time), y(point.share)]));
  context.fillStyle = colours.mark;
  for (const { time, shares } of jumps) mark(context, 0, area.x(time), y(shares[1]), 4.5);
  run.prospects.y = y;
  const last = points[points.length - 1];
  return points.length ? `${counted(run.why.futures, 'continuation')}: ${percent(points[0].share)} hit this anomaly from the start, ${percent(last.share)} from ${seconds(last.time)}` : 'no continuations';
}

// A decisive moment if there is one near, or else the nearest from which futures began.
function prospectUnder(px, py, area) {
  const { points, jumps, y } = run.prospects;
  const nearest = (all, shareOf, reach) => all.reduce((best, one) => {
    const distance = Math.hypot(area.x(one.time) - px, y(shareOf(one)) - py);
    return distance < best.distance ? { one, distance } : best;
  }, { one: null, distance: reach }).one;
  const jump = nearest(jumps, ({ shares }) => shares[1], 14);
  if (jump) return { ...placeOfJump(jump), jump };
  const point = nearest(points, ({ share }) => share, 8);
  return point && { ...placeOfTime(point.time), point };
}

// What to select for a moment: the event of a node, or a message where nobody has looked into nodes.
function placeOfTime(time) {
  const { turns, events } = run;
  if (turns.count) { const turn = Math.max(0, turnAt(turns, time)); return { kind: 'turn', id: turn, turn }; }
  return { kind: 'message', id: events.message[Math.min(events.count - 1, lower(events.time, time - 1e-6))] };
}
function placeOfJump({ time, turns: [from, to] }) {
  if (!run.turns.count || from >= to) return placeOfTime(time);
  const all = Array.from({ length: to - from }, (_, n) => from + n);
  const turn = all.find(turn => changeOf(run.turns, turn) !== undefined) ?? from;
  return { kind: 'turn', id: turn, turn };
}

function tellProspect({ jump, point, turn }) {
  const event = turn === undefined ? [] : [shortTurn(turn)];
  if (jump) return [`${seconds(jump.time)}: from ${percent(jump.shares[0])} to ${percent(jump.shares[1])}`, ...event, ''];
  const [low, high] = point.between;
  return [`${seconds(point.time)}: ${percent(point.share)}`, `95% confidence interval: ${percent(low)} to ${percent(high)}. `, `${point.wrong} of ${counted(point.futures, 'continuation')} from this time hit the same anomaly.`, ''];
}

function stepJump(by) {
  const { jumps } = run.prospects, now = selection?.turn === undefined ? -Infinity : clockAt(run.turns.time[selection.turn]);
  const next = by > 0 ? jumps.find(({ time }) => clockAt(time) > now + 1e-6) : jumps.findLast(({ time }) => clockAt(time) < now - 1e-6);
  if (!next) return;
  select(placeOfJump(next));
  approach(next.time);
}
