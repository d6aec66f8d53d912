// Puts the page together, and listens to keys.

function setTheme(theme) {
  document.documentElement.dataset.theme = theme;
  takeColours();
  draw();
}
const preferred = matchMedia('(prefers-color-scheme: dark)');
const toggleTheme = () => setTheme(document.documentElement.dataset.theme === 'dark' ? 'light' : 'dark');

// Rates and latencies need a time axis, and the list of events needs their order.
function chooseAxis(isOrder) {
  if (run.imported) return;
  if (isOrder !== axis.isOrder) setAxis(isOrder);
  $('#panes').classList.toggle('order', isOrder);
  for (const button of $('#axes').querySelectorAll('button')) button.setAttribute('aria-pressed', (button.dataset.axis === 'order') === isOrder);
  for (const name of ['latency', 'rate', 'traffic']) $(`#pane-${name}`).hidden = isOrder;
  for (const name of ['events', 'folded']) $(`#pane-${name}`).hidden = !isOrder;
}

const inFocus = () => panes.find(pane => pane.name && pane.name === document.activeElement?.dataset?.pane) ?? panes.find(pane => pane.name === (run.imported ? 'operations' : 'messages'));

const KEYS = {
  n: () => stepFinding(1), p: () => stepFinding(-1), '+': () => zoom(0.5), '=': () => zoom(0.5), '-': () => zoom(2), ArrowLeft: () => pan(-0.2), ArrowRight: () => pan(0.2), 0: showAll,
  j: () => inFocus().step?.(1), k: () => inFocus().step?.(-1), t: toggleTheme,
  e: () => stepTurn(1), E: () => stepTurn(-1), s: () => stepOwn(1), S: () => stepOwn(-1), c: () => stepChange(1), C: () => stepChange(-1),
  w: explainInHand, x: () => chooseAxis(!axis.isOrder),
  '?': () => { $('#help').showModal(); $('#help').scrollTop = 0; }, Escape: () => { showFinding(-1); select(null); },
};

function listen() {
  const input = $('#search input');
  $('#search').addEventListener('submit', event => event.preventDefault());
  input.addEventListener('keydown', event => {
    if (event.key === 'Enter') searchFor(input.value, event.shiftKey ? -1 : 1);
    if (event.key === 'Escape') { input.value = ''; searchFor('', 1); event.stopPropagation(); focusOn($(`[data-pane=${inFocus().name}]`)); }
  });
  input.addEventListener('input', () => { if (!input.value) searchFor('', 1); });
  document.addEventListener('keydown', event => {
    if (event.ctrlKey || event.metaKey || event.altKey || /INPUT|SELECT|TEXTAREA/.test(event.target.tagName) || $('#help').open) return;
    if (event.key === '/') { event.preventDefault(); input.focus(); input.select(); return; }
    if (event.key === 'Enter' && event.target.dataset.pane && !$('#detail').hidden) { event.preventDefault(); focusOn($('#detail')); return; }
    const act = KEYS[event.key];
    if (act) { event.preventDefault(); act(); }
  });
  $('#axes').addEventListener('click', ({ target }) => { if (target.dataset.axis) chooseAxis(target.dataset.axis === 'order'); });
  // The details of a selection take room from the side bar, and must not cover what was clicked.
  $('#story').addEventListener('click', ({ target }) => target.closest('.entries button')?.scrollIntoView({ block: 'nearest' }));
  $('#theme').addEventListener('click', toggleTheme);
  $('#help-button').addEventListener('click', KEYS['?']);
  $('#zoom').addEventListener('click', event => ({ in: () => zoom(0.5), out: () => zoom(2), all: showAll })[event.target.dataset.do]?.());
  preferred.addEventListener('change', () => setTheme(preferred.matches ? 'dark' : 'light'));
  new ResizeObserver(draw).observe($('#panes'));
  // Whatever scrolls: a pane, all of them, or in a narrow window the page. Scrolling does not bubble, but it can be caught.
  addEventListener('scroll', () => { hideTip(); draw(); }, { capture: true, passive: true });
  addEventListener('beforeprint', () => {
    const theme = document.documentElement.dataset.theme;
    isPrinting = true;
    setTheme('light');
    drawNow();
    addEventListener('afterprint', () => { isPrinting = false; setTheme(theme); }, { once: true });
  });
}

// With sockets, the operations come first, then the servers' logs.
function addSocketPanes() {
  if (run.logs.count) makeLogMarks();
  $('#pane-messages').before($('#pane-operations'), ...run.logs.count ? [$('#pane-logs')] : []);
}

async function begin() {
  setTheme(preferred.matches ? 'dark' : 'light');
  run = await readRun($('#data').textContent);
  $('#data').remove();
  run.messages.idle = findIdleMessages();
  markSegmentsIdle();
  filter.idle = run.hasSockets ? run.messages.segmentCount <= MOST_SHOWN_SEGMENTS : !run.isScenario;
  readLaneMarks();
  setAxis(run.isScenario);
  readFindings();
  showVerdict();
  showAnomalies();
  showDivergences();
  showTimeline();
  listFaults();
  makeOverview();
  makeAxis();
  makeProspects();
  if (!run.imported) {
    makeMessages();
    makeEvents();
    makeFields();
    makeState();
  }
  makeOperations();
  if (run.hasTimes) makeCharts();
  if (!run.imported || run.logs.count) makeLogs();
  if (run.hasSockets) addSocketPanes();
  makeStable();
  makeFlow();
  makeFilters();
  $('#axis').tabIndex = run.bands.length || run.marks.length ? 0 : -1;
  $('#skip').addEventListener('click', () => $('#overview').focus());
  $('#axes').hidden = Boolean(run.imported);
  const first = openingFinding();
  // Without latency, all the calls of a hang have the same time.
  chooseAxis(run.isScenario || Boolean(findings[first]?.isHang));
  listen();
  keepFocus();
  if (first >= 0) showFinding(first);
  if (run.isScenario) frameScenario();
  followAddress();
  drawNow();
  document.documentElement.dataset.drawn = 'yes';
}

begin().catch(error => {
  console.error(error);
  document.body.prepend(make('p', { id: 'failed', role: 'alert' }, typeof DecompressionStream === 'undefined' ? 'This browser cannot decompress the report. Open it in a current browser.' : `Cannot show the report: ${error.message}`));
});
