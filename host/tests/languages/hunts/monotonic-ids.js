// Unique IDs that are correct only if the monotonic clock never goes back. Otherwise the plugin repeats an ID.
import { node } from 'glomers';

const state = node.state({ count: 0, last: 0 });

node.on('generate', () => {
  const now = performance.now();
  if (now < state.last) return { type: 'generate_ok', id: 'the clock went back' };
  state.last = now;
  return { type: 'generate_ok', id: `${node.id}-${state.count++}` };
});
