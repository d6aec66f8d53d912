/*
 * The imports of the contract, wit/node.wit. There is no host while the plugin is built, which runs the top level of every module,
 * or when Node.js loads the SDK for a unit test. Using an import then throws an error that says so.
 */

/** @type {any} */
const absent = new Proxy({}, {
  get(_, name) {
    throw new Error(
      isOutsideHost
        ? `this call (${String(name)}) needs the host; test it with \`start\` from glomers/testing.js`
        : `top-level code runs during the build and cannot call the host (${String(name)}); move the call into node.on('init', ...)`,
    );
  },
});

/** Whether another runtime has loaded the SDK. */
export let isOutsideHost = true;

/** Whether the node has started. */
export let isConnected = false;

export let assert = absent;
export let disk = absent;
export let host = absent;
export let jobs = absent;
export let kv = absent;
export let oracle = absent;

/** The plugin is being built. */
export function startBuild() {
  isOutsideHost = false;
}

/** The node starts: from now on there is a host. */
export function connect(imports) {
  isConnected = true;
  ({ assert, disk, host, jobs, kv, oracle } = imports);
}
