// The verdict in one glance: what was checked, the figures people compare, and how to see it again. And the particulars
// of what is selected.

/** The style, the word and the usual headline of each verdict. */
const VERDICTS = {
  expected: ['valid', 'AS EXPECTED', 'The run has the result that its scenario expects.'],
  valid: ['valid', 'VALID', 'No anomalies found.'],
  unproven: ['unknown', 'UNPROVEN', 'No anomalies found, but too little happened.'],
  unknown: ['unknown', 'UNKNOWN', 'No anomalies found, but the run could not be checked completely.'],
  'not-run': ['unknown', 'NOT RUN', 'The run could not be completed.'],
  missed: ['invalid', 'TARGET MISSED', 'No anomalies found.'],
  unexpected: ['invalid', 'UNEXPECTED', 'The run does not have the result that its scenario expects.'],
  invalid: ['invalid', 'INVALID', 'The run violates a checked property.'],
};

function showVerdict() {
  const { results, about } = run, [style, word, usual] = VERDICTS[run.verdict], { doubt } = results;
  $('#verdict').className = style;
  $('#verdict').textContent = word;
  const subject = about.nodes.length ? `${about.subject} on ${counted(about.nodes.length, 'node')}` : about.subject;
  $('#headline h1').textContent = [about.workload, subject, run.hasTimes && elapsed(run.begin, run.end), !run.imported && `seed ${about.seed}`].filter(Boolean).join(' · ');
  const first = results['valid?'] !== true && findings.find(({ kind, isWarning, isUnjudged }) => !isWarning || isUnjudged || kind === 'nothing-judged');
  $('#headline p').append(...first ? [make('b', {}, `${first.title}: `), ...withCode(first.text)] : withCode(doubt ? `No anomalies found, but ${doubt}.` : usual));
  document.title = `${about.workload}: ${word.toLowerCase()}`;
  showChecks();
  showTargets();
  showFigures();
  showRun(about);
}

function showFigures() {
  const { stats, availability, net, perf, workload } = isFiltered() ? filteredResults() : run.results;
  const tile = (name, figure, small) => make('div', {}, make('dt', {}, name), make('dd', {}, figure, small ? make('small', {}, ` ${small}`) : null));
  const staged = stats['staged-count'] ?? 0, others = [[stats['fail-count'], 'failed'], [stats['info-count'] - staged, 'unknown'], [staged, 'injected client crashes']].filter(([count]) => count).map(([count, what]) => `${count.toLocaleString('en')} ${what}`);
  const tiles = [
    tile('operations', (stats.count - staged).toLocaleString('en'), others.join(', ') || (stats.count ? 'all ok' : '')),
    tile('availability', availability ? `${+(availability['ok-fraction'] * 100).toFixed(2)}%` : '–'),
  ];
  if (net) tiles.push(
    tile('messages', net.all['msg-count'].toLocaleString('en'), `${net.servers['msg-count'].toLocaleString('en')} between nodes`),
    tile('messages per op', net.servers['msgs-per-op']?.toFixed(2) ?? '–', 'between nodes'));
  const stable = workload['stable-latencies'];
  if (stable) tiles.push(tile('stable latency', `${stable['0.5']} ms`, `median, max ${stable['1']} ms`));
  if (workload['lost-count'] !== undefined && workload['attempt-count'] !== undefined) tiles.push(tile('lost', workload['lost-count'].toLocaleString('en'), `of ${workload['attempt-count'].toLocaleString('en')}`));
  const latencies = Object.entries(perf?.latencies ?? {});
  const table = latencies.length ? make('table', {},
    make('tr', {}, ...['latency (ms)', ...QUANTILES].map(name => make('th', {}, name))),
    ...latencies.map(([f, quantiles]) => make('tr', {}, make('td', {}, f), ...['0.5', '0.95', '0.99', '1'].map(q => make('td', {}, quantiles[q].toFixed(1)))))) : null;
  const chosen = [['node', run.names[filter.node]], ['type', run.types[filter.type]], ['key', filter.key]].filter(([, value]) => value);
  $('#figures .count').textContent = chosen.map(pair => pair.join(' ')).join(', ');
  $('#figures > div').replaceChildren(make('dl', { class: 'tiles' }, ...tiles), table ?? '');
}

function showRun(about) {
  const copy = make('button', { type: 'button', 'aria-label': 'Copy the command' }, 'Copy');
  copy.addEventListener('click', async () => {
    copy.textContent = await copied(about.replay) ? 'Copied' : 'Copy failed';
    setTimeout(() => { copy.textContent = 'Copy'; }, 1500);
  });
  const cluster = { nodes: about.nodes.length > 8 ? `${about.nodes.length}: ${about.nodes[0]} to ${about.nodes.at(-1)}` : about.nodes.join(' '), concurrency: about.concurrency };
  const options = Object.entries({ ...about.nodes.length ? cluster : {}, ...about.options });
  const seed = run.imported ? [] : [make('dt', {}, 'seed'), make('dd', { id: 'seed' }, String(about.seed))];
  if (run.imported) run.notes.push(run.hasTimes ? 'This report was generated from a history, so it has no messages.' : 'The history has no usable timestamps, so operations are shown in file order.');
  $('#run').append(
    make('p', { class: 'note', style: 'margin:0 0 4px' }, run.imported ? 'To check this history again:' : 'To replay this run:'), make('div', { class: 'command' }, about.replay, copy),
    make('dl', { class: 'options' }, ...seed, ...options.flatMap(([name, value]) => [make('dt', {}, name), make('dd', {}, String(value))])),
    ...run.notes.map(note => make('p', { class: 'note' }, note)));
}

async function copied(text) {
  try { await navigator.clipboard.writeText(text); return true; } catch { /* a file:// page may have no clipboard */ }
  const area = make('textarea', {}, text), focused = document.activeElement;
  document.body.append(area);
  area.select();
  const done = document.execCommand('copy');
  area.remove();
  focused.focus();
  return done;
}

// What is selected

const pretty = text => { try { return JSON.stringify(JSON.parse(text), null, 2); } catch { return text; } };
// On one line if it is short, indented if not; numbers stay as they are written.
const laidOut = text => text.length <= 120 || text.length > 20000 || /\d{16}/.test(text) ? text : pretty(text);

function facts(pairs) {
  return make('dl', { class: 'options' }, ...pairs.filter(([, value]) => value !== null && value !== '').flatMap(([name, value]) => [make('dt', {}, name), make('dd', {}, value)]));
}
const link = (text, then) => make('button', { type: 'button', onclick: then }, text);

function showDetail() {
  const detail = $('#detail'), about = { message: aboutMessage, op: aboutOp, log: aboutLog, fault: aboutFault, mark: aboutMark };
  const content = selection && (about[selection.kind]?.(selection.id) ?? (selection.turn !== undefined && aboutTurn(selection)));
  detail.hidden = !content;
  if (!content) return;
  const [title, ...parts] = content;
  detail.replaceChildren(make('h2', {}, title, make('button', { class: 'close', type: 'button', 'aria-label': 'Close', onclick: () => select(null) }, '×')), ...parts.filter(Boolean));
  detail.scrollTop = 0;
}

function aboutMessage(m) {
  const { messages, turns } = run, op = messages.op[m], sender = turnOfSender(run, m), receiver = turns.handled[m];
  const [past, future] = [1, 2].map(which => related.of.reduce((sum, of) => sum + (of === which ? 1 : 0), 0));
  return [titleOf(m), ...bodyElements(m), facts([
    ['sent', seconds(messages.sent[m])], ['outcome', fateOf(m)], ['causal past', counted(past, 'message')], ['causal future', counted(future, 'message')],
    ['sent after', sender < 0 ? null : link(shortTurn(sender), () => selectTurn(sender))],
    ['operation', op < 0 ? null : link(clipped(`process ${run.ops.process[op]}: ${shortOp(op, 40)}`, 44), () => select({ kind: 'op', id: op }))],
  ]), ...(receiver < 0 ? [] : differencesOf(receiver))];
}

function aboutOp(o) {
  const { ops } = run, own = ops.messages[o] ?? [];
  return [`process ${ops.process[o]}: ${shortOp(o, 60)}`, facts([
    ['invoked', `${seconds(ops.invoked[o])}, operation ${ops.index[o]}`],
    ['completed', ops.outcome[o] === OPEN ? 'never' : `${seconds(ops.completed[o])}, operation ${ops.done[o]}`], ['outcome', outcomeName[ops.outcome[o]]],
    ['latency', ops.outcome[o] === OPEN ? null : duration(ops.latency(o))], ['node', nodeOfOp(o)], ['error', ops.error(o)],
    ['messages', own.length ? link(counted(own.length, 'message'), () => select({ kind: 'message', id: own[0] })) : null],
  ]), make('pre', {}, laidOut(ops.argument(o))), ops.outcome[o] === OK ? make('pre', {}, laidOut(ops.result(o))) : null];
}

function aboutLog(l) {
  const { logs } = run, turn = turnOfSelection({ kind: 'log', id: l });
  return [`${run.about.nodes[logs.node[l]]} at ${seconds(logs.time[l])}`, make('pre', {}, logs.texts.get(l)),
    facts([['state after', turn < 0 ? null : link(shortTurn(turn), () => selectTurn(turn))]])];
}
