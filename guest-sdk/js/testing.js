/*
 * The harness for unit tests; see `testing.d.ts`. Each node runs in a worker thread, where it has its own modules and globals.
 */
import process from 'node:process';
import { setFlagsFromString } from 'node:v8';
import { MessageChannel, Worker, receiveMessageOnPort } from 'node:worker_threads';
import { findPlugin } from './harness/project.js';
import { stateCheck } from './harness/state-check.js';
import { compile } from './harness/typescript.js';

/** A plugin that has not returned after this much real time is in an endless loop. */
const PATIENCE_MS = 1000 * (Math.max(Number(process.env.GLOMERS_SPIN_LIMIT), 0) || 60);

// Node.js 20 has `JSON.rawJSON` only with this flag, which applies to new threads.
if (!('rawJSON' in JSON)) setFlagsFromString('--harmony-json-parse-with-source');

/** @returns {(...command: unknown[]) => { result?: any, log?: string[], failure?: string }} runs a command in a new thread */
function startWorker() {
  const isDone = new Int32Array(new SharedArrayBuffer(4));
  const { port1: port, port2 } = new MessageChannel();
  const worker = new Worker(new URL('harness/worker.js', import.meta.url), { workerData: { port: port2, isDone }, transferList: [port2] });
  worker.unref();
  let isStuck = false;
  return (...command) => {
    Atomics.store(isDone, 0, 0);
    port.postMessage(JSON.stringify(command));
    // The notification for the previous command can arrive late.
    while (!isStuck && Atomics.load(isDone, 0) === 0) isStuck = Atomics.wait(isDone, 0, 0, PATIENCE_MS) === 'timed-out';
    if (!isStuck) return JSON.parse(receiveMessageOnPort(port).message);
    worker.terminate();
    return { failure: 'the plugin does not return; look for an endless loop' };
  };
}

/**
 * @param {string | URL} plugin
 * @param {import('./testing.js').Options} [options]
 * @returns {import('./testing.js').TestNode}
 */
export function start(plugin, options = {}) {
  const url = findPlugin(String(plugin), start);
  const exchange = startWorker();
  const checkState = stateCheck(() => exchange('warnings').result ?? []);

  /** @type {(command: string, ...values: unknown[]) => any} */
  function run(command, ...values) {
    const { result, log = [], failure } = exchange(command, ...values);
    for (const line of log) console.error(line);
    if (failure !== undefined) throw new Error(failure);
    return result;
  }

  /** @type {typeof run} Runs a command that can change the state. */
  function step(command, ...values) {
    const result = run(command, ...values);
    checkState();
    return result;
  }

  step('start', url.endsWith('.ts') ? compile(url) : url, options);
  return {
    request: (body) => step('request', body),
    deliver: (src, body) => step('deliver', src, body),
    sent: () => run('sent'),
    answer(call, body) {
      if (call?.body?.msg_id === undefined) throw new TypeError(`only a call can be answered, not ${JSON.stringify(call)}`);
      step('deliver', call.dest, { ...body, in_reply_to: call.body.msg_id });
    },
    advance: (timeMs) => step('advance', timeMs),
    service: (name, body) => run('service', name, body),
    state: () => run('state'),
  };
}
