// Snowflake-style IDs: the time in seconds, a worker number from lin-tso, and a sequence number.
// Bug: The sequence restarts whenever the clock's second differs from the last one, even if it is earlier.
// Trigger: A node's wall clock steps back into a second in which the node has issued an ID.
// A public report of this kind of bug: https://github.com/ppn-systems/nalix/issues/310
import { node } from 'glomers';

const BUG = false;

const MAX_SEQUENCE = 16383;

const state = node.state({ worker: null, second: 0, sequence: 0 });

// Each process takes a new worker number, so a restart cannot repeat an ID.
async function register() {
  const worker = await node.timestamp();
  state.worker ??= worker;
}

function nextId() {
  const now = Math.floor(Date.now() / 1000);
  if (BUG ? now !== state.second : now > state.second) {
    state.second = now;
    state.sequence = 0;
  } else if (state.sequence < MAX_SEQUENCE) {
    state.sequence++;
  } else {
    state.second++;
    state.sequence = 0;
  }
  return `${state.second}-${state.worker}-${state.sequence}`;
}

node.on('generate', async () => {
  if (state.worker === null) await register();
  return { type: 'generate_ok', id: nextId() };
});
