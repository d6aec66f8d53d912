// Maelstrom's protocol: one JSON message per line on standard input and output.
// You do not need to change this file.

import { createInterface } from 'node:readline';

/** @typedef {Record<string, any>} Body */
/** @typedef {{ src: string, dest: string, body: Body }} Message */
/** @typedef {(request: Message) => Body | void | Promise<Body | void>} Handler */

/** Maelstrom's error codes. After TIMEOUT or CRASH, the request may or may not have taken effect. */
export const ErrorCode = Object.freeze({
  TIMEOUT: 0,
  NOT_SUPPORTED: 10,
  TEMPORARILY_UNAVAILABLE: 11,
  MALFORMED_REQUEST: 12,
  CRASH: 13,
  KEY_DOES_NOT_EXIST: 20,
  PRECONDITION_FAILED: 22,
  TXN_CONFLICT: 30,
});

/** An error reply. Throw one in a handler to choose the code. */
export class RpcError extends Error {
  /**
   * @param {number} code
   * @param {string} text
   */
  constructor(code, text) {
    super(text);
    this.code = code;
  }
}

/** This process's member of the cluster. `id`, `nodes` and `peers` are known from `init` on. */
class Node {
  id = '';
  /** @type {string[]} All nodes, in the same order on every node. */
  nodes = [];
  /** @type {string[]} All other nodes. */
  peers = [];
  /** @type {Map<string, Handler>} */
  #handlers = new Map();
  /** @type {Map<number, (reply: Body) => void>} */
  #pending = new Map();
  #lastId = 0;

  /**
   * Sets the handler for a message type. The body that it returns, if any, is the reply.
   * @param {string} type
   * @param {Handler} handler
   */
  on(type, handler) {
    this.#handlers.set(type, handler);
  }

  /**
   * Sends a message that gets no reply. It may be lost.
   * @param {string} dest
   * @param {Body} body
   */
  send(dest, body) {
    console.log(JSON.stringify({ src: this.id, dest, body }));
  }

  /**
   * Replies to a request. It does nothing if the sender used `send`.
   * @param {Message} request
   * @param {Body} body
   */
  reply(request, body) {
    if (request.body.msg_id !== undefined) this.send(request.src, { ...body, in_reply_to: request.body.msg_id });
  }

  /**
   * Sends a request and resolves to the reply's body. An error reply or a timeout rejects with an RpcError.
   * @param {string} dest
   * @param {Body} body
   * @param {{ timeoutMs?: number }} [options]
   * @returns {Promise<Body>}
   */
  call(dest, body, { timeoutMs = 1000 } = {}) {
    const id = ++this.#lastId;
    return new Promise((resolve, reject) => {
      this.send(dest, { ...body, msg_id: id });
      const timer = setTimeout(() => {
        this.#pending.delete(id);
        reject(new RpcError(ErrorCode.TIMEOUT, `no reply from ${dest}`));
      }, timeoutMs);
      this.#pending.set(id, (reply) => {
        this.#pending.delete(id);
        clearTimeout(timer);
        if (reply.type === 'error') reject(new RpcError(reply.code, reply.text));
        else resolve(reply);
      });
    });
  }

  /** Handles messages until standard input ends. */
  run() {
    const lines = createInterface({ input: process.stdin });
    lines.on('line', (line) => this.#receive(JSON.parse(line)));
    // Intervals would keep the process alive.
    lines.on('close', () => setTimeout(() => process.exit(0)));
  }

  /** @param {Message} message */
  #receive(message) {
    const { body } = message;
    if (body.in_reply_to !== undefined) {
      // A reply that comes after its timeout is dropped.
      this.#pending.get(body.in_reply_to)?.(body);
    } else if (body.type === 'init') {
      this.id = body.node_id;
      this.nodes = body.node_ids;
      this.peers = this.nodes.filter((name) => name !== this.id);
      this.reply(message, { type: 'init_ok' });
      this.#handlers.get('init')?.(message);
    } else {
      this.#dispatch(message);
    }
  }

  /** @param {Message} message */
  async #dispatch(message) {
    const { type } = message.body;
    try {
      const handler = this.#handlers.get(type);
      if (!handler) throw new RpcError(ErrorCode.NOT_SUPPORTED, `no handler for ${type}`);
      const body = await handler(message);
      if (body) this.reply(message, body);
    } catch (error) {
      console.error(`${type} from ${message.src} failed:`, error);
      const code = error instanceof RpcError ? error.code : ErrorCode.CRASH;
      this.reply(message, { type: 'error', code, text: String(error) });
    }
  }
}

export const node = new Node();
