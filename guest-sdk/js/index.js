/*
 * Write a node of a distributed system in JavaScript: handlers by type of message, and promises for what comes back later.
 *
 *     import { ErrorCode, RpcError, node, seqKv, sleep } from 'glomers';
 *
 *     node.on('echo', ({ body }) => ({ type: 'echo_ok', echo: body.echo }));
 *
 *     node.on('read', async () => {
 *       const value = await seqKv.read('counter');
 *       return { type: 'read_ok', value };
 *     });
 *
 * The host delivers one event at a time, and handlers interleave only where they `await`. Keep the node's data in one
 * object, `const state = node.state({ values: new Set() })`, which reports show and a hot swap passes on. `index.d.ts` lists the API.
 *
 * The top level of a module runs once, while the plugin is built, and what it makes is the same on every node:
 * whatever depends on this node, the time or random numbers belongs in `node.on('init', ...)`. A node refuses to start
 * if the top level has taken a random number or the node's name, and warns if it has taken the time.
 *
 * Set initial values in `init`, and start background work in `node.onStart(...)`. A hot swap repeats `init` without effects, loads
 * the state, and runs the start hook.
 *
 * A call that fails is rejected with an `RpcError`, and a handler that throws one answers with it. Any other
 * uncaught error ends the node, as in Node.js, and so does an unhandled rejection.
 *
 * `globals.d.ts` lists the globals, and what is missing. `console` writes to the node's log. Time and random numbers, including
 * `Date` and `Math.random`, come from the host, so the simulator controls them. Packages from npm are bundled, and work if they
 * need no Node.js module, network or file.
 *
 * For TypeScript, name the plugin `plugin.ts`. `npm run check` checks the types in either language; `host build` does not.
 * `testing.d.ts` describes the harness for unit tests.
 *
 * What a node must not forget when it crashes belongs on its disk:
 *
 *     node.on('init', () => { state.value = disk.read('value') ?? 0; });
 *
 *     disk.write('value', state.value); // in a handler
 *     await disk.sync(); // before it answers
 *
 * Assertions help to test a node:
 *
 *     always(next >= value, 'the counter never shrinks', { value, next }); // also `unreachable`
 *
 *     const isContended = sometimes('two nodes add at the same time'); // at the top level, also `reachable`
 *     isContended(error.code === ErrorCode.PRECONDITION_FAILED); // in a handler
 *
 * A request with an integer that a double would alter gets error 12. After `useExactNumbers()`, such a number arrives as a
 * `JSON.rawJSON` object. `message.text` has the body as it was written, and so has the outcome of a call with `{ asText: true }`.
 */
export { always, reachable, sometimes, unreachable } from './assertions.js';
export { DiskError, disk } from './disk.js';
export { ErrorCode, RpcError } from './errors.js';
export { useExactNumbers } from './json.js';
export { linKv, lwwKv, seqKv } from './kv.js';
export { Message, node } from './node.js';
export { sleep } from './timers.js';
