// A report as a part of the desk: it tells which event a reader has in hand and what is shown, and follows. Loaded only there.

{
  const tell = message => parent.postMessage(message, location.origin);
  let parting = null, others = [], toldView = '', toldTurn = -1, toldTheme = document.documentElement.dataset.theme;
  let isBeside = false;

  // Where there is no room for the whole page, its panes alone, which scroll inside.
  const narrow = matchMedia('(max-width: 900px)');
  const fitIn = () => { document.body.classList.toggle('beside', isBeside || narrow.matches); draw(); };
  const style = make('style', {}, `
    body.beside { display: flex; height: 100%; } .beside #top, .beside #side { display: none; }
    .beside #body { display: grid; grid-template-columns: minmax(0, 1fr); } .beside #panes { overflow: auto; }
    .beside #panes #pane-state.full { position: sticky; }
    @media (min-width: 901px) { #panes.order #pane-state.full { position: sticky; } }`);

  const viewText = () => `${view.from} ${view.to} ${axis.isOrder}`;
  const turnInHand = () => selection ? moment : -1;
  function goTo(turn) {
    if (turn >= 0 && turn !== turnInHand()) selectTurn(turn);
    toldTurn = turnInHand();
  }

  // Drawn over all panes: where the runs part, and the operations that came out otherwise.
  function paintDifferences() {
    for (const { canvas, area, name } of panes) {
      if (!name || !area || name === 'faults') continue;
      const context = canvas.getContext('2d'), at = Math.round(area.x(positionAt(parting ?? 0))) + 0.5;
      context.save();
      context.beginPath(); context.rect(LEFT, 0, area.width - LEFT - RIGHT, area.height); context.clip();
      context.strokeStyle = colours.unsure; context.lineWidth = 2; context.setLineDash([6, 4]);
      if (parting !== null) { context.beginPath(); context.moveTo(at, 0); context.lineTo(at, area.height); context.stroke(); }
      context.setLineDash([]);
      for (const o of name === 'operations' ? others : []) {
        const left = area.x(run.ops.invoked[o]), top = run.lanes.top + laneOf(o) * run.lanes.tall - area.top;
        context.strokeRect(left - 2, top + 1, Math.max(4, area.x(endOfOp(o)) - left + 4), run.lanes.tall - 2);
      }
      context.restore();
    }
  }

  // A pane without a place of its own, drawn after all others.
  function redraw() {
    paintDifferences();
    const shown = viewText(), turn = turnInHand();
    if (shown !== toldView) tell({ view: [clockAt(view.from), clockAt(view.to), axis.isOrder] });
    if (turn !== toldTurn && turn >= 0) tell({ turn, time: clockAt(run.turns.time[turn]), message: selection.kind === 'message' ? selection.id : null });
    [toldView, toldTurn] = [shown, turn];
    const { theme } = document.documentElement.dataset;
    if (theme !== toldTheme) tell({ theme: toldTheme = theme });
  }

  const follow = {
    turn: goTo,
    time(time) { goTo(turnAt(run.turns, positionAt(time, 'last'))); },
    parting(time) { parting = time; draw(); },
    operations(indices) { others = indices.map(index => run.ops.rowOf.get(index)); draw(); },
    view([from, to, isOrder]) { chooseAxis(isOrder); show(positionAt(from), positionAt(to, 'last')); toldView = viewText(); },
    beside(is) { isBeside = is; fitIn(); },
    theme(theme) { toldTheme = theme; setTheme(theme); },
  };

  function join() {
    document.head.append(style);
    narrow.addEventListener('change', fitIn);
    fitIn();
    // The desk takes some keys, wherever the focus is.
    for (const part of document.querySelectorAll('#help .own')) part.remove();
    $('#help dl').prepend(...[
      ['s', 'b', 'step forwards, backwards'], ['Shift →', 'Shift ←', 'run to the next, previous breakpoint'], [':', 'Esc', 'focus the command line, the report'],
    ].flatMap(([one, other, what]) => [make('dt', {}, make('kbd', {}, one), ' ', make('kbd', {}, other)), make('dd', {}, what)]));
    addEventListener('message', ({ data, source, origin }) => {
      if (source === parent && origin === location.origin) for (const [what, how] of Object.entries(data)) follow[what]?.(how);
    });
    toldTurn = turnInHand();
    panes.push({ redraw });
    tell({ isReady: true, turn: toldTurn });
  }
  if (document.documentElement.dataset.drawn) join();
  else new MutationObserver((_, observer) => { observer.disconnect(); join(); }).observe(document.documentElement, { attributeFilter: ['data-drawn'] });
}
