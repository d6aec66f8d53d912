/* The thread of one node in a unit test. It carries out the commands of `testing.js`. */
import process from 'node:process';
import { setImmediate } from 'node:timers/promises';
import { workerData } from 'node:worker_threads';
import { clock } from './clock.js';
import './promises.js';
import { milliseconds } from '../arguments.js';
import { connect } from '../contract.js';
import { checkFrozenValues } from '../frozen.js';
import { snapshot, startFresh } from '../migrate.js';
import { migration, state } from '../node.js';
import { REQUEST_TIMEOUT_MS, deliver, imports, output, settings, takeAlarm } from './host.js';
import { serve } from './services.js';
import { parse } from './values.js';

/** The sender of `request`. */
const CLIENT = 'c0';

let lastRequest = 0;

/** @type {(error: any) => void} */
function crash(error) {
  output.failure ??= `the plugin crashed: ${error?.stack ?? error}`;
}

/**
 * Runs an event until the plugin waits.
 * @param {() => unknown} event
 */
async function run(event) {
  try {
    event();
    await setImmediate();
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

/** @type {(context: { nodeId: string, nodeIds: string[], settings: string[][] }) => void} Starts the loaded plugin. */
export function begin(context) {
  connect(imports);
  checkFrozenValues();
  startFresh(context);
}

/** @type {Record<string, (...values: any[]) => unknown>} */
const commands = {
  async start(url, { id, nodes = [id ?? 'n1'], settings: values = {}, manualServices = false, serviceLatencyMs = 0 }) {
    settings.manualServices = manualServices;
    if (serviceLatencyMs < 0) throw new RangeError(`serviceLatencyMs must be at least 0, not ${serviceLatencyMs}`);
    settings.latencyMs = milliseconds(serviceLatencyMs, 'serviceLatencyMs');
    // With a static import, a type checker would apply the plugin's globals to this file.
    await import(new URL('../globals.js', import.meta.url).href);
    const context = { nodeId: id ?? nodes[0], nodeIds: nodes, settings: Object.entries(values) };
    // As in a component, the jobs that the top level queues run after `init`. An `await` between the two would run them earlier.
    const [plugin, worker, argument] = [url, import.meta.url, context].map((value) => JSON.stringify(value));
    const entry = `import ${plugin}; import { begin } from ${worker}; begin(${argument});`;
    await import(`data:text/javascript,${encodeURIComponent(entry)}`).catch(crash);
    await setImmediate();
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
  service: (name, body) => serve(name, parse(JSON.stringify(body))),
  state: () => JSON.parse(state()),
  warnings() {
    try {
      if (migration?.declared) return migration.declared.warnings();
      if (migration) snapshot();
      return [];
    } catch (error) {
      return [`a swap would fail: ${error?.message ?? error}`];
    }
  },
};

process.setSourceMapsEnabled(true);
process.on('uncaughtException', crash);
process.on('unhandledRejection', crash);

workerData.port.on('message', async (/** @type {string} */ text) => {
  const [command, ...values] = JSON.parse(text);
  let result;
  let failure;
  try {
    result = await commands[command](...values);
  } catch (error) {
    failure = String(error?.message ?? error);
  }
  workerData.port.postMessage(JSON.stringify({ result, log: output.log.splice(0), failure: output.failure ?? failure }));
  Atomics.store(workerData.isDone, 0, 1);
  Atomics.notify(workerData.isDone, 0);
});
