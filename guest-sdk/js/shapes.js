/*
 * QuickJS describes an object's properties by a shape, and frees a shape or a property name as soon as no object has it. Each
 * event would therefore build the same ones again. This module keeps one object for each step of building the common objects.
 */
import { Promise as SdkPromise } from './promise.js';

/** The keys of those objects, in the order in which they are added. */
const PLAIN_OBJECTS = [
  // The arguments of events.
  ['src', 'request', 'body'],
  ['tag', 'val'],
  // Message bodies.
  ['type', 'msg_id'],
  ['type', 'in_reply_to'],
  // The wrapper that `JSON.stringify` creates, and the result of a generator.
  [''],
  ['value', 'done'],
  // An open call, and a running async function.
  ['promise', 'asText', 'owner'],
  ['run', 'source', 'derived', 'generator', 'owner'],
];

/**
 * An object for each prefix of the keys, including the empty one.
 * @param {object} prototype
 * @param {string[]} keys
 * @returns {object[]}
 */
function prefixes(prototype, keys) {
  return Array.from({ length: keys.length + 1 }, (_, count) => {
    const object = Object.create(prototype);
    for (const key of keys.slice(0, count)) object[key] = undefined;
    return object;
  });
}

// A variable of the module would be freed, because no function uses it.
Object.defineProperty(SdkPromise, Symbol('shapes'), {
  value: [
    ...PLAIN_OBJECTS.map((keys) => prefixes(Object.prototype, keys)),
    prefixes(SdkPromise.prototype, ['_state', '_value', '_reactions']),
  ],
});
