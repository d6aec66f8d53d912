/*
 * Promise, by the rules of the language, on a queue of jobs that the SDK runs at the end of each event. Nobody runs the
 * queue of the engine's own promises once the component is built; so `host build` turns async functions into generators
 * that wait for these.
 */
import { enter, owner } from './owner.js';

/**
 * Each job is a record with an `owner`, and a function `run` that takes the record. In QuickJS, that is much cheaper than a closure.
 * A reaction is a job that waits for a promise, which becomes its `source` when it is settled.
 */
let jobs = [];

/** The jobs that `postponeJobs` has set aside. */
const postponed = [];

/** Rejected promises without a handler. */
const unhandled = new Set();

/** Has a job run at the end of the event, as part of the work that runs now. */
function queueJob(callback) {
  jobs.push({ run: runCallback, owner, callback });
}

function runCallback({ callback }) {
  callback();
}

/**
 * Runs all jobs, including those they add. As in Node.js, a rejected promise that nobody handles ends the program: its
 * reason is thrown.
 */
export function runJobs() {
  if (jobs.length > 0) runQueue();
  if (unhandled.size === 0) return;
  for (const promise of unhandled) throw promise._value;
}

function runQueue() {
  // The array grows meanwhile.
  for (let next = 0; next < jobs.length; next++) {
    const job = jobs[next];
    enter(job.owner);
    job.run(job);
  }
  jobs.length = 0;
}

/**
 * Sets the queued jobs aside. Those that only make one promise follow another run now, so that a call's outcome reaches its caller.
 * @returns {void}
 */
export function postponeJobs() {
  for (const queued of jobs) {
    enter(queued.owner);
    if (queued.run === follow) follow(queued);
    else postponed.push(queued);
  }
  jobs = [];
}

/** @returns {void} */
export function resumeJobs() {
  jobs = [...postponed.splice(0), ...jobs];
}

const PENDING = 0;
const FULFILLED = 1;
const REJECTED = 2;

/** @type {readonly object[]} Shared, because most promises of async functions never get a reaction. */
const NO_REACTIONS = [];

function nothing() {}

/**
 * A promise for the SDK's own use, which must be passed to `resolve` or `reject` at most once.
 * @returns {any}
 */
function pendingPromise() {
  return new Promise(nothing);
}

function subscribe(promise, reaction) {
  if (promise._state === PENDING) {
    if (promise._reactions === NO_REACTIONS) promise._reactions = [reaction];
    else promise._reactions.push(reaction);
    return;
  }
  reaction.source = promise;
  jobs.push(reaction);
  if (promise._state === REJECTED) unhandled.delete(promise);
}

function settle(promise, state, value) {
  const reactions = promise._reactions;
  promise._state = state;
  promise._value = value;
  promise._reactions = undefined;
  for (let index = 0; index < reactions.length; index++) {
    reactions[index].source = promise;
    jobs.push(reactions[index]);
  }
  if (state === REJECTED && reactions.length === 0) unhandled.add(promise);
}

/** The two functions that decide a promise's fate, of which the first call counts. */
function deciders(promise) {
  let isDecided = false;
  const once = (decide) => (value) => {
    if (isDecided) return;
    isDecided = true;
    decide(promise, value);
  };
  return { resolve: once(resolve), reject: once(reject) };
}

function reject(promise, reason) {
  settle(promise, REJECTED, reason);
}

/** Fulfils a promise, or makes it follow another. */
function resolve(promise, value) {
  if (value === promise) return reject(promise, new TypeError('a promise cannot wait for itself'));
  if (value === null || (typeof value !== 'object' && typeof value !== 'function')) {
    return settle(promise, FULFILLED, value);
  }
  let then;
  try {
    then = value.then;
  } catch (error) {
    return reject(promise, error);
  }
  if (typeof then !== 'function') return settle(promise, FULFILLED, value);
  jobs.push({ run: follow, owner, promise, then, value });
}

function follow({ promise, then, value }) {
  decide(promise, (resolve, reject) => then.call(value, resolve, reject));
}

function decide(promise, executor) {
  const { resolve, reject } = deciders(promise);
  try {
    executor(resolve, reject);
  } catch (error) {
    reject(error);
  }
}

function react({ source: promise, derived, onFulfilled, onRejected }) {
  const handler = promise._state === FULFILLED ? onFulfilled : onRejected;
  if (typeof handler !== 'function') {
    // Not through `resolve`: a promise is never settled with another promise.
    return settle(derived, promise._state, promise._value);
  }
  let value;
  try {
    value = handler(promise._value);
  } catch (error) {
    return reject(derived, error);
  }
  resolve(derived, value);
}

/** Runs the generator of an async function to its next `await`, or to its end. A task is its own reaction. */
function advance(task, state, value) {
  try {
    const step = state === FULFILLED ? task.generator.next(value) : task.generator.throw(value);
    if (step.done) return finishTask(task, resolve, step.value);
    const awaited = globalThis.Promise.resolve(step.value);
    const { then } = awaited;
    if (then !== originalThen) return awaitThrough(then, awaited, task);
    task.owner = owner;
    task.source = undefined;
    subscribe(awaited, task);
  } catch (error) {
    finishTask(task, reject, error);
  }
}

function resumeTask(task) {
  advance(task, task.source._state, task.source._value);
}

/** A subclass or a library has replaced `then`, and must see each `await`. */
function awaitThrough(then, awaited, task) {
  then.call(awaited, (value) => advance(task, FULFILLED, value), (reason) => advance(task, REJECTED, reason));
}

/** Only the first outcome counts, because a replaced `then` may call back twice. */
function finishTask(task, decide, outcome) {
  const { derived } = task;
  task.derived = undefined;
  if (derived !== undefined) decide(derived, outcome);
}

class Promise {
  constructor(executor) {
    if (typeof executor !== 'function') throw new TypeError('the argument of new Promise must be a function');
    this._state = PENDING;
    this._value = undefined;
    this._reactions = NO_REACTIONS;
    if (executor !== nothing) decide(this, executor);
  }

  then(onFulfilled, onRejected) {
    const derived = new Promise(nothing);
    subscribe(this, { run: react, source: undefined, derived, onFulfilled, onRejected, owner });
    return derived;
  }

  catch(onRejected) {
    return this.then(undefined, onRejected);
  }

  finally(onFinally) {
    if (typeof onFinally !== 'function') return this.then();
    return this.then(
      (value) => Promise.resolve(onFinally()).then(() => value),
      (reason) => Promise.resolve(onFinally()).then(() => { throw reason; }),
    );
  }

  get [Symbol.toStringTag]() {
    return 'Promise';
  }

  /**
   * Calls an async function. `host build` makes esbuild's helper try this first. The helper queues the same jobs, but its closures
   * form a cycle that only the garbage collector frees. It remains in use if the plugin replaces the global `Promise`.
   */
  static _callAsync(self, args, body) {
    if (this !== Promise) return undefined;
    const derived = new Promise(nothing);
    let generator;
    try {
      generator = body.apply(self, args);
    } catch (error) {
      reject(derived, error);
      return derived;
    }
    advance({ run: resumeTask, source: undefined, derived, generator, owner }, FULFILLED, undefined);
    return derived;
  }

  static resolve(value) {
    if (value instanceof Promise) return value;
    const promise = new Promise(nothing);
    resolve(promise, value);
    return promise;
  }

  static reject(reason) {
    return new Promise((_, reject) => reject(reason));
  }

  static withResolvers() {
    const promise = new Promise(nothing);
    return { promise, ...deciders(promise) };
  }

  static try(work, ...args) {
    return new Promise((resolve) => resolve(work(...args)));
  }

  static all(promises) {
    return gather(promises, (promise, put, _, reject) => promise.then(put, reject));
  }

  static allSettled(promises) {
    return gather(promises, (promise, put) => promise.then(
      (value) => put({ status: 'fulfilled', value }),
      (reason) => put({ status: 'rejected', reason }),
    ));
  }

  static any(promises) {
    const none = (reasons) => { throw new AggregateError(reasons, 'every promise was rejected'); };
    return gather(promises, (promise, put, resolve) => promise.then(resolve, put), none);
  }

  static race(promises) {
    return new Promise((resolve, reject) => {
      for (const promise of promises) Promise.resolve(promise).then(resolve, reject);
    });
  }
}

const originalThen = Promise.prototype.then;

/** A promise of what `join` makes of everything that was `put`, in order, unless `watch` settles it earlier. */
function gather(promises, watch, join = (found) => found) {
  return new Promise((resolve, reject) => {
    const found = [];
    let missing = 1;
    const arrived = () => {
      if (--missing > 0) return;
      try {
        resolve(join(found));
      } catch (error) {
        reject(error);
      }
    };
    let count = 0;
    for (const promise of promises) {
      const place = count++;
      missing++;
      const put = (value) => {
        found[place] = value;
        arrived();
      };
      watch(Promise.resolve(promise), put, resolve, reject);
    }
    arrived();
  });
}

/** Type checkers know only the language's own promises as such. @type {PromiseConstructor} */
let Typed = /** @type {any} */ (Promise);
let queue = queueJob;
let create = pendingPromise;
let succeed = resolve;
let fail = reject;

export { Typed as Promise, queue as queueJob, create as pendingPromise, succeed as resolve, fail as reject };

/**
 * Gives the rest of the SDK another implementation, for a unit test.
 * @param {{ Promise: PromiseConstructor, queueJob: typeof queue, pendingPromise: typeof create, resolve: typeof succeed,
 *   reject: typeof fail }} other
 * @returns {void}
 */
export function replacePromises(other) {
  ({ Promise: Typed, queueJob: queue, pendingPromise: create, resolve: succeed, reject: fail } = other);
}
