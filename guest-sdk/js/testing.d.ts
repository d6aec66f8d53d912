/*
 * Unit tests for a plugin, in Node.js and in virtual time. The test plays the clients and the other nodes.
 *
 *     const node = start(new URL('plugin.js', import.meta.url), { nodes: ['n1', 'n2'] });
 *     node.request({ type: 'broadcast', message: 7 });
 *     node.advance(200);
 *     const [call] = node.sent();
 *     node.answer(call, { type: 'gossip_ok' });
 *
 * Each method returns when the plugin waits for its next event. It throws if the plugin crashes, breaks an assertion, or never waits.
 */
import type { Json } from './index.js';

export interface Options {
  /** All nodes. The default is n1 alone. */
  nodes?: string[];
  /** The node under test. The default is the first. */
  id?: string;
  /** The values of `--set`. */
  settings?: Record<string, string>;
  /** Whether the test answers the calls to services. Otherwise they are in memory, and never stale. */
  manualServices?: boolean;
  /** How long a message to or from a service takes. Above the default of 0, the requests of consecutive calls of `deliver` overlap. */
  serviceLatencyMs?: number;
}

/** A message from the node. The body of a call has a `msg_id`, and that of a reply has `in_reply_to`. */
export interface Sent {
  dest: string;
  body: Json;
}

export interface TestNode {
  /** Sends a client's request, and returns the body of the reply, which may be an error. Up to 5 s pass until there is one. */
  request(body: object): Json;
  /** Delivers a message without letting time pass. If it has a `msg_id`, its reply appears in `sent`. */
  deliver(src: string, body: object): void;
  /** Returns the messages that the node has sent since the last call of this method. */
  sent(): Sent[];
  /** Replies to one of the node's calls. */
  answer(call: Sent, body: object): void;
  /** Lets time pass. Timers fire, and unanswered calls time out. */
  advance(timeMs: number): void;
  /** Sends a request to a service as another node would, as in `service('seq-kv', { type: 'read', key: 'sum' })`. */
  service(name: string, body: object): Json;
  /** Returns the state as reports show it. */
  state(): Json;
}

/**
 * Starts a node with fresh modules and an empty disk. `plugin` is the path or the URL of `plugin.js` or `plugin.ts`.
 * A relative path starts at the test's directory, at the nearest one above it that has the file, or else at the working directory.
 */
export function start(plugin: string | { href: string }, options?: Options): TestNode;
