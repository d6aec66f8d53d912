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

/** The work of the start hook and of `load`, which every successor runs. */
export const START = 1;

/** @typedef {number | JobOwner} Owner */

/** The owner of the work inside a protected job. */
export class JobOwner {
  /**
   * @param {number} job
   * @param {Owner} outer
   */
  constructor(job, outer) {
    this.job = job;
    this.root = rootOf(outer);
  }
}

/**
 * The owner outside all jobs.
 * @param {Owner} workOwner
 * @returns {number}
 */
export function rootOf(workOwner) {
  return typeof workOwner === 'number' ? workOwner : workOwner.root;
}

/**
 * The request that this owner handles, or 0.
 * @param {Owner} workOwner
 * @returns {number}
 */
export function requestOf(workOwner) {
  const root = rootOf(workOwner);
  return root < AWAITED && root % 2 === 0 ? root / -2 : 0;
}

let oneWayMessages = 0;

/** @type {Owner} The owner of the work that is running. */
export let owner = AWAITED;

/**
 * Whether `migrate.save` declines while this owner has work.
 * @param {Owner} workOwner
 * @returns {boolean}
 */
export function isAwaited(workOwner) {
  return rootOf(workOwner) <= AWAITED;
}

/**
 * Begins the work of a new handler. An even number encodes its request, and an odd one is for a one-way message.
 * @param {number | null | undefined} request
 * @returns {void}
 */
export function enterHandler(request) {
  owner = request ? -2 * request : 1 - 2 * ++oneWayMessages;
}

/**
 * Continues with the work of this owner.
 * @param {Owner} next
 * @returns {void}
 */
export function enter(next) {
  owner = next;
}

/**
 * Runs work for an owner, including what follows each `await`.
 * @template T
 * @param {Owner} next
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
