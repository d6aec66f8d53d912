// The segments of simulated sockets. The body of one is a line with its size and ports, and then the start of its text.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

/** A run with more segments than this opens without them in the Messages and Events panes. */
const MOST_SHOWN_SEGMENTS = 300;
const CLIENT_PROGRAM = 'client-';
const SEGMENT_TYPE = /^(tcp|udp)\//;

/** @param {typeof run} run */
function readSegments(run) {
  const { messages } = run;
  run.isSegmentType = run.types.map((/** @type {string} */ name) => run.hasSockets && SEGMENT_TYPE.test(name));
  run.clientProgramOf = run.names.map((/** @type {string} */ name) => run.hasSockets ? run.names.indexOf(CLIENT_PROGRAM + name) : -1);
  messages.segmentCount = 0;
  for (let m = 0; run.hasSockets && m < messages.count; m++) {
    const src = messages.src[m], dest = messages.dest[m];
    if (run.isSegmentType[messages.type[m]]) {
      messages.segmentCount++;
      continue;
    }
    // The journal addresses a workload's request to the node, but the node's client program answers it.
    if (run.isClient[src] && run.clientProgramOf[dest] >= 0) messages.dest[m] = run.clientProgramOf[dest];
    if (run.isClient[dest] && run.clientProgramOf[src] >= 0) messages.src[m] = run.clientProgramOf[src];
  }
}

/** @param {number} m @returns {boolean} */
const isSegment = m => run.isSegmentType[run.messages.type[m]];

/** Segments count as idle messages, except those that the timeline names as disturbed. */
function markSegmentsIdle() {
  const disturbed = new Set(run.timeline.map(entry => entry.message));
  for (let m = 0; run.hasSockets && m < run.messages.count; m++) if (isSegment(m)) run.messages.idle[m] = disturbed.has(m) ? 0 : 1;
}

/** The size and the ports of a segment. @param {number} m @returns {string} */
const segmentSummary = m => run.messages.bodies.get(m).split('\n', 1)[0];

/** @param {number} m @returns {string} */
const segmentText = m => run.messages.bodies.get(m).slice(segmentSummary(m).length + 1);

/** A segment's first line, or else its type. @param {number} m @returns {string} */
const segmentLabel = m => clipped(segmentText(m).trim().split(/\r?\n/, 1)[0], 60) || run.types[run.messages.type[m]].replace(SEGMENT_TYPE, '');

/** @param {number} m @returns {(HTMLElement | null)[]} */
const segmentElements = m => [segmentText(m) ? make('pre', {}, segmentText(m)) : null, make('p', { class: 'note' }, segmentSummary(m))];
