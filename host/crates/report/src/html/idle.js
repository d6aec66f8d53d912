// Finds idle messages, such as heartbeats, from what they did to the nodes. A counterexample is easier to read without them.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

/** A type is routine if it has this many deliveries, and this share of them has no effect. */
const LEAST_ROUTINE = 8, ROUTINE_SHARE = 0.8;

/**
 * Marks each idle message with 1. It is of a routine type, and its delivery changed no node state, started no sync and
 * sent only routine messages. One that the network dropped at random, delayed or duplicated is never idle.
 * @returns {Uint8Array}
 */
function findIdleMessages() {
  const { messages, turns } = run, idle = new Uint8Array(messages.count);
  if (!turns.ofChange.length) return idle;
  const synced = new Set(turns.syncedFor.values()), inTimeline = new Set(run.timeline.map(entry => entry.message));
  /** @param {number} m @param {(sent: number) => boolean} isRoutine */
  const hasEffect = (m, isRoutine) => {
    const turn = turns.handled[m];
    if (turn < 0) return false;
    for (let sent = turns.from[turn]; sent < turns.to[turn]; sent++) if (!isRoutine(sent)) return true;
    return turns.change[turn] >= 0 || synced.has(m) || isStateOmitted(turns, turns.node[turn], turn);
  };
  const counts = run.types.map(() => ({ all: 0, quiet: 0 }));
  /** @param {number} m */
  const isInternal = m => messages.kind[m] === SERVER;
  for (let m = 0; m < messages.count; m++) {
    if (!isInternal(m) || turns.handled[m] < 0) continue;
    counts[messages.type[m]].all++;
    if (!hasEffect(m, isInternal)) counts[messages.type[m]].quiet++;
  }
  const routine = counts.map(({ all, quiet }) => all >= LEAST_ROUTINE && quiet >= all * ROUTINE_SHARE);
  // A protocol that sends everything under one type would lose the messages that it ignored by mistake.
  if (counts.filter(({ all }) => all).length < 2) return idle;
  /** @param {number} m */
  const isRoutine = m => isInternal(m) && routine[messages.type[m]];
  for (let m = 0; m < messages.count; m++) {
    const isDisturbed = inTimeline.has(m) || messages.again.has(m) || (messages.fate[m] === LOST && reasonOf(m) === 'loss');
    if (isRoutine(m) && !isDisturbed && !hasEffect(m, isRoutine)) idle[m] = 1;
  }
  return idle;
}
