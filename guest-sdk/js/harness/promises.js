/*
 * Makes the SDK use the promises of Node.js, as async functions do here. A component has only the SDK's promises. Both kinds follow
 * the language's rules, but a mixture would have two queues of jobs. This must load before the rest of the SDK.
 */
import { replacePromises } from '../promise.js';

const NativePromise = Promise;

/** @returns {{ promise: Promise<unknown>, resolve: (value: unknown) => void, reject: (reason: unknown) => void }} */
function withResolvers() {
  let deciders;
  const promise = new NativePromise((resolve, reject) => { deciders = { resolve, reject }; });
  return Object.assign({ promise }, deciders);
}

/** @type {(work: (...values: unknown[]) => unknown, ...values: unknown[]) => Promise<unknown>} */
const attempt = (work, ...values) => new NativePromise((resolve) => resolve(work(...values)));

// Node.js 20 lacks these methods.
Object.assign(NativePromise, { withResolvers, try: attempt });

/** @type {WeakMap<object, ReturnType<typeof withResolvers>>} */
const pending = new WeakMap();

replacePromises({
  Promise: NativePromise,
  queueJob(callback) {
    NativePromise.resolve().then(() => void callback());
  },
  pendingPromise() {
    const created = withResolvers();
    pending.set(created.promise, created);
    return created.promise;
  },
  resolve: (promise, value) => pending.get(promise).resolve(value),
  reject: (promise, reason) => pending.get(promise).reject(reason),
});
