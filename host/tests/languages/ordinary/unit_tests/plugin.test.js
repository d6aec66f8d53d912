import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';
import * as sdk from 'glomers';
import { start } from 'glomers/testing.js';

test('the transcript', () => {
  const node = start('plugin.js', { nodes: ['n1', 'n2'], manualServices: true });
  const lines = readFileSync('conversation.txt', 'utf8').replaceAll('+ 0s\n', '').split('\n').slice(3);
  const expected = [];
  for (const line of [...lines.filter((text) => /^[<>+]/.test(text)), '+ 0ms']) {
    const { src, dest, body } = line[0] === '+' ? {} : JSON.parse(line.slice(2));
    if (line[0] === '<') expected.push({ dest, body });
    else assert.deepEqual(node.sent(), expected.splice(0));
    if (line[0] === '>') node.deliver(src, body);
    if (line[0] === '+') node.advance(Number.parseInt(line.slice(2), 10));
  }
});

test('each node has its own services and state', () => {
  for (const node of [start('plugin.js'), start('plugin.js')]) {
    for (const [request, reply] of JSON.parse(readFileSync('services.json'))) assert.deepEqual(node.service('lin-kv', request), reply);
    assert.deepEqual(node.request({ type: 'add' }), { type: 'add_ok' });
    assert.deepEqual(node.state(), { added: 1 });
    node.deliver('c1', { type: 'relay', msg_id: 1 });
    node.answer(node.sent()[0], { type: 'ask_ok' });
    assert.equal(node.sent()[0].body.code, -1);
  }
});

test('the SDK also loads without the harness, and its declarations name all of it', () => {
  assert.throws(() => sdk.node.send('n2', {}), /needs the host/);
  const declarations = readFileSync('glomers/index.d.ts', 'utf8');
  for (const name of [sdk, sdk.node, sdk.disk, sdk.ErrorCode].flatMap(Object.keys)) assert.match(declarations, new RegExp(` ${name}[(<: ]`));
});
