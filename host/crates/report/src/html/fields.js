// Pinned fields over time: a small chart for numbers, a coloured band for words, a row for each node. The band of the first
// words also lies on the nodes' lines in the Lamport diagram. Two leaders in one term are red.

const ROW_TALL = 17, HEAD_TALL = 19, BAND_TALL = 8;
const WORDS = { follower: 'word-a', 'pre-candidate': 'word-d', candidate: 'word-c', leader: 'word-b' };   // the same in every report
const OTHER_WORDS = ['word-a', 'word-b', 'word-c', 'word-d', 'word-e', 'word-f'];

const pins = [];   // paths of the pinned fields, as JSON

function makeFields() {
  if (historyOf(run.turns, ['role']).some(({ values }) => values.length)) pins.push('["role"]');
  run.rivals = rivalsOf(run.turns);
  const pane = new Pane('fields', 'Pinned fields', {
    height: 330, content: () => 4 + pins.length * (HEAD_TALL + run.about.nodes.length * ROW_TALL), paint: paintFields, under: fieldUnder, about: tellField, step: stepTurn,
  });
  setFieldLegend(pane);
}

const nameOfField = path => path.map((key, n) => !n ? key : /^\d+$/.test(key) ? `[${key}]` : `.${key}`).join('');
const isWord = value => typeof value === 'string' || typeof value === 'boolean';
const pathOfBand = () => pins.map(pin => JSON.parse(pin)).find(path => {
  const histories = historyOf(run.turns, path);
  return histories.hasWords ??= histories.some(({ values }) => values.some(isWord));
});

function togglePin(path) {
  const pin = JSON.stringify(path), at = pins.indexOf(pin);
  if (at < 0) pins.push(pin); else pins.splice(at, 1);
  setFieldLegend(panes.find(pane => pane.name === 'fields'));
  setMessageLegend();
  showMoment();
  draw();
}

// The words of a field, each with its colour: those seen most often first.
function wordsOf(path) {
  const histories = historyOf(run.turns, path);
  return histories.words ??= (() => {
    const counts = new Map();
    for (const { values } of histories) for (const value of values) if (isWord(value)) counts.set(value, (counts.get(value) ?? 0) + 1);
    const words = [...counts.keys()].sort((a, b) => counts.get(b) - counts.get(a)), free = OTHER_WORDS.filter(colour => !words.some(word => WORDS[word] === colour));
    return new Map(words.map(word => [word, WORDS[word] ?? free.shift() ?? 'word-f']));
  })();
}

function setFieldLegend(pane) {
  pane.section.hidden = !pins.length;
  pane.setLegend(bandLegend());
}
function bandLegend() {
  const path = pathOfBand(), words = path ? [...wordsOf(path)].slice(0, 6) : [];
  return [...words.map(([word, colour]) => [clipped(String(word), 14), colour, 'box']), ...(path && run.rivals.length ? [['two leaders in one term', 'bad', 'box']] : [])];
}

// Terms in which more than one node held itself for the leader, each with its leaders and when they led.
function rivalsOf(turns) {
  const roles = historyOf(turns, ['role']), terms = historyOf(turns, ['term']), reigns = new Map();
  roles.forEach((role, node) => {
    const ends = [...role.turns.slice(1), turns.count];
    role.values.forEach((value, n) => {
      if (value !== 'leader') return;
      const { turns: at, values } = terms[node];
      for (let k = Math.max(0, lastUntil(at, role.turns[n])); k < at.length && at[k] < ends[n]; k++) {
        const reign = { node, term: values[k], from: Math.max(at[k], role.turns[n]), to: Math.min(at[k + 1] ?? turns.count, ends[n]) };
        if (!reigns.has(reign.term)) reigns.set(reign.term, []);
        reigns.get(reign.term).push(reign);
      }
    });
  });
  return [...reigns.values()].filter(all => all.some(({ node }) => node !== all[0].node));
}
const isRival = (node, turn) => run.rivals.some(all => all.some(reign => reign.node === node && turn >= reign.from && turn < reign.to));

const timeOfTurn = turn => turn < run.turns.count ? run.turns.time[turn] : run.end;

// The spans of a field's values in sight, from left to right; of those narrower than a pixel the first.
function eachSpan({ turns: at, values }, area, visit) {
  const first = Math.max(0, lastUntil(at, turnAt(run.turns, view.from)));
  for (let n = first, painted = -Infinity; n < at.length; n++) {
    const from = timeOfTurn(at[n]);
    if (from > view.to) break;
    const left = Math.max(LEFT, area.x(from)), right = Math.min(area.width - RIGHT, area.x(timeOfTurn(at[n + 1] ?? run.turns.count)));
    if (right < painted + 1 || right <= left) continue;
    painted = right;
    visit(left, right, values[n], at[n]);
  }
}

// The band on a node's line in the Lamport diagram.
function paintBelief(context, area, row) {
  const path = row.kind === 'node' ? pathOfBand() : null, node = run.about.nodes.indexOf(row.label), y = Math.round(row.y - area.top) + 0.5;
  if (!path) return;
  const words = wordsOf(path), tall = Math.min(BAND_TALL, row.height * 0.5), hasRivals = run.rivals.length && path[0] === 'role';
  eachSpan(historyOf(run.turns, path)[node], area, (left, right, value, turn) => {
    if (!isWord(value)) return;
    const isBad = hasRivals && value === 'leader' && isRival(node, turn);
    context.fillStyle = colours[isBad ? 'bad' : words.get(value)];
    context.fillRect(left, y - tall / 2, right - left, tall);
  });
}

function paintFields(context, area) {
  const { turns, about } = run;
  let y = 2 - area.top;
  for (const pin of pins) {
    const path = JSON.parse(pin), histories = historyOf(turns, path), range = rangeOf(histories);
    context.font = `600 11px ${colours.sans}`; context.textAlign = 'right'; context.textBaseline = 'middle'; context.fillStyle = colours.ink;
    context.fillText(clipped(nameOfField(path), 15), LEFT - 10, y + HEAD_TALL / 2 + 1);
    y += HEAD_TALL;
    histories.forEach((history, node) => {
      if (y > -ROW_TALL && y < area.height) paintRow(context, area, { history, node, path, range }, y);
      y += ROW_TALL;
    });
  }
  const terms = run.rivals.map(all => `${[...new Set(all.map(({ node }) => about.nodes[node]))].join(' and ')} were both leader in term ${all[0].term}`);
  return terms.slice(0, 3).join('; ') || `${pins.length ? 'value on each node over time' : ''}`;
}

const rangeOf = histories => histories.range ??= (() => {
  let [least, most] = [Infinity, -Infinity];
  for (const { values } of histories) for (const value of values) if (typeof value === 'number') { least = Math.min(least, value); most = Math.max(most, value); }
  return { least, span: Math.max(most - least, 1e-9) };
})();

function paintRow(context, area, { history, node, path, range }, y) {
  const tall = ROW_TALL - 3, bottom = y + tall, points = [];
  context.textAlign = 'right'; context.font = `11px ${colours.sans}`; context.fillStyle = colours.muted;
  context.fillText(clipped(run.about.nodes[node], 14), LEFT - 10, y + tall / 2 + 0.5);
  context.fillStyle = colours.grid; context.fillRect(LEFT, Math.round(bottom) + 1, area.width - LEFT - RIGHT, 1);
  context.textAlign = 'left';
  let written = LEFT, last;
  eachSpan(history, area, (left, right, value, turn) => {
    const label = value === null || value === undefined ? '' : String(value), wide = label.length * 6.2 + 8;
    if (typeof value === 'number') {
      const at = bottom - 1 - (value - range.least) / range.span * (tall - 3);
      points.push([left, at], [right, at]);
      if (right - left < wide || left < written || value === last) return;
      last = value;
      written = left + wide + 4;
      // Where the line is not.
      context.fillStyle = colours.ink; context.fillText(label, left + 4, at < y + tall / 2 ? y + tall - 4 : y + 5);
      return;
    }
    points.push(null);
    if (!isWord(value)) return;
    const isBad = path.length === 1 && path[0] === 'role' && value === 'leader' && isRival(node, turn), colour = isBad ? 'bad' : wordsOf(path).get(value);
    context.fillStyle = colours[colour]; context.fillRect(left, y, right - left, tall);
    if (right - left < wide) return;
    context.fillStyle = isBad ? colours['mark-ink'] : colours[colour === 'word-a' ? 'muted' : 'word-ink'];
    context.fillText(label, left + 5, y + tall / 2 + 0.5);
  });
  context.strokeStyle = colours.client; context.lineWidth = 1.5;
  trace(context, points);
}

function fieldUnder(px, py, area) {
  const tall = HEAD_TALL + run.about.nodes.length * ROW_TALL, at = py + area.top - 2, pin = pins[Math.floor(at / tall)], node = Math.floor((at % tall - HEAD_TALL) / ROW_TALL);
  if (!pin || node < 0) return null;
  const path = JSON.parse(pin), turn = lastChangeOf(run, node, path, turnAt(run.turns, area.time(px)));
  return turn < 0 ? null : { kind: 'turn', id: turn, turn, field: { node, path } };
}

function tellField({ turn, field: { node, path } }) {
  const { turns, values } = historyOf(run.turns, path)[node], place = lastUntil(turns, turn);
  return [`${run.about.nodes[node]}  ${nameOfField(path)}: ${told(values[place])}`, `from ${seconds(timeOfTurn(turn))} to ${seconds(timeOfTurn(turns[place + 1] ?? run.turns.count))}`, ''];
}
