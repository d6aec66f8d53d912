/* Decides when a unit test looks for a state that a swap cannot keep, and prints each warning once. */
import process from 'node:process';

/** @type {Set<string>} */
const printed = new Set();

/** @type {Set<() => void>} The checks of nodes that have run since their last one. The harness does not learn when a test ends. */
const outstanding = new Set();

process.on('exit', () => {
  for (const check of outstanding) check();
});

/**
 * @param {() => string[]} warnings walks the state of a node
 * @returns {() => void} to be called after each step of that node
 */
export function stateCheck(warnings) {
  let steps = 0;
  function check() {
    outstanding.delete(check);
    for (const warning of warnings()) {
      if (!printed.has(warning)) console.error(`warning: ${warning}`);
      printed.add(warning);
    }
  }
  return () => {
    outstanding.add(check);
    // The intervals double, so the cost for a growing state is linear.
    if (++steps < 8 || Number.isInteger(Math.log2(steps))) check();
  };
}
