// What the nodes logged in the time that is shown. Only the lines in sight are in the document.

const ROW = 18;
// The lines that stay in sight above the one that the list scrolls to. They show what led to it.
const ROWS_BEFORE = 5;

// The line that the list scrolls to when it is next drawn.
let wantedLog = null;
// A line without its turn has whole milliseconds.
function scrollLogsTo(position) {
  wantedLog = lower(run.logs.time, positionAt(Math.floor(clockAt(position))) - INSTANT);
  draw();
}
function followSelection() {
  if (selection?.kind === 'log') wantedLog = selection.id;
  else if (selection?.kind === 'op') scrollLogsTo(run.ops.invoked[selection.id]);
  else if (selection?.kind === 'message') scrollLogsTo(run.messages.sent[selection.id]);
  else if (selection?.kind === 'finding' && findings[selection.id].time !== null) scrollLogsTo(findings[selection.id].time);
}

function makeLogs() {
  const { logs } = run, status = make('span', { class: 'status' }), scroll = make('div', { class: 'scroll', tabindex: 0, 'data-pane': 'logs', 'aria-label': 'Logs' });
  const room = make('div', { style: 'position:relative' });
  scroll.append(room);
  $('#panes').append(make('section', { class: 'pane', id: 'pane-logs' }, make('header', {}, make('h2', {}, 'Logs'), status), scroll));
  scroll.addEventListener('scroll', draw);
  const lineAt = l => {
    const isOn = selection?.kind === 'log' && selection.id === l;
    return make('div', { class: `row ${LEVELS[logs.level[l]]}${isOn ? ' on' : ''}`, onclick: () => select({ kind: 'log', id: l }) },
      make('span', {}, seconds(logs.time[l])), make('span', {}, run.about.nodes[logs.node[l]]), make('span', {}, logs.texts.get(l)));
  };
  panes.push({
    name: 'logs', step: stepLog,
    redraw() {
      const first = lower(logs.time, view.from), last = upper(logs.time, view.to);
      let shown = { length: last - first, at: n => first + n };
      if (filter.node >= 0) { const own = []; for (let l = first; l < last; l++) if (nodePasses(logs.node[l])) own.push(l); shown = { length: own.length, at: n => own[n] }; }
      status.textContent = logs.count ? `${counted(shown.length, 'line')} in view` : 'no log output';
      scroll.parentElement.classList.toggle('empty', !logs.count);
      scroll.hidden = !logs.count;
      room.style.height = Math.min(8e6, shown.length * ROW) + 'px';
      if (wantedLog !== null) {
        let row = 0;
        while (row < shown.length && shown.at(row) < wantedLog) row++;
        const isListed = row * ROW >= scroll.scrollTop && (row + 1) * ROW <= scroll.scrollTop + scroll.clientHeight;
        if (!isListed) scroll.scrollTop = Math.max(0, row - ROWS_BEFORE) * ROW;
        wantedLog = null;
      }
      const top = Math.floor(scroll.scrollTop / ROW);
      room.replaceChildren();
      for (let n = top; n < Math.min(shown.length, top + 14); n++) { const row = lineAt(shown.at(n)); row.style.top = n * ROW + 'px'; room.append(row); }
    },
  });
}

function stepLog(by) {
  const { logs } = run;
  let l = selection?.kind === 'log' ? selection.id + by : by > 0 ? lower(logs.time, view.from) : upper(logs.time, view.to) - 1;
  while (l >= 0 && l < logs.count && !nodePasses(logs.node[l])) l += by;
  if (l < 0 || l >= logs.count) return;
  select({ kind: 'log', id: l });
  approach(logs.time[l]);
  wantedLog = l;
}
