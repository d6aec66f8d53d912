/*
 * {{name}}: an echo node. Describe your algorithm and its guarantees here.
 */
import { ErrorCode, RpcError, node, sometimes, useExactNumbers } from 'glomers';

// A number that a double would alter, such as 9007199254740993, arrives as a JSON.rawJSON object.
useExactNumbers();

/** A condition that must be true in at least one run. For an invariant, use `always`. */
const hearsMore = sometimes('a node hears more than one echo');

/** The node's state. */
let heard = 0;

node.on('init', () => {
  console.log(`${node.id} is one of ${node.nodes.length} nodes`);
});

// The start hook also runs after each hot swap. Start intervals and other background work here.
node.onStart(() => {});

// Add one handler for each message type. Its return value is the reply. Calls, timers and the key-value services
// return promises, so a handler that uses them must be an async function.
node.on('echo', echo);

/** It is exported for `plugin.test.js`. */
export function echo({ body }) {
  if (body.echo === undefined) throw new RpcError(ErrorCode.MALFORMED_REQUEST, 'missing field `echo`');
  heard++;
  hearsMore(heard > 1);
  return { type: 'echo_ok', echo: body.echo };
}

node.on('count', () => ({ type: 'count_ok', count: ++heard }));

// The state that reports and invariants see, and the state that a hot swap passes to the new plugin.
node.inspect(() => ({ heard }));
// Save and load every variable that you add. To rename or remove a field, increase the version and add `convert`.
node.migrate({
  version: 1,
  save: () => ({ heard }),
  load(saved) {
    heard = saved.heard ?? heard;
  },
});
