// The faults and the lane marks as a list in the side bar, and as selections.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

/** A longer list starts folded, so that the Tab key need not pass through it. */
const MOST_UNFOLDED_FAULTS = 12, MOST_LISTED_FAULTS = 1000;

/** @typedef {{ kind: 'fault' | 'mark', id: number, position: number, turn?: number }} Incident */

/** @param {LaneMark} mark @returns {Incident} */
const incidentOfMark = ({ id, position, turn }) => ({ kind: 'mark', id, position, turn });
/** @param {{ id: number, from: number, mark?: LaneMark }} band @returns {Incident} */
const incidentOfBand = ({ id, from, mark }) => mark ? incidentOfMark(mark) : { kind: 'fault', id, position: from };

/** The faults and marks that concern the chosen node, in order. A partition concerns both of its sides. @returns {Incident[]} */
function incidents() {
  const name = run.names[filter.node];
  const isShown = ({ family, nodes }) => filter.node < 0 || family === 'partition' || !nodes.size || nodes.has(name);
  const all = [...run.bands.filter(band => !band.mark && isShown(band)).map(incidentOfBand), ...run.marks.filter(mark => nodePasses(mark.node)).map(incidentOfMark)];
  return all.sort((a, b) => a.position - b.position);
}

/** Its title, its times and its particulars. @param {{ kind: string, id: number }} incident @returns {string[]} */
function tellIncident({ kind, id }) {
  if (kind === 'mark') {
    const { node, label, position, note } = run.marks[id];
    return [`${run.about.nodes[node]}: ${label}`, `at ${seconds(position)}`, note];
  }
  const band = run.bands[id];
  return [band.family, band.isMoment ? `at ${seconds(band.from)}` : `from ${seconds(band.from)} to ${band.isEndless ? 'the end' : seconds(band.to)}`, aboutBand(band)];
}

/** @param {{ kind: string, id: number }} incident */
function showIncident({ kind, id }) {
  const incident = kind === 'mark' ? incidentOfMark(run.marks[id]) : incidentOfBand(run.bands[id]);
  select(incident);
  approach(incident.position);
}

/** @param {number} by */
function stepIncident(by) {
  const all = incidents(), at = all.findIndex(({ kind, id }) => kind === selection?.kind && id === selection.id);
  const next = at >= 0 ? all[at + by] : by > 0 ? all.find(({ position }) => position >= view.from) : all.findLast(({ position }) => position <= view.to);
  if (next) showIncident(next);
}

function listFaults() {
  const all = incidents();
  $('#faults').hidden = !run.bands.length && !run.marks.length;
  $('#faults .count').textContent = all.length > MOST_LISTED_FAULTS ? `the first ${countText(MOST_LISTED_FAULTS)} of ${countText(all.length)}` : countText(all.length);
  $('#faults details').open ||= all.length <= MOST_UNFOLDED_FAULTS;
  $('#faults ol').replaceChildren(...all.slice(0, MOST_LISTED_FAULTS).map(incident => {
    const [title, times, particulars] = tellIncident(incident);
    return make('li', { class: incident.kind }, make('button', { type: 'button', onclick: () => showIncident(incident) },
      make('b', {}, title), ` ${times}`, incident.kind === 'fault' && particulars ? make('code', {}, clipped(particulars, 200)) : null));
  }));
}

/** @param {number} id */
function aboutFault(id) {
  const band = run.bands[id], [title, times, particulars] = tellIncident({ kind: 'fault', id });
  return [title, facts([['time', times], ['duration', band.isMoment ? null : elapsed(band.from, band.to)], ['effect', particulars]])];
}

/** @param {number} id */
function aboutMark(id) {
  const { plugin, turn } = run.marks[id], [title, times, note] = tellIncident({ kind: 'mark', id });
  const m = turn === undefined ? null : messageOfTurn(turn);
  return [title, facts([['time', times], ['plugin', plugin], ['after', m === null ? null : link(titleOf(m), () => showMessage(m))]]),
    note ? make('p', { class: 'told' }, ...withCode(note)) : null, ...turn === undefined ? [] : differencesOf(turn)];
}
