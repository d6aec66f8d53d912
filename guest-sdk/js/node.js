/** The node: who it is, what it does with messages, and the messages it sends. */
import { callable, natural, options, string } from './arguments.js';
import { declareExpectations } from './assertions.js';
import { callers, outcomeOf } from './calls.js';
import { log, picture } from './console.js';
import { host, isConnected, oracle } from './contract.js';
import { logUnhandled } from './dropped.js';
import { ErrorCode, RpcError } from './errors.js';
import { watchIdentity } from './frozen.js';
import { runJob } from './jobs.js';
import { MAX_REQUEST_DEPTH, parse, stringifyBody } from './json.js';
import { START, enterHandler, owner, rootOf, runAs } from './owner.js';
import { captureStack, placesIn } from './places.js';
import { Promise } from './promise.js';
import { DeclaredState } from './state/declared.js';

/** The last request of a client that the host has forgotten. It forgets them in the order of their numbers. */
let expiredUntil = 0n;

/**
 * A message as it came in. May be kept and answered in a later event. Only the first answer counts. In a state that is
 * handed over (see `node.migrate`) it is saved as JSON, of which {@link Message.from} makes it again.
 */
export class Message {
  #request;

  constructor(src, request, text) {
    this.#request = request;
    /** Who sent it. */
    this.src = src;
    /** The body as the sender wrote it. */
    this.text = text;
    /** The body, an object. */
    this.body = undefined;
  }

  /** The message that was saved. */
  static from({ src, request, text }) {
    const message = new Message(src, request, text);
    message.body = parse(text);
    return message;
  }

  toJSON() {
    return { src: this.src, request: this.#request, text: this.text };
  }

  /** Whether the sender waits for an answer. */
  get wantsAnswer() {
    return this.#request !== null;
  }

  /**
   * Whether the sender is a client that has given up, because its request has gone unanswered for 4.9 s (see `host
   * --request-timeout`). An answer would be dropped now, since a node must not write to a client that is gone. A handler
   * that may take that long should answer earlier, with {@link ErrorCode.TIMEOUT} if the outcome is not known.
   */
  get isExpired() {
    return this.wantsAnswer && this.src.startsWith('c') && this.#request <= expiredUntil;
  }

  /** Answers with a body. */
  reply(body) {
    const text = stringifyBody(body);
    if (this.#request !== null) host.reply(this.#request, text);
  }

  /**
   * Answers with an error.
   * @param {RpcError} error
   */
  fail({ code, message }) {
    natural(code, 'the code of an error');
    const text = String(message).toWellFormed();
    if (this.wantsAnswer) host.fail(this.#request, { code, text });
    else log('warn', `message from ${this.src} dropped: error ${code}: ${text}`);
  }
}

/** By type of message: what handles it, and the stack of the line that says so. */
const handlers = new Map();

/** @typedef {{ handler: { type: string, stack: string }, owner: number, request: number | null }} Invocation */

/** @type {Set<Invocation>} The handlers of messages that wait for something. */
const underWay = new Set();

/** @type {Invocation | undefined} The handler of `init`, while it waits. */
let waitingInit;

let show = () => migration?.declared?.root;

/** What was given to `node.migrate` or `node.state`. */
export let migration;

/** The functions that were given to `node.onStart`. */
const startHooks = [];

const ONE_STATE = 'a plugin has one state: call node.state once, at the top level, and do not call node.migrate too';

export const node = {
  /** This node's name. */
  id: '',
  /**
   * All nodes, this one included, in the same order everywhere.
   * @type {string[]}
   */
  nodes: [],
  /**
   * All other nodes.
   * @type {string[]}
   */
  peers: [],
  /**
   * `--set key=value`, as strings. If a key is set twice, the last value counts.
   * @type {Map<string, string>}
   */
  settings: new Map(),

  /**
   * Says what to do with messages of a type. What the handler returns, or the promise it returns resolves to, is the
   * body of the answer; `undefined` means none, or one that comes later by `message.reply`. An {@link RpcError} that it
   * throws is answered as such; any other error ends the node. A type without a handler is refused with error 10.
   *
   * `init` sets initial values, and gets no message. An error there ends the node, with its text as the reason. A hot swap
   * repeats it without effects before `load`: its messages and writes are dropped, and its calls get their original outcomes.
   * @param {string} type
   * @param {(message: Message) => object | void | Promise<object | void>} handler
   */
  on(type, handler) {
    string(type, 'a message type');
    callable(handler, `the handler of ${type}`);
    handlers.set(type, { type, handle: handler, stack: new Error().stack });
  },

  /**
   * Adds a start hook. It runs when `init` has finished, and again in the new version after each hot swap, so it must not
   * reset the state. Start background work here, such as `setInterval(gossip, 200)`.
   *
   * Without a start hook, `init` takes its place. That form is deprecated, because its work starts before `load`.
   * @param {() => unknown} hook
   */
  onStart(hook) {
    startHooks.push(callable(hook, 'the start hook'));
  },

  /**
   * Says what to show of the node's state to people and to the bench, best an object: role, term, how much is committed. It
   * is called between events and must cause nothing: no message, no timer, no random number.
   * @param {() => unknown} state
   */
  inspect(state) {
    show = callable(state, 'what node.inspect gets');
  },

  /**
   * Declares the node's state, and returns it. See `index.d.ts`.
   * @template {object} T
   * @param {T} initial
   * @param {{ version?: number, convert?: (saved: any, version: number) => unknown, classes?: object[], exclude?: string[] }} [how]
   * @returns {T}
   */
  state(initial, how = {}) {
    const known = ['version', 'convert', 'classes', 'exclude'];
    const { version = 1, convert, classes = [], exclude = [] } = options(how, known, 'the options of node.state');
    if (isConnected || migration !== undefined) throw new Error(ONE_STATE);
    natural(version, 'the version of node.state');
    migration = { version, convert, save: () => initial, declared: new DeclaredState(initial, classes, exclude) };
    return initial;
  },

  /**
   * Lets the plugin be swapped while the node runs, for another version or another algorithm that understands its state.
   * `save` returns the state, anything that JSON can hold; maps and sets become arrays. The successor runs `init`, then
   * `load`, and then the start hook. `version` counts the forms of the state: increase it when older ones can no
   * longer be loaded as they are. `convert` makes today's form of another one, or returns `undefined` if it does not know
   * it; then the old plugin keeps running.
   *
   * `load` gets plain JSON values. It must convert maps, sets, dates, class instances and infinities back, as in
   * `new Map(saved.offsets)`, or the swap is refused. A class with private fields needs a `toJSON` method. `save` must
   * change nothing: it is also called at the start and after `load`, to detect a renamed field.
   *
   * A field that the predecessor did not have keeps its initial value, unless `load` gives it another.
   *
   * The swap waits for unanswered requests, and for timers and calls that the state and the start hook would not bring back.
   * @param {{ version: number, save: () => unknown, load: (state: any) => void,
   *   convert?: (state: any, version: number) => unknown }} how
   */
  migrate(how) {
    if (migration?.declared) throw new Error(ONE_STATE);
    natural(how.version, 'the version of node.migrate');
    callable(how.save, '`save` of node.migrate');
    callable(how.load, '`load` of node.migrate');
    migration = how;
  },

  /**
   * Runs one job so that a hot swap does not end it halfway, unless the swap is forced. While a swap waits, the job does not begin,
   * and the swap may end its task here. So take the job's data from the state inside the function. Jobs nest, and an exception ends
   * its job.
   * @template T
   * @param {() => T | PromiseLike<T>} job
   * @returns {globalThis.Promise<T>}
   */
  uninterrupted(job) {
    callable(job, 'a protected job');
    return runJob(job, captureStack(2));
  },

  /** Sends a message that expects no answer, and may be lost. */
  send(dest, body) {
    host.send(nameOf(dest), stringifyBody(body));
  },

  /**
   * Sends a request to a node or a service; the answer's body. No answer in time is {@link ErrorCode.TIMEOUT}.
   * @param {string} dest
   * @param {object} body
   * @param {import('./calls.js').Waiting} [how]
   */
  call(dest, body, how) {
    return outcomeOf(startCall, how, dest, body, callMethod);
  },

  /**
   * The next timestamp of lin-tso, an integer greater than all before.
   * @param {import('./calls.js').Waiting} [how]
   */
  timestamp(how) {
    return outcomeOf((timeoutMs) => oracle.timestamp(timeoutMs), how);
  },
};

watchIdentity(node);

// A plugin may wrap `node.call`.
const callMethod = node.call;

const nameOf = (dest) => string(dest, 'the destination of a message');

const startCall = (timeoutMs, dest, body) => host.call(nameOf(dest), stringifyBody(body), timeoutMs);

/** Tells the node who it is. */
export function identify({ nodeId, nodeIds, settings }) {
  node.id = nodeId;
  node.nodes = nodeIds;
  node.peers = nodeIds.filter((name) => name !== nodeId);
  node.settings = new Map(settings);
  declareExpectations();
}

/** @returns {boolean} */
export function hasInit() {
  return handlers.has('init');
}

/** Whether the plugin has called `node.onStart`. */
export function hasStartHook() {
  return startHooks.length > 0;
}

/** Returns what the handler of `init` returns. Without a start hook, that handler takes its place. */
export function runInit() {
  const handler = handlers.get('init');
  return runAs(hasStartHook() ? owner : START, () => {
    const result = handler?.handle();
    if (typeof result?.then === 'function') waitingInit = { handler, owner: rootOf(owner), request: null };
    return result;
  });
}

/**
 * Calls `next` when `init` has finished.
 * @param {any} result what {@link runInit} has returned
 * @param {() => unknown} [next]
 * @returns {unknown} the result of `next`, or a promise of it
 */
export function afterInit(result, next) {
  const finish = () => {
    waitingInit = undefined;
    return next?.();
  };
  return typeof result?.then === 'function' ? result.then(finish) : finish();
}

/** Returns a promise that is rejected if a hook fails. */
export function runStartHooks() {
  return runAs(START, () => Promise.all(startHooks.map((hook) => hook())));
}

/** What the node shows of its state, as JSON. */
export function state() {
  const shown = show();
  if (typeof shown?.then === 'function') throw new TypeError('node.inspect needs the state itself, not a promise');
  const text = picture(shown);
  // JSON alone cannot show a cycle.
  return text[0] === '"' && shown === migration?.declared?.root ? picture(migration.declared.encode().json) : text;
}

/** Whether a handler waits for something. */
export function isHandling() {
  return underWay.size > 0;
}

/** @returns {import('./owner.js').Work[]} */
export function pendingHandlers() {
  const calling = callers();
  return [...(waitingInit ? [waitingInit] : []), ...underWay].map(({ handler, owner, request }) => {
    const [place] = placesIn(handler.stack);
    const name = `the handler of ${handler.type}${place === undefined ? '' : ` at ${place}`}`.toWellFormed();
    return { name, isFromStart: rootOf(owner) === START, isCalling: calling.has(owner), request };
  });
}

/** Handles a message, as far as it goes before it waits. */
export function receive({ src, request, body: text }) {
  const message = new Message(src, request, text);
  let handler;
  let answer;
  enterHandler(request);
  try {
    message.body = src.startsWith('c') ? parse(text, MAX_REQUEST_DEPTH) : parse(text);
    handler = handlers.get(message.body.type);
    if (handler === undefined) return refuseType(message, message.body.type);
    answer = handler.handle(message);
  } catch (error) {
    return refuse(message, error);
  }
  if (typeof answer?.then !== 'function') return reply(message, answer, handler);
  replyLater(message, answer, { handler, owner, request });
}

function replyLater(message, answer, invocation) {
  underWay.add(invocation);
  answer.then(
    (body) => {
      underWay.delete(invocation);
      reply(message, body, invocation.handler);
    },
    (error) => {
      underWay.delete(invocation);
      refuse(message, error);
    },
  );
}

/** A client has given up. */
export function expire(request) {
  expiredUntil = request;
}

function refuseType(message, type) {
  if (typeof type !== 'string') throw new RpcError(ErrorCode.MALFORMED_REQUEST, 'the body has no type');
  if (message.wantsAnswer) throw new RpcError(ErrorCode.NOT_SUPPORTED, `messages of type ${type} are not supported`);
  logUnhandled(message.src, type);
}

/** Sends what a handler has returned. It is no longer on the stack, so an error names it. */
function reply(message, body, handler) {
  if (body === undefined) return;
  try {
    message.reply(body);
  } catch (error) {
    const { type, stack } = handler;
    const named = new TypeError(`the handler of ${type} returned a value that cannot be sent: ${error?.message ?? error}`);
    named.stack = `${error?.stack ?? ''}${stack}`;
    throw named;
  }
}

function refuse(message, error) {
  if (!(error instanceof RpcError)) throw error;
  message.fail(error);
}
