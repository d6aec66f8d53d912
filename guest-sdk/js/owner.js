/*
 * Tracks whose work is running, which decides what a hot swap does with it. Promises, timers and calls belong to the work that
 * started them.
 */

/**
 * Something that waits for an event: `work` in the interface `handover`.
 * @typedef {{ name: string, isFromStart: boolean, isCalling: boolean, request: number | null }} Work
 */

/** The work of `init`, in a plugin with a start hook. Each handler has its own number below this one. */
export const AWAITED = 0;

/** The work of `node.resident`. */
export const RESIDENT = 1;

/** The work of the start hook and of `load`, which every successor runs. */
export const START = 2;

let lastHandler = AWAITED;

/** The owner of the work that is running. */
export let owner = AWAITED;

/**
 * Whether `migrate.save` declines while this owner has work.
 * @param {number} workOwner
 * @returns {boolean}
 */
export function isAwaited(workOwner) {
  return workOwner <= AWAITED;
}

/**
 * Begins the work of a new handler.
 * @returns {void}
 */
export function enterHandler() {
  owner = --lastHandler;
}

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
