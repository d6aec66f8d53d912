/*
 * Assertions about the algorithm. A call that says nothing new does not get as far as the host. What has to happen now and
 * then is made at the top level of a module, so that the host knows of it although it may never happen.
 */
import { string } from './arguments.js';
import { assert, isConnected, isOutsideHost } from './contract.js';
import { picture } from './console.js';

/** Reports to the host. In a unit test, a broken assertion throws. */
function check(kind, name, holds, details) {
  if (!isOutsideHost) assert.check(kind, name, holds, details);
  else if (!holds) throw new Error(`broken assertion: ${name} (${details})`);
}

/** Names of `always` that have held. */
const held = new Set();

/**
 * Claims that a condition holds whenever this line is reached. The name tells the assertion apart from others, so it is a
 * constant; the details are any value, for people.
 */
export function always(holds, name, details) {
  if (holds && held.has(name)) return;
  string(name, 'the name of an assertion');
  if (holds) held.add(name);
  check('always', name, Boolean(holds), picture(details));
}

/** Claims that this line is never reached. */
export function unreachable(name, details) {
  check('unreachable', string(name, 'the name of an assertion'), false, picture(details));
}

/** What has to happen at least once in a set of runs. */
const expected = [];

class Expectation {
  #isMet = false;

  constructor(kind, name) {
    if (isConnected) throw new Error(`\`const … = ${kind}(name)\` must be declared at the top level of a module; call the function that it returns here`);
    this.kind = kind;
    this.name = string(name, 'the name of an assertion');
    expected.push(this);
  }

  meet(details) {
    if (this.#isMet) return;
    this.#isMet = true;
    check(this.kind, this.name, true, picture(details));
  }
}

/**
 * Claims that a condition holds at least once in a set of runs; if it never does, the runs have not tested much.
 * @param {string} name
 * @returns {(holds: unknown, details?: unknown) => void} checks it
 */
export function sometimes(name) {
  const expectation = new Expectation('sometimes', name);
  return (holds, details) => {
    if (holds) expectation.meet(details);
  };
}

/**
 * Claims that a line is reached at least once in a set of runs.
 * @param {string} name
 * @returns {(details?: unknown) => void} stands in that line
 */
export function reachable(name) {
  const expectation = new Expectation('reachable', name);
  return (details) => expectation.meet(details);
}

/** Tells the host what has to happen. */
export function declareExpectations() {
  for (const { kind, name } of expected) assert.declare(kind, name);
}
