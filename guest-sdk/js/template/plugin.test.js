// `npm test` runs this file in Node.js. A handler that calls the host needs `host converse` or `host test` instead.
import assert from 'node:assert/strict';
import test from 'node:test';
import { ErrorCode } from 'glomers';
import { echo } from './plugin.js';

test('echo returns the value, and refuses a request without one', () => {
  assert.deepEqual(echo({ body: { echo: 'hello' } }), { type: 'echo_ok', echo: 'hello' });
  assert.throws(() => echo({ body: {} }), { code: ErrorCode.MALFORMED_REQUEST });
});
