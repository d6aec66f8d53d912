// The segments and connections of simulated sockets, as data and in words: the counterpart of sockets/columns.rs.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

/**
 * @typedef {object} Connection
 * @property {number[][]} ends The dialling and the listening end, each a name's index and a port.
 * @property {number | null} accepted
 * @property {[string, number] | null} ended The type and the number of the segment that ended it.
 * @property {number[]} bytes
 * @property {number} retransmissions
 * @property {{ lost: number, resumed: number | null }[]} stalls
 * @property {number[]} segments
 */

/** A run with more segments than this opens without them in the Messages and Events panes. */
const MOST_SHOWN_SEGMENTS = 300;
const CLIENT_PROGRAM = 'client-';
const ENDINGS = new Map([['tcp/close', 'closed'], ['tcp/reset', 'reset'], ['tcp/refuse', 'refused']]);

/** @param {typeof run} run @param {Record<string, Uint8Array>} columns */
function readSegments(run, columns) {
  const { messages, connections } = run;
  messages.segmentCount = countOf(columns['segment-size']);
  run.clientProgramOf = run.names.map(() => -1);
  if (!connections.length) return;
  const sizes = column(columns['segment-size'], messages.segmentCount, Uint32Array);
  messages.connection = column(columns['message-connection'], messages.count, Int32Array).map(number => number - 1);
  messages.size = new Uint32Array(messages.count);
  for (const connection of connections) connection.segments = [];
  run.clientProgramOf = run.names.map((/** @type {string} */ name) => run.names.indexOf(CLIENT_PROGRAM + name));
  for (let m = 0, segment = 0; m < messages.count; m++) {
    const src = messages.src[m], dest = messages.dest[m];
    if (messages.connection[m] >= 0) {
      connections[messages.connection[m]].segments.push(m);
      messages.size[m] = sizes[segment++];
      continue;
    }
    // The journal addresses a workload's request to the node, but the node's client program answers it.
    if (run.isClient[src] && run.clientProgramOf[dest] >= 0) messages.dest[m] = run.clientProgramOf[dest];
    if (run.isClient[dest] && run.clientProgramOf[src] >= 0) messages.src[m] = run.clientProgramOf[src];
  }
}

/** @param {number} m @returns {boolean} */
const isSegment = m => run.messages.connection?.[m] >= 0;

/** Segments count as idle messages, except those that the timeline names as disturbed. */
function markSegmentsIdle() {
  const disturbed = new Set(run.timeline.filter(entry => !entry['is-context']).map(entry => entry.message));
  for (const { segments } of run.connections) for (const m of segments) run.messages.idle[m] = disturbed.has(m) ? 0 : 1;
}

/** @param {number} count @returns {string} */
const bytesText = count => counted(count, 'byte');

/** A segment's first line, its size, or what it does to its connection. @param {number} m @returns {string} */
function segmentLabel(m) {
  const { bodies, size, type } = run.messages, name = run.types[type[m]];
  if (name !== 'tcp/data' && name !== 'udp/datagram') return name.slice('tcp/'.length);
  return clipped(bodies.get(m).trim().split(/\r?\n/, 1)[0], 60) || bytesText(size[m]);
}

/** @param {number[]} end @returns {string} */
const endText = ([name, port]) => `${run.names[name]}:${port}`;

/** @param {Connection} connection @returns {string} */
const connectionTitle = connection => `${connection['is-udp'] ? 'UDP ' : ''}${connection.ends.map(endText).join(' → ')}`;

/** What the label of a segment omits. @param {number} m @returns {string} */
function segmentSummary(m) {
  const { bodies, size, connection } = run.messages;
  return [bodies.get(m).trim() && bytesText(size[m]), `on ${connectionTitle(run.connections[connection[m]])}`].filter(Boolean).join(' ');
}

/** The payload of a segment, as far as the page has it. @param {number} m @returns {HTMLElement[]} */
function segmentElements(m) {
  const { bodies, size, connection } = run.messages, text = bodies.get(m), id = connection[m];
  const rest = size[m] - (bodies.starts[m + 1] - bodies.starts[m]);
  return [
    text ? make('pre', {}, text) : null,
    rest > 0 ? make('p', { class: 'note' }, `The journal has ${text ? `${bytesText(rest)} more` : `its ${bytesText(rest)} of binary data`}.`) : null,
    facts([['connection', link(connectionTitle(run.connections[id]), () => select({ kind: 'connection', id }))]]),
  ];
}

/** @param {Connection} connection @returns {boolean} */
const isStillOpen = connection => connection.accepted !== null && !connection.ended;

/** Where a connection begins and ends on the axis. @param {Connection} connection @returns {number[]} */
function spanOfConnection(connection) {
  const { sent } = run.messages, { segments, ended } = connection;
  return [sent[segments[0]], isStillOpen(connection) ? run.end : sent[ended?.[1] ?? segments.at(-1)]];
}

/** @param {Connection} connection @returns {number[][]} the same for each of its stalls */
function spansOfStalls(connection) {
  const { ended } = run.messages;
  return connection.stalls.map(({ lost, resumed }) => [ended[lost], resumed === null ? spanOfConnection(connection)[1] : ended[resumed]]);
}

/** @param {Connection} connection @returns {string} */
function endingText(connection) {
  const { messages, names } = run;
  if (connection['is-udp']) return '';
  if (!connection.ended) return isStillOpen(connection) ? 'open until the end' : 'never answered';
  const [type, m] = connection.ended;
  return `${ENDINGS.get(type)} by ${names[messages.src[m]]} at ${seconds(messages.sent[m])}`;
}

/** @param {Connection} connection @returns {string[][]} */
function connectionFacts(connection) {
  const { ends, bytes, segments, retransmissions } = connection, stalls = spansOfStalls(connection);
  const listed = stalls.slice(0, 3).map(([from, to]) => `${seconds(from)} to ${seconds(Math.max(from, to))}`);
  if (stalls.length > listed.length) listed.push(`${stalls.length - listed.length} more`);
  return [
    ['opened', seconds(run.messages.sent[segments[0]])], ['outcome', endingText(connection)],
    ['sent', ends.map(([name], side) => `${bytesText(bytes[side])} by ${run.names[name]}`).join(', ')],
    ['stalled', listed.join(', ')], ['retransmitted', retransmissions ? counted(retransmissions, 'segment') : ''],
  ];
}

const MOST_LISTED_SEGMENTS = 100;

/** The details of a selected connection, with its segments from the start of the view. @param {number} id */
function aboutConnection(id) {
  const connection = run.connections[id], { segments } = connection, { messages, names } = run;
  const first = segments.length <= MOST_LISTED_SEGMENTS ? 0 : lower(segments, lower(messages.sent, view.from));
  const listed = segments.slice(first, first + MOST_LISTED_SEGMENTS);
  const entry = (/** @type {number} */ m) => entryElement(`${seconds(messages.sent[m])}  ${names[messages.src[m]]}: ${segmentLabel(m)}${messages.fate[m] === LOST ? ' (lost)' : ''}`, m, () => showMessage(m));
  const count = listed.length < segments.length ? `${listed.length} of ${counted(segments.length, 'segment')}, from the start of the view` : counted(segments.length, 'segment');
  return [connectionTitle(connection), facts(connectionFacts(connection)), make('p', { class: 'note' }, count), make('ol', { class: 'entries' }, ...listed.map(entry))];
}
