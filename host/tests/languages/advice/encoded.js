// See advice.rs. A correct broadcast that sends its values in one string, as a list of decimal numbers or as a bitmap.
import { node } from 'glomers';

const RADIX = 10;

const state = node.state({ values: new Set() });

const bitmap = (values) => `0b${values.reduce((bits, value) => bits | (1n << BigInt(value)), 0n).toString(2)}`;
const ones = (text) => [...text].reverse().flatMap((bit, value) => (bit === '1' ? [value] : []));
const encode = (values) => (RADIX === 2 ? bitmap(values) : values.join(','));
const decode = (text) => (RADIX === 2 ? ones(text) : text.split(',').filter(Boolean).map(Number));

node.onStart(() => {
  setInterval(() => node.peers.forEach((peer) => void node.send(peer, { type: 'gossip', values: encode([...state.values]) })), 500);
});

node.on('topology', () => ({ type: 'topology_ok' }));

node.on('broadcast', ({ body }) => {
  state.values.add(body.message);
  return { type: 'broadcast_ok' };
});

node.on('gossip', ({ body }) => decode(body.values).forEach((value) => void state.values.add(value)));

node.on('read', () => ({ type: 'read_ok', messages: [...state.values] }));
