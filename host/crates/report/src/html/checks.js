// The list of checked properties. Their results come from the findings, like the headline and the cards.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

/** The check that each anomaly belongs to. All other anomalies come from the workload's checker. */
const CHECK_OF = new Map(Object.entries({
  run: ['start-unanswered', 'start-wrong', 'start-refused', 'start-died', 'unsupported', 'workload-failed', 'unstable-inspection'],
  alive: ['node-died'],
  protocol: [
    'not-a-message', 'not-utf-8', 'unknown-source', 'false-source', 'unknown-destination', 'too-early', 'too-late', 'late', 'answers-nothing',
    'bad-request', 'nameless-request', 'flood', 'deaf', 'not-restarted', 'mute', 'swap-refused',
  ],
  assertions: ['broken-assertion'],
  invariants: ['broken-invariant', 'undecided-invariant'],
  liveness: ['no-progress', 'not-converged'],
  availability: ['not-available'],
  success: ['no-success'],
}).flatMap(([check, kinds]) => kinds.map(kind => /** @type {[string, string]} */ ([kind, check]))));

const WORKLOAD_PROPERTIES = new Map([
  ['broadcast', 'no acknowledged value is missing from the final reads'],
  ['g-set', 'no acknowledged element is missing from the final reads'],
  ['lin-kv', 'every key is linearizable'],
  ['kafka', 'no message is lost, reordered or duplicated'],
  ['unique-ids', 'every ID is unique'],
  ['echo', 'every echo matches its request'],
  ['g-counter', 'every final read is a possible sum'],
  ['pn-counter', 'every final read is a possible sum'],
]);

/** @returns {string} what the workload's checker verifies */
function workloadProperty() {
  const { workload, options } = run.about;
  if (workload.startsWith('txn')) return `transactions are ${options['consistency-models'] ?? 'strict-serializable'}`;
  if (workload === 'lin-kv' && options['consistency-models'] === 'durable-writes') return 'every acknowledged write lasts';
  return WORKLOAD_PROPERTIES.get(workload) ?? `the history passes the ${workload} checker`;
}

/**
 * Each check that applies to this run. A finding decides a check. Without one, the check passes only if its own section of
 * the results says so, and is left out if that section failed for a reason that the report omits.
 * @returns {{ property: string, result: string }[]} `result` is valid, invalid or unknown.
 */
function checksOfRun() {
  const { results, about, imported } = run, { nodes, assertions, liveness } = results;
  const isUnchecked = results.warnings.some(({ kind, strict }) => kind === 'nothing-judged' && strict) || (imported && results['valid?'] === 'unknown');
  /** @type {[string, string, boolean | string | undefined][]} `undefined` lists a check only if it has a finding. */
  const all = [
    ['run', 'the test runs to completion', undefined],
    ['workload', workloadProperty(), isUnchecked ? 'unknown' : results.workload['valid?']],
    ['assertions', 'the plugin’s assertions hold', assertions?.seen?.length ? true : undefined],
    ['invariants', 'the invariants hold', about.options.invariant ? true : undefined],
    ['liveness', 'the cluster recovers after faults', liveness?.['valid?']],
    ['alive', 'no node dies unexpectedly', nodes ? !nodes.crashes.length : undefined],
    ['protocol', 'nodes follow the protocol', undefined],
    ['availability', 'enough requests succeed', about.options.availability === undefined ? undefined : results.availability['valid?']],
    ['success', 'each kind of operation succeeds at least once', imported?.['requires-success'] === false ? undefined : results.stats['valid?']],
  ];
  return all.flatMap(([check, property, own]) => {
    const found = findings.filter(({ kind, isWarning, isUnjudged }) => (!isWarning || isUnjudged) && (CHECK_OF.get(kind) ?? 'workload') === check);
    if (found.length) return [{ property, result: found.some(finding => !finding.isUnjudged) ? 'invalid' : 'unknown' }];
    if (own === undefined || own === false) return [];
    return [{ property, result: own === true && !results.aborted ? 'valid' : 'unknown' }];
  });
}

function showChecks() {
  const looks = { valid: ['✓', ''], invalid: ['✗', 'Violated: '], unknown: ['?', 'Not checked: '] };
  const items = checksOfRun().map(({ property, result }) => {
    const [sign, prefix] = looks[result];
    return make('li', { class: result }, make('span', { class: 'mark' }, sign), make('span', {}, make('b', {}, prefix), property));
  });
  $('#checks').append(make('ul', { class: 'checks' }, ...items));
}
