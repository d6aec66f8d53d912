/*
 * broadcast in JavaScript: a node that hears a value for the first time tells all its neighbours, each of them again and
 * again until it acknowledges. So an acknowledged value reaches every node that stays alive, through partitions and loss.
 *
 * The same algorithm as plugins/broadcast-flood, which says what it costs, and the same state, so the two can be swapped.
 */
import { ErrorCode, RpcError, node, reachable, useExactNumbers } from 'glomers';

useExactNumbers();

const isToldAgain = reachable('a neighbour does not acknowledge at once');

const state = node.state({
  values: new Set(),
  /** All other nodes until the topology comes. */
  neighbours: [],
  /** What has been sent to whom, `[neighbour, value]`, and not been acknowledged. */
  untold: new Set(),
});

node.on('init', () => {
  state.neighbours = node.peers;
});

node.onStart(() => {
  for (const pair of state.untold) tell(pair);
});

async function tell(pair) {
  const [neighbour, value] = pair;
  state.untold.add(pair);
  while (state.untold.has(pair)) {
    try {
      await node.call(neighbour, { type: 'broadcast', message: value });
      state.untold.delete(pair);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      isToldAgain({ neighbour, value });
    }
  }
}

node.on('topology', ({ body }) => {
  state.neighbours = body.topology?.[node.id] ?? [];
  return { type: 'topology_ok' };
});

node.on('broadcast', ({ src, body }) => {
  const value = body.message;
  if (!Number.isSafeInteger(value)) throw new RpcError(ErrorCode.MALFORMED_REQUEST, '`message` must be an integer');
  if (!state.values.has(value)) {
    state.values.add(value);
    for (const neighbour of state.neighbours) {
      if (neighbour !== src) tell([neighbour, value]);
    }
  }
  return { type: 'broadcast_ok' };
});

node.on('read', () => ({ type: 'read_ok', messages: [...state.values] }));

node.inspect(() => ({ values: state.values.size, neighbours: state.neighbours, untold: state.untold.size }));
