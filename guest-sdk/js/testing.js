/*
 * The harness for unit tests; see `testing.d.ts`. Each node runs in a worker thread, where it has its own modules and globals.
 */
import { pathToFileURL } from 'node:url';
import { setFlagsFromString } from 'node:v8';
import { MessageChannel, Worker, receiveMessageOnPort } from 'node:worker_threads';
import { compile } from './harness/typescript.js';

/** A plugin that has not returned after this much real time is in an endless loop. */
const PATIENCE_MS = 60_000;

// Node.js 20 has `JSON.rawJSON` only with this flag, which applies to new threads.
if (!('rawJSON' in JSON)) setFlagsFromString('--harmony-json-parse-with-source');

/**
 * @param {string | URL} plugin
 * @param {import('./testing.js').Options} [options]
 * @returns {import('./testing.js').TestNode}
 */
export function start(plugin, options = {}) {
  const url = String(plugin).startsWith('file:') ? String(plugin) : pathToFileURL(String(plugin)).href;
  const isDone = new Int32Array(new SharedArrayBuffer(4));
  const { port1: port, port2 } = new MessageChannel();
  const worker = new Worker(new URL('harness/worker.js', import.meta.url), { workerData: { port: port2, isDone }, transferList: [port2] });
  worker.unref();

  /** @type {(command: string, ...values: unknown[]) => any} */
  function run(command, ...values) {
    Atomics.store(isDone, 0, 0);
    port.postMessage(JSON.stringify([command, ...values]));
    if (Atomics.wait(isDone, 0, 0, PATIENCE_MS) === 'timed-out') {
      worker.terminate();
      throw new Error('the plugin does not return; look for an endless loop');
    }
    const { result, log, failure } = JSON.parse(receiveMessageOnPort(port).message);
    for (const line of log) console.error(line);
    if (failure !== undefined) throw new Error(failure);
    return result;
  }

  run('start', url.endsWith('.ts') ? compile(url) : url, options);
  return {
    request: (body) => run('request', body),
    deliver: (src, body) => run('deliver', src, body),
    sent: () => run('sent'),
    answer(call, body) {
      if (call?.body?.msg_id === undefined) throw new TypeError(`only a call can be answered, not ${JSON.stringify(call)}`);
      run('deliver', call.dest, { ...body, in_reply_to: call.body.msg_id });
    },
    advance: (timeMs) => run('advance', timeMs),
    service: (name, body) => run('service', name, body),
    state: () => run('state'),
  };
}
