/** The exports of the contract. Each event runs until everything waits for another one. */
import assert from 'glomers:node/assert@0.1.1';
import disk from 'glomers:node/disk@0.1.1';
import host from 'glomers:node/host@0.1.1';
import kv from 'glomers:node/kv@0.1.1';
import oracle from 'glomers:node/oracle@0.1.1';
import { pendingCalls, settle } from './calls.js';
import { describe, log } from './console.js';
import { connect } from './contract.js';
import { RpcError } from './errors.js';
import { checkFrozenValues } from './frozen.js';
import { prepare, reportLoss, restore, resume, save, snapshot, start, startFresh } from './migrate.js';
import { expire, hasStartHook, pendingHandlers, receive, state } from './node.js';
import { AWAITED, enter } from './owner.js';
import { Promise, postponeJobs, resumeJobs, runJobs } from './promise.js';
import './shapes.js';
import { fire, pendingTimers } from './timers.js';
import { decode, encode } from './utf8.js';
import { recordVariables, reportVariables } from './variables.js';

/** An error that nobody has caught is a defect of the plugin and ends the node. */
function run(event, first, second) {
  enter(AWAITED);
  try {
    event(first, second);
    runJobs();
  } catch (error) {
    log('error', `uncaught ${describe(error)}`);
    throw error;
  }
}

/** Whether the engine has thrown an error, rather than the plugin refused to start. */
function isDefect(error) {
  return error instanceof Error && error.constructor !== Error && !(error instanceof RpcError);
}

/** Why the plugin refuses what it was asked. */
function reasonOf(error) {
  if (isDefect(error)) log('error', `uncaught ${describe(error)}`);
  return String(isDefect(error) ? error : error?.message ?? error).toWellFormed();
}

/**
 * Turns an error into a refusal. It leaves the jobs of promises in their queue.
 * @template T
 * @param {() => T} work
 * @returns {T}
 */
function mayRefuse(work) {
  try {
    return work();
  } catch (error) {
    throw reasonOf(error);
  }
}

/** @returns {void} */
function connectToHost() {
  connect({ assert, disk, host, jobs: globalThis.glomersJobs, kv, oracle });
  mayRefuse(checkFrozenValues);
}

/** Starts the node, which may refuse until it first waits. */
function begin(work) {
  let isStarting = true;
  let refusal;
  run(() => {
    Promise.try(work).catch((error) => {
      if (!isStarting) throw error;
      refusal = { reason: reasonOf(error) };
    });
  });
  isStarting = false;
  if (refusal) throw refusal.reason;
}

export const node = {
  init(context) {
    connectToHost();
    begin(() => startFresh(context));
    recordVariables('started');
  },

  onMessage(message) {
    run(receive, message);
  },
};

export const events = {
  onReply(call, outcome) {
    run(settle, call, outcome);
  },

  onTimer(timer) {
    run(fire, timer);
  },
};

export const expiry = {
  onExpired(request) {
    expire(request);
  },
};

export const inspect = {
  state() {
    let text;
    run(() => { text = state(); });
    return text;
  },
};

/** @type {(saved: import('./migrate.js').Saved | null) => { version: number, bytes: Uint8Array } | null} */
const toBytes = (saved) => saved && { version: saved.version, bytes: encode(saved.text) };

/** @type {(saved: { version: number, bytes: Uint8Array }) => import('./migrate.js').Saved} */
const fromBytes = ({ version, bytes }) => ({ version, text: decode(bytes) });

export const migrate = {
  save() {
    return toBytes(mayRefuse(save));
  },

  load(context, saved) {
    connectToHost();
    begin(() => resume(context, fromBytes(saved)));
  },
};

export const strings = {
  snapshot() {
    return mayRefuse(snapshot);
  },

  restore(saved) {
    resumeJobs();
    recordVariables('prepared');
    const result = mayRefuse(() => restore(saved));
    if (typeof result?.then === 'function') begin(() => result);
    recordVariables('restored');
  },
};

export const handover = {
  snapshot() {
    return toBytes(strings.snapshot());
  },

  pending() {
    return [...pendingHandlers(), ...pendingTimers(), ...pendingCalls()];
  },

  prepare(context, withInit) {
    connectToHost();
    if (hasStartHook()) return begin(() => prepare(context, withInit));
    // `init` is the start hook, so its jobs must see the loaded state.
    mayRefuse(() => prepare(context, withInit));
    postponeJobs();
  },

  restore(saved) {
    strings.restore(mayRefuse(() => fromBytes(saved)));
  },

  start() {
    mayRefuse(reportLoss);
    begin(start);
    recordVariables('started');
  },

  // An uncaught error always traps.
  setProbation() {},
};

export const variables = { report: reportVariables };
