/*
 * Stack traces in terms of the author's files. The engine names places in the single module into which `host build` bundles
 * everything; the last statement of that module says which line came from which file.
 */

/** `    at name (/build/plugin.js:12:3)`, the name perhaps missing. */
const FRAME = /^\s*at (?:(.*) \()?([^()]*):(\d+):(\d+)\)?$/;

/** A stack with the author's functions only, and their places. */
export function authored(stack) {
  const { sources, lines } = globalThis.glomersPlaces ?? {};
  if (lines === undefined) return stack;
  const frames = [];
  for (const frame of stack.split('\n')) {
    const [, name, , digits] = FRAME.exec(frame) ?? [];
    const line = Number(digits);
    const source = sources[lines[2 * (line - 1)]];
    if (source === undefined) continue;
    const place = `${source}:${lines[2 * line - 1]}`;
    frames.push(`    at ${name === undefined ? place : `${name} (${place})`}`);
  }
  return frames.join('\n');
}

/**
 * The innermost frames of the caller's stack. The cost grows with their number.
 * @param {number} depth
 * @returns {string}
 */
export function captureStack(depth) {
  const limit = Reflect.get(Error, 'stackTraceLimit');
  Reflect.set(Error, 'stackTraceLimit', depth + 1);
  const { stack = '' } = new Error();
  Reflect.set(Error, 'stackTraceLimit', limit);
  return stack;
}

/** @type {any} The members for stacks are not standard. */
const EngineError = Error;

// A package may replace it.
const { captureStackTrace } = EngineError;

/**
 * Sets `target.stack` to the innermost callers of a function that is running. It is cheaper than `captureStack`, because it formats
 * no other frames.
 * @param {object} target
 * @param {Function} callee
 * @param {number} depth
 * @returns {void}
 */
export function recordCallers(target, callee, depth) {
  const limit = EngineError.stackTraceLimit;
  EngineError.stackTraceLimit = depth;
  captureStackTrace(target, callee);
  EngineError.stackTraceLimit = limit;
}

/**
 * The author's file and line for a line of the bundle.
 * @param {number} line
 * @returns {string | undefined}
 */
export function placeOfLine(line) {
  const { sources, lines } = globalThis.glomersPlaces ?? {};
  const source = sources?.[lines[2 * (line - 1)]];
  return source === undefined ? undefined : `${source}:${lines[2 * line - 1]}`;
}

/**
 * The results of `placesIn`. Thousands of pending calls can share one stack.
 * @type {Map<string, string[]>}
 */
const placesByStack = new Map();

/**
 * The author's lines in a stack, innermost first. They end with the innermost async function, because its callers are on the
 * stack only until its first `await`.
 * @param {string} stack
 * @returns {string[]}
 */
export function placesIn(stack) {
  let places = placesByStack.get(stack);
  if (places === undefined) {
    const frames = String(stack).split(/at (?:next|throw) \(native\)/)[0].split('\n');
    places = frames.flatMap((frame) => placeOfLine(Number(FRAME.exec(frame)?.[3])) ?? []);
    placesByStack.set(stack, places);
  }
  return places;
}
