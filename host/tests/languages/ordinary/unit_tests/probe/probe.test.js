/* Tests the harness. If `REQUESTS` is set, this file only sends those, and the caller checks the outcome. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';
import { start } from 'glomers/testing.js';

const skip = 'REQUESTS' in process.env;

test('requests', () => {
  const node = start('plugin.js');
  for (const request of JSON.parse(process.env.REQUESTS ?? '[]')) node.request(request);
  node.advance(2000);
});

test('the services follow the vectors', { skip }, () => {
  for (const node of [start('plugin.js'), start('plugin.js', { serviceLatencyMs: 5 })]) {
    for (const [dest, text, expected] of JSON.parse(readFileSync(new URL('vectors.json', import.meta.url), 'utf8'))) {
      const reply = node.request({ type: 'forward', dest, text });
      assert.deepEqual([text, reply.code === 0 ? null : reply], [text, expected]);
    }
  }
});

test('a latency exposes a lost update', { skip }, () => {
  for (const [serviceLatencyMs, sum] of [[0, 2], [5, 1]]) {
    const node = start('plugin.js', { serviceLatencyMs });
    for (const client of ['c1', 'c2']) node.deliver(client, { type: 'increment', msg_id: 1 });
    node.advance(20);
    assert.deepEqual([node.sent().length, node.service('lin-kv', { type: 'read', key: 'sum' }).value], [2, sum]);
  }
  assert.equal(start('plugin.js', { serviceLatencyMs: 600 }).request({ type: 'increment' }).code, 0);
  assert.throws(() => start('plugin.js', { serviceLatencyMs: -1 }), /at least 0/);
});

test('async functions and promises share one queue', { skip }, () => {
  const expected = { type: 'order_ok', steps: [1, 2, 3, 4, 5], status: 'rejected', name: 'n1' };
  assert.deepEqual(start('plugin.js').request({ type: 'order' }), expected);
});
