/*
 * The top level of a plugin runs once, during the build, so a random number or a time that it takes is the same on every node and
 * in every run. This module records where that happens, and each node reports those lines when it starts.
 */
import { log } from './console.js';
import { isConnected } from './contract.js';
import { authored } from './places.js';

/** How many different calls are recorded. */
const MAX_CALLS = 100;

/**
 * What was called, by the stack of the call.
 * @type {Map<string, string>}
 */
const calls = new Map();

const EngineDate = Date;

/** The replacement for `Date` during the build. */
let WatchedDate = Date;

/**
 * Records a call if the plugin is being built.
 * @param {string} name
 */
export function record(name) {
  if (!isConnected && calls.size < MAX_CALLS) calls.set(new Error().stack ?? '', name);
}

/** Records the uses of `Date` that read the clock, until the node starts. */
export function watchDate() {
  const now = () => {
    record('Date.now()');
    return EngineDate.now();
  };
  WatchedDate = new Proxy(EngineDate, {
    get: (target, name) => (name === 'now' && !isConnected ? now : Reflect.get(target, name)),
    apply(target) {
      record('Date()');
      return target();
    },
    construct(target, values, subclass) {
      if (values.length === 0) record('new Date()');
      return Reflect.construct(target, values, subclass);
    },
  });
  globalThis.Date = WatchedDate;
}

/**
 * Records the reads of the node's name, peers and settings, which are empty until the node starts and assigns them.
 * @param {Record<string, unknown>} node
 */
export function watchIdentity(node) {
  for (const name of ['id', 'nodes', 'peers', 'settings']) {
    const empty = node[name];
    Object.defineProperty(node, name, {
      get() {
        record(`node.${name}`);
        return empty;
      },
      set(value) {
        Object.defineProperty(node, name, { value, writable: true });
      },
    });
  }
}

/**
 * Throws if a line of the author's own files has taken a random number or the node's identity, and warns if it has taken the time.
 * Packages often draw a harmless number when they load.
 */
export function checkFrozenValues() {
  if (globalThis.Date === WatchedDate) globalThis.Date = EngineDate;
  const [warnings, errors] = [new Set(), new Set()];
  for (const [stack, name] of calls) {
    const isLoadingPackage = stack.includes('at __require ');
    const frame = authored(stack).split('\n').find((line) => !line.includes('node_modules/'));
    const place = /([^(]+:\d+)\)?$/.exec(frame?.replace('    at ', '') ?? '')?.[1];
    if (place === undefined || isLoadingPackage) continue;
    const problem = name.startsWith('node.') ? 'is empty, because no node runs yet' : 'ran during the build, so all nodes have the same value';
    (name.includes('Date') ? warnings : errors).add(`${place}: ${name} at the top level ${problem}; move it into node.on('init', ...)`);
  }
  for (const warning of warnings) log('warn', warning);
  if (errors.size > 0) throw new Error([...errors].join('; '));
  calls.clear();
}
