// One search over all that the page can display. The matches in the run's data come first, in order of time, and follow the
// filter. Those in the page's other text come after them.

const MOST_HITS = 20000;
// Describing a change of state needs the state before it. Beyond so many changes from the view on, only the new values are searched.
const MOST_DESCRIBED = 3000;
const search = { text: '', hits: [], at: -1 };

// Letter case does not matter, nor do the spaces and quotes in which the forms of one value differ: `key: 5` finds `"key":5`.
function patternOf(text) {
  const tokens = text.match(/[\p{L}\p{N}_]+|[^\s`]/gu) ?? [text], isWord = token => /[\p{L}\p{N}_]/u.test(token);
  const gap = n => n === 0 ? '' : isWord(tokens[n - 1]) && isWord(tokens[n]) ? '[\\s"`]+' : '[\\s"`]*';
  return new RegExp(tokens.map((token, n) => gap(n) + literally(token)).join(''), 'iu');
}

// Gives the texts of a message that may match. Writing them all would take seconds in a long run, so the words of the search are
// first sought in what is at hand: the stored body, and the fate of the first message that ended alike.
function messageReader(text, pattern) {
  const { messages, turns, names } = run, wordsIn = (text, letters) => (text.match(letters) ?? []).map(word => new RegExp(word, 'i'));
  const words = wordsIn(text, /\w+/g), fateWords = wordsIn(text, /[a-z]{3,}/gi), titles = new Map(), fates = new Map();
  const once = (known, key, find) => known.get(key) ?? known.set(key, find()).get(key);
  return m => {
    const label = labelOf(m), src = names[messages.src[m]], dest = names[messages.dest[m]], isHandled = turns.handled[m] >= 0, body = messages.bodies.raw(m);
    const title = once(once(titles, label, () => new Map()), 2 * (messages.src[m] * names.length + messages.dest[m]) + isHandled, () =>
      [`${src} → ${dest} ${label}`, `${isHandled ? `${dest} handled ` : ''}${label} from ${src}`, `${label} to ${dest}`].filter(text => pattern.test(text)));
    if (title.length) return title;
    const mayBeFate = messages.again.has(m) || once(fates, 3 * messages.reason[m] + messages.fate[m], () => fateWords.every(word => word.test(journeyOf(m))));
    const mayBeBody = isSegment(m) || words.every(word => word.test(body));
    return [...mayBeFate ? [journeyOf(m)] : [], ...mayBeBody ? [messages.bodies.get(m), summaryOf(m)] : []];
  };
}

// For each kind of selection: how many there are, and the position and the texts of one that passes the filter.
function searchable(text, pattern) {
  const { ops, messages, logs, turns, about } = run, all = incidents(), firstChange = lower(turns.ofChange, turnAt(turns, view.from));
  const isDescribed = t => turns.ofChange.length <= MOST_DESCRIBED || (turns.change[t] >= firstChange && turns.change[t] < firstChange + MOST_DESCRIBED);
  const textsOfTurn = t => [
    turns.cause[t] < 0 ? shortTurn(t) : '', turns.change[t] < 0 ? '' : turns.changes.get(turns.change[t]), isDescribed(t) && turns.change[t] >= 0 ? shortChange(t) : '',
  ];
  const rulerLabel = ({ kind, id }) => kind === 'mark' && run.marks[id].plugin ? `${about.nodes[run.marks[id].node]} → ${run.marks[id].plugin}` : '';
  const textsOfMessage = messageReader(text, pattern);
  return [
    [all.length, n => [all[n], all[n].position, [tellIncident(all[n]).join(' '), rulerLabel(all[n])]]],
    [ops.count, id => opPasses(id) && [{ kind: 'op', id }, ops.invoked[id], [...tellOp({ id }), ops.names.get(id), ops.argument(id)]]],
    [messages.count, id => matchesFilters(id) && [{ kind: 'message', id }, messages.sent[id], textsOfMessage(id)]],
    [logs.count, id => nodePasses(logs.node[id]) && [{ kind: 'log', id }, logs.time[id], [`${seconds(logs.time[id])} ${about.nodes[logs.node[id]]} ${logs.texts.get(id)}`]]],
    [turns.count, id => nodePasses(turns.node[id]) && isTurnShown(id) && [{ kind: 'turn', id, turn: id }, turns.time[id], textsOfTurn(id)]],
  ];
}

// The innermost elements whose text matches.
function matchingElements(elements, pattern) {
  return [...elements].filter(element => pattern.test(element.textContent) || pattern.test(element.innerText ?? '')).flatMap(element => {
    const inner = matchingElements([...element.children].filter(child => !child.hidden || child.matches('.finding')), pattern);
    return inner.length ? inner : [{ element }];
  });
}

function findAll(text) {
  const pattern = patternOf(text), hits = [];
  for (const [count, read] of searchable(text, pattern)) {
    for (let n = 0, most = hits.length + MOST_HITS; n < count && hits.length < most; n++) {
      const [target, position, texts] = read(n) || [];
      if (texts?.some(text => pattern.test(text))) hits.push({ target, time: clockAt(position) });
    }
  }
  hits.sort((a, b) => a.time - b.time);
  const inPage = selector => matchingElements(document.querySelectorAll(selector), pattern);
  const all = hits.concat(inPage('#verdict, #headline, #story > section:not([hidden], #faults), .flow'));
  if (all.length) return all;
  // The rest of the page mostly repeats the data, and changes with the view.
  drawNow();
  return inPage('#faults:not([hidden]), #detail:not([hidden]), .pane:not([hidden])');
}

// Finds the matches without going to one. `at` is the one that the reader is at, if any.
function setSearch(text, at) {
  search.text = text;
  search.hits = text.trim() ? findAll(text) : [];
  search.at = search.hits[at] ? at : -1;
  tellHits();
}

function searchFor(text, by) {
  if (text !== search.text || !search.hits.length) setSearch(text, -1);
  const { hits } = search;
  if (!hits.length) return;
  // Begin where one is looking.
  search.at = search.at < 0 ? Math.max(0, hits.findIndex(hit => hit.time >= clockAt(view.from))) : (search.at + by + hits.length) % hits.length;
  tellHits();
  const { target, time, element } = hits[search.at];
  if (element) return showText(element);
  if (target.kind === 'mark' || target.kind === 'fault') return showIncident(target);
  select(target);
  approach(positionOfSelection() ?? positionAt(time));
}

function showText(element) {
  const card = element.closest('.finding'), folded = element.closest('details');
  if (card) showFinding(+card.dataset.finding);
  if (folded) folded.open = true;
  element.classList.add('found');
  element.scrollIntoView({ block: 'nearest' });
}

function tellHits() {
  const { text, hits, at } = search;
  $('.found')?.classList.remove('found');
  $('#search output').textContent = !text ? '' : !hits.length ? 'no match' : at < 0 ? counted(hits.length, 'match', 'matches') : `${at + 1}/${hits.length}`;
  draw();
}
