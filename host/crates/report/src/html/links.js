// The messages between servers, counted by type and by link.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

/** A larger cluster gets a list of its busiest links instead of a matrix. */
const MOST_MATRIX_SERVERS = 40, MOST_LISTED_LINKS = 20, MOST_LISTED_TYPES = 24;

/**
 * @typedef {{ name: string, sent: number }} TypeCount
 * @typedef {{ from: string, to: string, sent: number, lost: number }} LinkCount
 */

/** @param {number} count */
const countText = count => count.toLocaleString('en');

/** Counts the messages between servers that pass the filter. The most frequent types and links come first. */
function countTraffic() {
  const { messages, names, types, isClient } = run;
  /** @type {Map<number, TypeCount>} */
  const byType = new Map();
  /** @type {Map<number, LinkCount>} */
  const byLink = new Map();
  let sent = 0;
  for (const m of passingMessages()) {
    const src = messages.src[m], dest = messages.dest[m];
    if (isClient[src] || isClient[dest]) continue;
    const type = byType.get(messages.type[m]) ?? { name: types[messages.type[m]], sent: 0 };
    const link = byLink.get(src * names.length + dest) ?? { from: names[src], to: names[dest], sent: 0, lost: 0 };
    byType.set(messages.type[m], type);
    byLink.set(src * names.length + dest, link);
    sent++;
    type.sent++;
    link.sent++;
    if (messages.fate[m] === LOST) link.lost++;
  }
  return { sent, types: [...byType.values()].sort((a, b) => b.sent - a.sent), links: [...byLink.values()].sort((a, b) => b.sent - a.sent) };
}

function linksSection() {
  const { sent, types, links } = countTraffic();
  const named = new Set(links.flatMap(({ from, to }) => [from, to]));
  const servers = [...new Set([...run.about.nodes, ...[...named].sort()])];
  const status = make('span', { class: 'status' }, `${counted(sent, 'message')} on ${counted(links.length, 'link')}`);
  const counts = servers.length <= MOST_MATRIX_SERVERS ? linkMatrix(servers, links) : busiestLinks(links);
  const columns = make('div', { class: 'columns' }, make('div', { class: 'types' }, typeTable(types)), make('div', {}, counts));
  return make('section', { class: 'pane', id: 'pane-links' }, make('header', {}, make('h2', {}, 'Messages by type and link'), status), make('div', { class: 'flow' }, columns));
}

/** @param {TypeCount[]} types */
function typeTable(types) {
  const operations = isFiltered() ? passingOps().length : run.ops.count;
  const others = types.slice(MOST_LISTED_TYPES).reduce((sum, type) => sum + type.sent, 0);
  const all = [...types.slice(0, MOST_LISTED_TYPES), ...others ? [{ name: '(other types)', sent: others }] : []];
  const row = (/** @type {TypeCount} */ type) => [clipped(type.name || '(no type)', 40), countText(type.sent), (type.sent / Math.max(1, operations)).toFixed(2)];
  return listTable(1, ['type', 'sent', 'per operation'], all.map(row));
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
