/* The thread of one node in a unit test. It carries out the commands of `testing.js`. */
import process from 'node:process';
import { setImmediate } from 'node:timers/promises';
import { workerData } from 'node:worker_threads';
import { clock } from './clock.js';
import { milliseconds } from '../arguments.js';
import { connect } from '../contract.js';
import { warnOfFrozenValues } from '../frozen.js';
import { startFresh } from '../migrate.js';
import { state } from '../node.js';
import { hasJobs, runJobs } from '../promise.js';
import { REQUEST_TIMEOUT_MS, deliver, imports, output, settings, takeAlarm } from './host.js';
import { serve } from './services.js';

/** The sender of `request`. */
const CLIENT = 'c0';

let lastRequest = 0;

/** @type {(error: any) => void} */
function crash(error) {
  output.failure ??= `the plugin crashed: ${error?.stack ?? error}`;
}

/**
 * Runs an event until the plugin waits. Async functions use the promises of Node.js here, so both queues must be empty.
 * @param {() => unknown} event
 */
async function run(event) {
  try {
    event();
    await setImmediate();
    do {
      runJobs();
      await setImmediate();
    } while (hasJobs());
  } catch (error) {
    crash(error);
  }
}

/** @type {(timeMs: number, isDone?: () => boolean) => Promise<void>} */
async function advance(timeMs, isDone = () => false) {
  const untilMs = clock.nowMs + timeMs;
  while (!output.failure) {
    const event = takeAlarm(isDone() ? clock.nowMs : untilMs);
    if (!event) break;
    await run(event);
  }
  if (!isDone()) clock.nowMs = untilMs;
}

/** @type {Record<string, (...values: any[]) => unknown>} */
const commands = {
  async start(url, { id, nodes = [id ?? 'n1'], settings: values = {}, manualServices = false }) {
    settings.manualServices = manualServices;
    // With a static import, a type checker would apply the plugin's globals to this file.
    await import(new URL('../globals.js', import.meta.url).href);
    await import(url).catch(crash);
    connect(imports);
    warnOfFrozenValues();
    await run(() => startFresh({ nodeId: id ?? nodes[0], nodeIds: nodes, settings: Object.entries(values) }));
    await advance(0);
  },
  async deliver(src, body) {
    await run(() => deliver(src, body));
    await advance(0);
  },
  async request(body) {
    const id = ++lastRequest;
    const position = () => output.sent.findIndex((message) => message.dest === CLIENT && message.body.in_reply_to === id);
    await run(() => deliver(CLIENT, { ...body, msg_id: id }));
    await advance(REQUEST_TIMEOUT_MS, () => position() >= 0);
    if (position() < 0) throw new Error(`no reply to ${JSON.stringify(body)}; to answer the node's calls first, use \`deliver\``);
    return { ...output.sent.splice(position(), 1)[0].body, in_reply_to: undefined };
  },
  advance: (timeMs) => advance(milliseconds(timeMs, 'the time to advance')),
  sent: () => output.sent.splice(0),
  service: serve,
  state: () => JSON.parse(state()),
};

process.setSourceMapsEnabled(true);
process.on('unhandledRejection', crash);

workerData.port.on('message', async (/** @type {string} */ text) => {
  const [command, ...values] = JSON.parse(text);
  let result;
  let failure;
  try {
    result = await commands[command](...values);
  } catch (error) {
    failure = error.message;
  }
  workerData.port.postMessage(JSON.stringify({ result, log: output.log.splice(0), failure: output.failure ?? failure }));
  Atomics.store(workerData.isDone, 0, 1);
  Atomics.notify(workerData.isDone, 0);
});
