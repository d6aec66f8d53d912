/*
 * The imports of the contract, wit/node.wit. The top level of every module runs once, while the plugin is built. There is no
 * host then, and using it throws an error that says so.
 */
import nodeAssert from 'glomers:node/assert@0.1.1';
import nodeDisk from 'glomers:node/disk@0.1.1';
import nodeHost from 'glomers:node/host@0.1.1';
import nodeKv from 'glomers:node/kv@0.1.1';
import nodeOracle from 'glomers:node/oracle@0.1.1';

const building = new Proxy({}, {
  get(_, name) {
    throw new Error(
      `top-level code runs during the build and cannot call the host (${name}); move the call into node.on('init', ...)`,
    );
  },
});

/** Whether the node has started. */
export let isConnected = false;

export let assert = building;
export let disk = building;
export let host = building;
export let kv = building;
export let oracle = building;

/** The node starts: from now on there is a host. */
export function connect() {
  isConnected = true;
  assert = nodeAssert;
  disk = nodeDisk;
  host = nodeHost;
  kv = nodeKv;
  oracle = nodeOracle;
}
