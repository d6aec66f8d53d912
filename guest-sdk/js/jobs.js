/*
 * Runs jobs that a hot swap must not end. `host build` provides the interface `jobs` only if the bundle has the name of the node's
 * method for this more than once, so the SDK must not repeat that name.
 */
import { isOutsideHost, jobs } from './contract.js';
import { JobOwner, owner, requestOf, runAs } from './owner.js';
import { placesIn } from './places.js';
import { awaitTimer } from './timers.js';

/**
 * @template T
 * @param {() => T | PromiseLike<T>} work
 * @param {string} stack that of the plugin's call
 * @returns {Promise<T>}
 */
export async function runJob(work, stack) {
  if (isOutsideHost) return work();
  const timer = jobs.wait(owner instanceof JobOwner ? owner.job : 0, requestOf(owner));
  if (timer !== 0) await awaitTimer(timer, stack);
  const [place] = placesIn(stack);
  const job = jobs.begin(place === undefined ? 'a job' : `the job at ${place}`);
  try {
    return await runAs(new JobOwner(job, owner), work);
  } finally {
    jobs.end(job);
  }
}
