// See large_states.rs.
import { node } from 'glomers';

let state = { count: 0, map: {} };
node.migrate({ version: 1, save: () => state, load: (saved) => { state = saved; } });

node.on('grow', () => {
  for (let i = 0; i < 8192; i++) {
    const digits = String(state.count++);
    state.map[digits.padStart(10, '0')] = digits.padStart(112, '0');
  }
  return { type: 'grow_ok', entries: state.count };
});
