// `npm test` runs this file. ./glomers/testing.d.ts documents the harness.
import assert from 'node:assert/strict';
import test from 'node:test';
import { ErrorCode } from 'glomers';
import { start } from 'glomers/testing.js';

test('echo returns the value, and refuses a request without one', () => {
  const node = start(new URL('plugin.js', import.meta.url));
  assert.deepEqual(node.request({ type: 'echo', echo: 'hello' }), { type: 'echo_ok', echo: 'hello' });
  assert.equal(node.request({ type: 'echo' }).code, ErrorCode.MALFORMED_REQUEST);
  assert.deepEqual(node.sent(), []);
});
