/*
 * Summarizes the plugin's top-level variables, so that the host can name those that a swap resets (`variables` in wit/node.wit).
 * `host build` lists them. A summary ignores the order of members, and handles such as timers and promises.
 */
import { migration, node } from './node.js';
import { isTask } from './state/kinds.js';

/** About this many values of a variable are read. A container with more members is summarized by their number. */
const BUDGET = 400;

/** @type {Record<string, string>[]} For each variable, its summaries by the moment of the start. */
const summaries = [];

/** The declared containers that variables referred to before `restore`, which may put others in their places. */
const loadingAliases = new Set();
let isLoading = false;

/** @returns {[object, () => unknown][]} */
function variables() {
  return (migration && Reflect.get(globalThis, 'glomersVariables')) ?? [];
}

/** @type {(value: any) => boolean} */
const isHandle = (value) => typeof value === 'function' || value === node || value === globalThis
  || (typeof value === 'object' && value !== null && (isTask(value) || value === migration.declared?.root));

/**
 * @param {any} value
 * @param {number} budget
 * @returns {string} an empty string if the value holds no data
 */
function summarize(value, budget) {
  if (value === null || value === undefined || isHandle(value)) return '';
  // A swap refills this container, so only a reassignment of the variable is lost.
  if (typeof value === 'object' && (loadingAliases.has(value) || migration.declared?.holds(value))) {
    if (isLoading) loadingAliases.add(value);
    return '@state';
  }
  if (typeof value === 'string') return value.length > 40 ? `${value.length}${value.slice(0, 20)}${value.slice(-20)}` : `"${value}`;
  if (typeof value !== 'object') return String(value);
  if (value instanceof Date) return String(value.getTime());
  const isList = Array.isArray(value) || value instanceof Set || ArrayBuffer.isView(value);
  const names = isList || value instanceof Map ? undefined : Object.keys(value);
  const count = names?.length ?? value.size ?? value.length;
  // A getter could have effects.
  const field = (/** @type {string} */ name) => Object.getOwnPropertyDescriptor(value, name).value;
  if (count > budget) return isHandle(names ? field(names[0]) : value.values().next().value) ? '' : `#${count}`;
  const share = budget / (count + 1);
  const entries = names ? names.map((name) => [name, field(name)]) : [...value.entries()];
  const parts = entries.map(([key, member]) => {
    const summary = summarize(member, share);
    return summary && !isList ? `${summarize(key, share)}:${summary}` : summary;
  });
  const contents = parts.filter(Boolean).sort().join();
  return contents && `[${contents}]`;
}

/** @type {(read: () => unknown) => string} */
function summaryOf(read) {
  try {
    // The static fields of a class hold data too.
    return summarize(typeof read() === 'function' ? { ...Object(read()) } : read(), BUDGET).toWellFormed();
  } catch {
    // A proxy or an unusual container must not prevent a swap.
    return '';
  }
}

/** @type {(moment: 'prepared' | 'restored' | 'started') => void} */
export function recordVariables(moment) {
  isLoading = moment === 'prepared';
  variables().forEach(([, read], index) => {
    summaries[index] = { ...summaries[index], [moment]: summaryOf(read) };
  });
  if (!isLoading) loadingAliases.clear();
}

/** @returns {string} */
export function reportVariables() {
  // A predecessor with `save` has summarized the variable that holds its state, which would look reset.
  const isOmitted = (/** @type {() => unknown} */ read) => migration.declared?.hasLoadedPlainJson && read() === migration.declared.root;
  const all = variables().flatMap(([place, read], index) => (isOmitted(read) ? [] : { ...place, ...summaries[index], now: summaryOf(read) }));
  const warnings = (migration?.declared?.latestWarnings ?? []).map((warning) => ({ name: '', file: '', line: 0, started: '', now: '', warning }));
  return JSON.stringify([...warnings, ...all]);
}
