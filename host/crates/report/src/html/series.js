// Counts and latencies of the operations and messages that pass the filter: in windows of time, and for the whole run.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

const QUANTILES = ['median', 'p95', 'p99', 'max'], FRACTIONS = [0.5, 0.95, 0.99, 1];
/** A window with few operations has no meaningful quantiles, but a short run still gets this many windows. */
const OPS_PER_WINDOW = 32, FINEST_WINDOWS = 240;

/** What has been counted since the filter last changed. */
const seriesCache = new Map();
/** @template T @param {string} key @param {() => T} count @returns {T} */
function cached(key, count) {
  if (!seriesCache.has(key)) seriesCache.set(key, count());
  return seriesCache.get(key);
}

/** @returns {Uint32Array} */
const passingOps = () => cached('ops', () => Uint32Array.from(run.ops.index.keys()).filter(opPasses));
/** @returns {Uint32Array} */
const passingMessages = () => cached('messages', () => Uint32Array.from(run.messages.type.keys()).filter(matchesFilters));

/** The length of the shortest windows of which at most so many are in view. @param {number} most @returns {number} */
const windowLength = most => Math.max(niceStep(view.to - view.from, most), niceStep(Math.max(run.end, 1), Math.max(FINEST_WINDOWS, run.ops.count / OPS_PER_WINDOW)));

/**
 * The latency quantiles of each group of successful operations, as the checker computes them.
 * @template T @param {(o: number) => T} groupOf @returns {[T, number[]][]}
 */
function latenciesBy(groupOf) {
  const groups = Map.groupBy(passingOps().filter(o => run.ops.outcome[o] === OK), groupOf);
  return [...groups].map(([group, all]) => {
    const sorted = Float64Array.from(all, run.ops.latency).sort();
    return [group, FRACTIONS.map(fraction => sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * fraction))])];
  });
}

/** By the window in which the operations began. @param {number} length */
const latenciesIn = length => cached(`latencies ${length}`, () => latenciesBy(o => Math.floor(run.ops.invoked[o] / length)));

/** The sorted times of completion, for each kind of operation and outcome. */
const completionTimes = () => cached('completions', () => {
  const { f, outcome } = run.ops, groups = Map.groupBy(passingOps().filter(o => outcome[o] !== OPEN), o => 4 * f[o] + outcome[o]);
  return [...groups].sort(([a], [b]) => a - b)
    .map(([, all]) => ({ f: f[all[0]], outcome: outcome[all[0]], times: Float64Array.from(all, o => run.ops.completed[o]).sort() }));
});

/**
 * How many of some sorted times lie in each window, per second.
 * @param {Float64Array} times @param {number} begin @param {number} length @param {number} count @returns {Float64Array}
 */
const ratesOf = (times, begin, length, count) =>
  Float64Array.from({ length: count }, (_, n) => (lower(times, begin + (n + 1) * length) - lower(times, begin + n * length)) * 1000 / length);

/** The figures of `results.json`, for what passes the filter. */
function filteredResults() {
  const { ops, messages, isClient } = run, all = passingOps(), sent = passingMessages();
  const [, ok, fail, info] = [OPEN, OK, FAIL, INFO].map(outcome => all.filter(o => ops.outcome[o] === outcome).length);
  const staged = run.results.stats['staged-count'] ? all.filter(o => nameOfOp(o) === 'crash').length : 0;
  const between = sent.filter(m => !isClient[messages.src[m]] && !isClient[messages.dest[m]]).length;
  const latencies = latenciesBy(nameOfOp).sort().map(([f, quantiles]) => [f, Object.fromEntries(FRACTIONS.map((fraction, n) => [fraction, quantiles[n]]))]);
  return {
    stats: { count: ok + fail + info, 'fail-count': fail, 'info-count': info, 'staged-count': staged },
    availability: all.length ? { 'ok-fraction': ok / all.length } : null,
    net: run.results.net && { all: { 'msg-count': sent.length }, servers: { 'msg-count': between, 'msgs-per-op': all.length ? between / all.length : null } },
    perf: run.results.perf && { latencies: Object.fromEntries(latencies) },
    workload: {},
  };
}
