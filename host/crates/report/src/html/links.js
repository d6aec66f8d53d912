// The messages between servers, counted by type and by link. Without a filter, the counts come from traffic/routes.rs.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

/** A larger cluster gets a list of its busiest links instead of a matrix. */
const MOST_MATRIX_SERVERS = 40, MOST_LISTED_LINKS = 20;

/**
 * @typedef {{ name: string, sent: number, delivered: number, redundant: number | null }} TypeCount
 * @typedef {{ from: string, to: string, sent: number, lost: number }} LinkCount
 */

/** @param {number} count */
const countText = count => count.toLocaleString('en');

/** Only none is 0%, and only all is 100%. @param {number} part @param {number} whole @returns {string} */
function shareText(part, whole) {
  const share = Math.round(100 * part / whole);
  return share === 0 && part > 0 ? 'under 1%' : share === 100 && part < whole ? 'over 99%' : `${share}%`;
}

/** The counts of `run.flow` for the messages that pass the filter. */
function filteredFlow() {
  const { messages, names, types, isClient } = run, between = passingMessages().filter(m => !isClient[messages.src[m]] && !isClient[messages.dest[m]]);
  const groups = (/** @type {(m: number) => number} */ keyOf) => [...Map.groupBy(between, keyOf).values()].sort((a, b) => b.length - a.length);
  const links = groups(m => messages.src[m] * names.length + messages.dest[m]).map(all =>
    ({ from: names[messages.src[all[0]]], to: names[messages.dest[all[0]]], sent: all.length, lost: all.filter(m => messages.fate[m] === LOST).length }));
  return { sent: between.length, links, 'link-count': links.length, types: groups(m => messages.type[m]).map(all => ({ name: types[messages.type[all[0]]], sent: all.length })) };
}

function linksSection() {
  const flow = isFiltered() ? filteredFlow() : run.flow, { sent, links, trace, untraced } = flow;
  const named = new Set(links.flatMap((/** @type {LinkCount} */ { from, to }) => [from, to]));
  const servers = [...new Set([...run.about.nodes, ...[...named].sort()])];
  const status = make('span', { class: 'status' }, `${counted(sent, 'message')} on ${counted(flow['link-count'], 'link')}`);
  const summary = untraced ? `Values cannot be traced: ${untraced}.` : trace?.delivered ? redundancyText(trace) : '';
  const counts = servers.length <= MOST_MATRIX_SERVERS ? linkMatrix(servers, links) : busiestLinks(links);
  return flowSection('links', 'Messages by type and link', [status], [
    make('p', {}, summary), make('div', { class: 'columns' }, make('div', { class: 'types' }, typeTable(flow)), make('div', {}, counts)),
  ]);
}

/** @param {{ delivered: number, redundant: number, 'new-values': number }} trace @returns {string} */
function redundancyText({ delivered, redundant, 'new-values': newValues }) {
  const useful = delivered - redundant, share = `${shareText(redundant, delivered)} of deliveries told a node nothing new (${countText(redundant)} of ${countText(delivered)}).`;
  if (!useful) return share;
  return `${share} The rest brought ${useful === newValues ? 'one new value each' : `${(newValues / useful).toFixed(1)} new values on average`}.`;
}

/** @param {{ sent: number, types: TypeCount[], trace: unknown }} flow */
function typeTable({ sent, types, trace }) {
  const operations = isFiltered() ? passingOps().length : run.ops.count;
  const others = types.reduce((rest, type) => rest - type.sent, sent);
  const all = others ? [...types, { name: '(other types)', sent: others, delivered: 0, redundant: null }] : types;
  const row = (/** @type {TypeCount} */ type) => [
    clipped(type.name || '(no type)', 40), countText(type.sent), (type.sent / Math.max(1, operations)).toFixed(2),
    ...trace ? [type.delivered ? shareText(type.redundant ?? 0, type.delivered) : '–'] : [],
  ];
  return listTable(1, ['type', 'sent', 'per operation', ...trace ? ['nothing new'] : []], all.map(row));
}

/** @param {string[]} servers @param {LinkCount[]} links the busiest first @returns {HTMLElement} */
function linkMatrix(servers, links) {
  const byEnds = new Map(links.map(link => [JSON.stringify([link.from, link.to]), link]));
  const cell = (/** @type {string} */ from, /** @type {string} */ to) => {
    const link = byEnds.get(JSON.stringify([from, to]));
    if (!link) return make('td');
    const title = `${from} → ${to}: ${counted(link.sent, 'message')}${link.lost ? `, ${countText(link.lost)} lost` : ''}`;
    const text = link.sent < 10000 ? String(link.sent) : `${Math.round(link.sent / 1000)}k`;
    return make('td', { title, class: link.lost ? 'lossy' : '', style: `--share: ${link.sent / links[0].sent}` }, text);
  };
  const heading = (/** @type {string} */ name, /** @type {string} */ scope) => make('th', { scope, title: name }, clipped(name, 10));
  const losses = links.some(link => link.lost) ? '; underlined links lost some' : '';
  return make('table', { class: 'matrix' }, make('caption', {}, `Messages from row to column${losses}`),
    make('tr', {}, make('td'), ...servers.map(to => heading(to, 'col'))),
    ...servers.map(from => make('tr', {}, heading(from, 'row'), ...servers.map(to => cell(from, to)))));
}

/** @param {LinkCount[]} links the busiest first @returns {HTMLElement} */
function busiestLinks(links) {
  const rows = links.slice(0, MOST_LISTED_LINKS).map(({ from, to, sent, lost }) => [`${clipped(from, 20)} → ${clipped(to, 20)}`, countText(sent), countText(lost)]);
  return listTable(1, ['busiest links', 'sent', 'lost'], rows);
}
