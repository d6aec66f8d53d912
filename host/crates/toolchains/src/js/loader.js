/*
 * The main module of the prebuilt interpreter. `loadPlugin` evaluates a bundle, whose exports then become those of this module.
 * `interpreter.rs` appends the imports.
 */

/**
 * The host's interfaces, by name.
 * @type {Record<string, unknown>}
 */
const imports = {};

/** @type {unknown} */
export let node, events, batch, expiry, inspect, migrate, tasks, handover, strings, variables;

let failure = '';

/**
 * Runs the top level of a plugin.
 * @param {string} source a function expression that takes the imports and returns the exports
 * @returns {boolean | undefined} nothing on success, and otherwise whether the source does not parse
 */
export function loadPlugin(source) {
  let run;
  try {
    // biome-ignore lint/security/noGlobalEval: unlike `Function`, it keeps the bundle's line numbers.
    const compile = globalThis.eval;
    run = compile(source);
    ({ node, events, batch, expiry, inspect, migrate, tasks, handover, strings, variables } = run(imports));
    return undefined;
  } catch (error) {
    failure = error instanceof Error ? `${error}\n${error.stack}` : `uncaught ${describe(error)}`;
    return run === undefined;
  }
}

/**
 * A thrown value that is not an error.
 * @param {unknown} value
 * @returns {string}
 */
function describe(value) {
  return (typeof value === 'object' && JSON.stringify(value)) || String(value);
}

/**
 * Why `loadPlugin` failed.
 * @returns {string}
 */
export function loadError() {
  return failure;
}
