/*
 * {{name}}: an echo node. Describe your algorithm and its guarantees here.
 */
import { ErrorCode, RpcError, node, sometimes, useExactNumbers } from 'glomers';

// A number that a double would alter, such as 9007199254740993, arrives as a JSON.rawJSON object.
useExactNumbers();

/** A condition that must be true in at least one run. For an invariant, use `always`. */
const hearsMore = sometimes('a node hears more than one echo');

// Keep all of the node's data in this object. Reports show it, and a hot swap passes it to the new plugin.
const state = node.state({ heard: 0 });

node.on('init', () => {
  console.log(`${node.id} is one of ${node.nodes.length} nodes`);
});

// The start hook also runs after each hot swap. Start intervals and other background work here.
node.onStart(() => {});

// Add one handler for each message type. Its return value is the reply. Calls, timers and the key-value services
// return promises, so a handler that uses them must be an async function.
node.on('echo', ({ body }) => {
  if (body.echo === undefined) throw new RpcError(ErrorCode.MALFORMED_REQUEST, 'missing field `echo`');
  state.heard++;
  hearsMore(state.heard > 1);
  return { type: 'echo_ok', echo: body.echo };
});

node.on('count', () => ({ type: 'count_ok', count: ++state.heard }));
