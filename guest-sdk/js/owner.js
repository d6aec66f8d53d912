/*
 * Tracks whose work is running, which decides what a hot swap does with it. Promises, timers and calls belong to the work that
 * started them.
 */

/** The swap waits for the work of a handler, and of an `init` that runs only once. */
export const AWAITED = 0;

/** The swap ends the work of `node.resident`, if the new version starts as much. */
export const RESIDENT = 1;

/** The swap ends the work of the start hook and of `load`, which run again. */
export const START = 2;

/** The owner of the work that is running. */
export let owner = AWAITED;

/**
 * Continues with the work of this owner.
 * @param {number} next
 * @returns {void}
 */
export function enter(next) {
  owner = next;
}

/**
 * Runs work for an owner, including what follows each `await`.
 * @template T
 * @param {number} next
 * @param {() => T} work
 * @returns {T}
 */
export function runAs(next, work) {
  const before = owner;
  owner = next;
  try {
    return work();
  } finally {
    owner = before;
  }
}
