/* The host of a unit test: it implements the imports of wit/node.wit, and turns messages and alarms into the SDK's events. */
import { createHash } from 'node:crypto';
import { settle } from '../calls.js';
import { expire, node, receive } from '../node.js';
import { fire } from '../timers.js';
import { clock } from './clock.js';
import { SERVICES, STORES, disk, errorBody, serve, supports } from './services.js';
import { parse, stringify } from './values.js';

/** The default of `--request-timeout`. */
export const REQUEST_TIMEOUT_MS = 4900;

/** What the test can see. `failure` describes the first crash or broken assertion. */
export const output = { sent: [], log: [], failure: undefined };

export const settings = { manualServices: false, latencyMs: 0 };

/** @type {Map<string, { atMs: number, event: () => void }>} */
const alarms = new Map();

/** @type {Map<number, { src: string, id: unknown }>} */
const requests = new Map();

/** @type {Map<number, { dest: string, result: (reply: any) => unknown }>} */
const calls = new Map();

/** How many calls the services answer without time passing. */
const MAX_BURST = 100;

const burst = { atMs: 0, calls: 0 };

const last = { request: 0, call: 0, timer: 0, transit: 0, random: 0 };

/** @type {(name: string, afterMs: number, event: () => void) => unknown} */
const schedule = (name, afterMs, event) => alarms.set(name, { atMs: clock.nowMs + afterMs, event });

/**
 * Removes the earliest alarm that is due by this time, and moves the clock to it.
 * @param {number} untilMs
 * @returns {(() => void) | undefined}
 */
export function takeAlarm(untilMs) {
  let first;
  for (const entry of alarms) if (entry[1].atMs <= untilMs && (!first || entry[1].atMs < first[1].atMs)) first = entry;
  if (!first) return undefined;
  alarms.delete(first[0]);
  clock.nowMs = first[1].atMs;
  return first[1].event;
}

/** @type {(src: string, body: any) => void} */
export function deliver(src, body) {
  if (body.in_reply_to !== undefined) return finishCall(src, body);
  const request = body.msg_id === undefined ? null : ++last.request;
  if (request) requests.set(request, { src, id: body.msg_id });
  if (request && src.startsWith('c')) schedule(`request ${request}`, REQUEST_TIMEOUT_MS, () => requests.delete(request) && expire(request));
  receive({ src, request, body: JSON.stringify(body) });
}

/** @type {(src: string, body: any) => void} */
function finishCall(src, body) {
  const { in_reply_to: id, type, code = 13, text = '' } = body;
  const open = calls.get(id);
  if (open?.dest !== src) return;
  calls.delete(id);
  alarms.delete(`call ${id}`);
  settle(id, type === 'error' ? { tag: 'err', val: { code, text } } : { tag: 'ok', val: stringify(open.result(body)) });
}

/** @returns {number} Without a latency, a service replies at once, except to a loop that would otherwise never let time pass. */
function burstDelayMs() {
  if (burst.atMs !== clock.nowMs) Object.assign(burst, { atMs: clock.nowMs, calls: 0 });
  return ++burst.calls > MAX_BURST ? 1 : 0;
}

/** @type {(dest: string, body: any) => void} */
function send(dest, body) {
  if (dest === 'operator') return;
  if (settings.manualServices || !SERVICES.includes(dest)) output.sent.push({ dest, body });
  else if (settings.latencyMs > 0) transmit(() => answerAs(dest, body));
  else answerAs(dest, body);
}

/** @type {(arrival: () => void) => unknown} */
const transmit = (arrival) => schedule(`transit ${++last.transit}`, settings.latencyMs, arrival);

/** @type {(service: string, body: any) => void} */
function answerAs(service, body) {
  if (!supports(service, body.type)) return;
  const arrival = finishCall.bind(null, service, { ...serve(service, body), in_reply_to: body.msg_id });
  // Without a latency, the reply replaces the call's timeout.
  if (settings.latencyMs > 0) transmit(arrival);
  else schedule(`call ${body.msg_id}`, burstDelayMs(), arrival);
}

/** @type {(dest: string, text: string, timeoutMs: number, result?: (reply: any) => unknown) => number} */
function call(dest, text, timeoutMs, result = (reply) => reply) {
  const id = ++last.call;
  calls.set(id, { dest, result });
  schedule(`call ${id}`, timeoutMs, () => finishCall(dest, { ...errorBody(0, `no answer from ${dest} in time`), in_reply_to: id }));
  send(dest, { ...withoutIds(text), msg_id: id });
  return id;
}

/** @type {(request: number, body: object) => void} */
function reply(request, body) {
  const open = requests.get(request);
  alarms.delete(`request ${request}`);
  if (requests.delete(request)) send(open.src, { ...body, in_reply_to: open.id });
}

/** @type {(text: string) => object} The host numbers all messages itself. */
const withoutIds = (text) => ({ ...parse(text), msg_id: undefined, in_reply_to: undefined });

/** @type {(store: string, fields: string, timeoutMs: number) => number} */
const callStore = (store, fields, timeoutMs) => call(STORES[store], `{${fields}}`, timeoutMs, ({ value }) => value);

/** @type {Record<string, Record<string, (...values: any[]) => unknown>>} */
export const imports = {
  host: {
    send: (dest, text) => send(dest, withoutIds(text)),
    reply: (request, text) => reply(request, withoutIds(text)),
    fail: (request, { code, text }) => reply(request, errorBody(code, text)),
    call,
    setTimer(afterMs) {
      const id = ++last.timer;
      schedule(`timer ${id}`, Math.max(afterMs, 1), () => fire(id));
      return id;
    },
    cancelTimer: (id) => alarms.delete(`timer ${id}`),
    now: () => clock.nowMs * 1e6,
    random: () => Number(createHash('sha256').update(`${node.id} ${last.random++}`).digest().readBigUInt64LE()),
    log: (level, text) => output.log.push(`${level}: ${text}`),
  },
  kv: {
    read: (store, key, timeoutMs) => callStore(store, `"type":"read","key":${key}`, timeoutMs),
    write: (store, key, value, timeoutMs) => callStore(store, `"type":"write","key":${key},"value":${value}`, timeoutMs),
    cas: (store, key, from, to, create, timeoutMs) =>
      callStore(store, `"type":"cas","key":${key},"from":${from},"to":${to}${create ? ',"create_if_not_exists":true' : ''}`, timeoutMs),
  },
  oracle: { timestamp: (timeoutMs) => call('lin-tso', '{"type":"ts"}', timeoutMs, ({ ts }) => ts) },
  disk: {
    ...disk,
    sync() {
      const id = ++last.call;
      schedule(`call ${id}`, 0, () => settle(id, { tag: 'ok', val: 'null' }));
      return id;
    },
  },
  assert: {
    declare() {},
    check(_kind, name, holds, details) {
      if (!holds) output.failure ??= `broken assertion: ${name} (${details})`;
    },
  },
  // Nothing swaps the plugin, so a job simply runs.
  jobs: { wait: () => 0, begin: () => 0, end() {} },
};
