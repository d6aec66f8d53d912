// See malformed.rs.
import { node } from 'glomers';

const state = node.state({ count: 0, total: 0 });

node.on('add', ({ body }) => {
  state.count += 1;
  if (!Number.isInteger(body.n) || body.n < 0) throw new TypeError('no amount');
  state.total += body.n;
  return { type: 'add_ok', ...state };
});
