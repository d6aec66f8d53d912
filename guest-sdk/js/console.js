/** `console`, on the node's log. */
import { host, isConnected } from './contract.js';
import { format } from './inspect.js';
import { authored } from './places.js';

/** What JSON leaves out or refuses. */
function readable(_, value) {
  if (value instanceof Map || value instanceof Set) return [...value];
  if (value instanceof Error) return String(value);
  if (typeof value === 'bigint') return `${value}n`;
  return value;
}

/** A value in a form for people. */
export function describe(value) {
  if (typeof value === 'string') return value;
  if (value instanceof Error) return `${value}\n${authored(value.stack ?? '')}`.trimEnd();
  try {
    return JSON.stringify(value, readable) ?? String(value);
  } catch {
    return String(value);
  }
}

/** A value as JSON for people, `null` if there is none. */
export function picture(value) {
  try {
    return JSON.stringify(value, readable) ?? 'null';
  } catch {
    return JSON.stringify(String(value));
  }
}

/** Writes to the node's log. The host does not accept half a surrogate pair. */
export function log(level, text) {
  host.log(level, text.toWellFormed());
}

/** Prints values as Node.js does, but an error's stack has only the author's places. */
const printer = (level) => (...values) => log(level, format(...values.map((it) => (it instanceof Error ? describe(it) : it))));

const info = printer('info');
const error = printer('error');
const group = (...values) => { if (values.length > 0) info(...values); };

/** How often, and since when, by label. */
const counts = new Map();
const starts = new Map();

const now = () => (isConnected ? host.now() / 1e6 : 0);
const timeLog = (label = 'default', ...values) => info(`${label}: ${now() - (starts.get(label) ?? now())} ms`, ...values);

export const console = {
  clear() {},
  trace: printer('trace'),
  debug: printer('debug'),
  log: info,
  info,
  warn: printer('warn'),
  error,
  assert: (holds, ...values) => { if (!holds) error('Assertion failed:', ...values); },
  // A log has no columns and no margin.
  dir: (value) => info(value),
  dirxml: info,
  table: (value) => info(value),
  group,
  groupCollapsed: group,
  groupEnd() {},
  count(label = 'default') {
    counts.set(label, (counts.get(label) ?? 0) + 1);
    info(`${label}: ${counts.get(label)}`);
  },
  countReset: (label = 'default') => { counts.delete(label); },
  time: (label = 'default') => { starts.set(label, now()); },
  timeLog,
  timeEnd(label = 'default') {
    timeLog(label);
    starts.delete(label);
  },
};
