/** The errors that Node.js's own functions throw. Programs recognize them by `name` and `code`. */

/** @type {(Kind: new (message: string) => Error, code: string, message: string) => Error} */
export const coded = (Kind, code, message) => Object.assign(new Kind(message), { code });

/** @type {(name: string, expected: string) => Error} */
export const invalidType = (name, expected) => coded(TypeError, 'ERR_INVALID_ARG_TYPE', `The "${name}" argument must be ${expected}`);

/** @type {(name: string) => Error} */
export const outOfRange = (name) => coded(RangeError, 'ERR_OUT_OF_RANGE', `The value of "${name}" is out of range`);

/** @type {(value: unknown, type: string, name: string) => void} */
export function checkType(value, type, name) {
  const actual = typeof value;
  if (actual !== type) throw invalidType(name, `of type ${type}`);
}

/** The rejection of an operation whose signal was aborted. */
export class AbortError extends Error {
  code = 'ABORT_ERR';
  name = 'AbortError';

  /** @param {{ reason: unknown }} [signal] */
  constructor(signal) {
    super('The operation was aborted', signal && { cause: signal.reason });
  }
}
