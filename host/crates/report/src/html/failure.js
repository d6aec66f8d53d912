// The event at which a finding or an operation is shown. Many nodes act in the same instant, so a time does not identify it.
// Each function returns a turn, or -1 if the run has recorded none.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

/**
 * @typedef {{ role: string, time: number, row?: number }} FindingPart An operation, or without a `row` the node that `role` names.
 * @typedef {{ row?: number, parts: FindingPart[], messages: number[], isHang: boolean, time: number | null,
 *   evidence?: { steps?: (string[] | { type: string })[] } }} Failure
 */

/** The event of the node that failed. @param {Failure} finding @returns {number} */
function turnOfFailure(finding) {
  const { turns } = run, [m] = finding.messages, node = finding.parts.find(part => part.row === undefined);
  if (!turns.count || isAfterRecordedTurns(finding.time)) return -1;
  if (finding.isHang && turns.handled[m] >= 0) return turns.handled[m];
  const ofMessage = m === undefined ? [] : [turns.handled[m], turnOfSender(run, m)].filter(turn => turn >= 0);
  if (node) return ofMessage.find(turn => nodeOfTurn(turn) === node.role) ?? turnOfPart(node) ?? -1;
  const op = failedOp(finding);
  return op === undefined ? ofMessage[0] ?? -1 : turnOfOp(op);
}

/**
 * The operation with the wrong result. In a cycle, that is the last transaction that missed a write, or else the last of all.
 * @param {Failure} finding @returns {number | undefined}
 */
function failedOp({ row, parts, evidence }) {
  if (!evidence?.steps) return row ?? parts.at(-1)?.row;
  const edges = evidence.steps.map(step => Array.isArray(step) ? step[0] : step.type), readers = parts.filter((_, n) => edges[n] === 'rw');
  return (readers.length ? readers : parts).map(part => part.row).sort((a, b) => endOfOp(a) - endOfOp(b)).at(-1);
}

/** The event in which a node replied to an operation, or else received it, or else its last event by then. @param {number} op @returns {number} */
function turnOfOp(op) {
  const { ops, turns, messages } = run, end = endOfOp(op), node = nodeOfOp(op);
  if (isAfterRecordedTurns(end)) return -1;
  const m = ops.messages[op]?.findLast((/** @type {number} */ m) => messages.sent[m] <= end + INSTANT);
  // A server's requests and replies in the journal are those of its client program.
  const turn = m === undefined || run.hasSockets ? -1 : Math.max(turnOfSender(run, m), turns.handled[m]);
  return turn >= 0 ? turn : turnOfPart({ role: node, time: end }) ?? -1;
}

/** Whether the page of a long run has omitted the events at a position. @param {number | null} position @returns {boolean} */
const isAfterRecordedTurns = position => Boolean(run['turns-omitted']) && position > run.turns.time.at(-1);

/** The event of a selection, on the node that it is about. @param {{ kind: string, id: number, turn?: number }} selected @returns {number} */
function turnOfSelection({ kind, id, turn }) {
  const { turns, logs } = run;
  if (turn !== undefined) return turn;
  if (kind === 'finding') return partInHand?.row === undefined ? turnOfFailure(findings[id]) : turnOfOp(partInHand.row);
  if (kind === 'op') return turnOfOp(id);
  if (kind === 'message') return turns.handled[id] >= 0 ? turns.handled[id] : turnOfSender(run, id);
  return kind === 'log' && logs.turn[id] < turns.count ? logs.turn[id] : -1;
}
