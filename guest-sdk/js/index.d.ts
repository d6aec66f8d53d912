/* The SDK's API. `index.js` has an introduction. */
/// <reference lib="esnext" />

/** A value from a message, a service or the disk. The SDK does not check its type. */
// biome-ignore lint/suspicious/noExplicitAny: a handler declares the types that it expects.
export type Json = any;

export interface CallOptions {
  /** How long to wait for the reply. The default is 1000. */
  timeoutMs?: number;
  /** Returns the JSON text as it was written, instead of its value. */
  asText?: boolean;
}

/** An incoming message. It may be kept in the state and answered later. Only the first reply counts. */
export class Message<Body = Json> {
  private constructor();
  /** Restores a message that `node.migrate` has saved. */
  static from(saved: Json): Message;
  src: string;
  body: Body;
  /** The body as the sender wrote it. */
  text: string;
  /** Whether the sender waits for a reply. */
  readonly wantsAnswer: boolean;
  /** Whether the sender is a client that has stopped waiting, so that a reply would be dropped. */
  readonly isExpired: boolean;
  reply(body: object): void;
  fail(error: { code: number; message: string }): void;
  toJSON(): Json;
}

export interface StateOptions {
  /** The default is 1. Increase it when you rename or remove a field. */
  version?: number;
  /**
   * Returns today's form of a state of another version, or `undefined` to refuse it. Test the version, because a rollback passes a
   * newer one: `({ values, ...rest }, version) => (version === 1 ? { seen: values, ...rest } : undefined)`.
   */
  convert?: (saved: Json, version: number) => unknown;
  /**
   * The classes whose instances the state may hold, besides the plugin's top-level ones. An instance in place of its class is an
   * example, from which older instances get their new fields.
   */
  classes?: object[];
  /** The fields that are not saved, as in `['cache', 'peers.*.timer', 'Peer.timer']`. A swap gives them their initial values. */
  exclude?: string[];
}

export const node: {
  /** This node's name. Like the next three fields, it is empty until `init`. */
  id: string;
  /** All nodes, in the same order on every node. */
  nodes: string[];
  /** All other nodes. */
  peers: string[];
  /** The values of `--set key=value`. */
  settings: Map<string, string>;
  /**
   * Declares the node's state, and returns it. Reports show it, and a hot swap passes it on. Besides JSON values, it may hold a
   * `Set`, `Map`, `BigInt`, `Date`, typed array, `Message` or instance of a class. A new field gets its initial value. Change this
   * object in place, because a swap does not see a copy of it.
   */
  state<State extends object>(initial: State, options?: StateOptions): State;
  /**
   * Registers the handler for a type of message. Its result, or an `RpcError` that it throws, is the reply. Any other error ends
   * the node. The handler of `init` sets initial values, and gets no message.
   */
  on<Body = Json>(type: string, handler: (message: Message<Body>) => unknown): void;
  /** Adds a start hook for background work. It runs after `init`, and after each hot swap. */
  onStart(hook: () => unknown): void;
  /** Chooses what reports show, instead of the whole state. The function must have no effects. */
  inspect(show: () => unknown): void;
  /** Saves and loads the state by hand, instead of `node.state`. `load` gets plain JSON. */
  migrate(how: { version: number; save: () => unknown; load: (saved: Json) => unknown; convert?: StateOptions['convert'] }): void;
  /** Runs a job that a hot swap must not end halfway. Take the job's data from the state inside the function. */
  uninterrupted<T>(job: () => T | PromiseLike<T>): Promise<T>;
  /** Sends a message that gets no reply, and may be lost. */
  send(dest: string, body: object): void;
  /** Sends a request, and returns the body of its reply. An error reply or a timeout throws an `RpcError`. */
  call(dest: string, body: object, options?: CallOptions): Promise<Json>;
  /** Returns the next timestamp of lin-tso. */
  timestamp(options?: CallOptions): Promise<Json>;
};

/** Maelstrom's error codes. Those from 1000 on are free for applications. */
export const ErrorCode: {
  readonly TIMEOUT: 0;
  readonly NODE_NOT_FOUND: 1;
  readonly NOT_SUPPORTED: 10;
  readonly TEMPORARILY_UNAVAILABLE: 11;
  readonly MALFORMED_REQUEST: 12;
  readonly CRASH: 13;
  readonly ABORT: 14;
  readonly KEY_DOES_NOT_EXIST: 20;
  readonly KEY_ALREADY_EXISTS: 21;
  readonly PRECONDITION_FAILED: 22;
  readonly TXN_CONFLICT: 30;
};

export class RpcError extends Error {
  constructor(code: number, text?: string);
  code: number;
  /** Whether the request certainly had no effect. */
  readonly isDefinite: boolean;
}

export interface KeyValueStore {
  /** Throws `KEY_DOES_NOT_EXIST` if the key is missing. */
  read(key: unknown, options?: CallOptions): Promise<Json>;
  write(key: unknown, value: unknown, options?: CallOptions): Promise<unknown>;
  /** Throws `PRECONDITION_FAILED` unless the key holds `from`. With `create`, it also sets a missing key. */
  cas(key: unknown, from: unknown, to: unknown, options?: CallOptions & { create?: boolean }): Promise<unknown>;
}

/** The linearizable service. */
export const linKv: KeyValueStore;
/** The sequentially consistent service. A read may be stale. */
export const seqKv: KeyValueStore;
/** The last-write-wins service. It can lose updates. */
export const lwwKv: KeyValueStore;

export type DiskKey = string | number | bigint;

export class DiskError extends RpcError {
  constructor(reason: DiskError['reason']);
  reason: 'full' | 'too-large' | 'unreadable';
}

/** Changes of which a crash keeps all or none. */
export interface DiskBatch {
  write(key: DiskKey, value: unknown): this;
  remove(key: DiskKey): this;
  writeAll(): void;
}

/** The node's disk. A write survives a crash once `sync` has returned. */
export const disk: {
  /** Returns `undefined` if the key is missing. */
  read(key: DiskKey): Json;
  readBytes(key: DiskKey): Uint8Array | undefined;
  scan(prefix?: DiskKey): [string, Json][];
  scanRange(start: DiskKey, options?: { end?: DiskKey; limit?: number }): [string, Json][];
  write(key: DiskKey, value: unknown): void;
  writeBytes(key: DiskKey, bytes: Uint8Array): void;
  remove(key: DiskKey): void;
  batch(): DiskBatch;
  sync(): Promise<unknown>;
};

export function sleep(timeMs: number): Promise<void>;

/** Makes the SDK parse a number that a double would alter as a `JSON.rawJSON` object, which is written back unchanged. */
export function useExactNumbers(): void;

/** Asserts a condition each time that this line is reached. */
export function always(holds: unknown, name: string, details?: unknown): void;
/** Asserts that this line is never reached. */
export function unreachable(name: string, details?: unknown): void;
/** Declares, at the top level, a condition that must be true in at least one run. Call the result to check it. */
export function sometimes(name: string): (holds: unknown, details?: unknown) => void;
/** Declares, at the top level, a line that at least one run must reach. Call the result in that line. */
export function reachable(name: string): (details?: unknown) => void;
