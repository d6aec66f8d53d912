import { always, node } from 'glomers';

const state = node.state({ keys: new Set(), paid: new Set() });

node.on('charge', ({ body: { seat, key } }) => {
  if (key === undefined || !state.keys.has(key)) {
    always(!state.paid.has(seat), 'a seat is charged once', { seat });
    state.paid.add(seat);
    state.keys.add(key ?? null);
  }
  return { type: 'charge_ok' };
});
