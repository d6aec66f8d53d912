/* JSON values as the host sees them: integers are exact, `1` differs from `1.0`, and the order of members does not matter. */

/** A number that a double would alter. Node.js 20 can corrupt a text with `JSON.rawJSON`. */
class ExactNumber {
  /** @param {string} text */
  constructor(text) {
    this.text = text;
  }

  /** @returns {number} what the test sees */
  toJSON() {
    return Number(this.text);
  }
}

/** @type {(key: string, value: unknown, context?: { source?: string }) => unknown} */
function keepNumber(_key, value, { source } = {}) {
  if (typeof value !== 'number' || source === undefined) return value;
  if (!/[.eE]/.test(source)) return Number.isSafeInteger(value) ? value : new ExactNumber(source);
  if (!Number.isFinite(value)) return new ExactNumber(source);
  return Number.isInteger(value) ? new ExactNumber(Object.is(value, -0) ? '-0.0' : value.toFixed(1)) : value;
}

/** @type {(text: string) => any} */
export const parse = (text) => JSON.parse(text, keepNumber);

/**
 * @param {any} value a missing one counts as `null`
 * @param {(object: object) => string[]} [namesOf]
 * @returns {string}
 */
export function stringify(value, namesOf = Object.keys) {
  if (value instanceof ExactNumber) return value.text;
  if (value === null || typeof value !== 'object') return JSON.stringify(value ?? null);
  if (Array.isArray(value)) return `[${value.map((element) => stringify(element, namesOf))}]`;
  return `{${namesOf(value).map((name) => `${JSON.stringify(name)}:${stringify(value[name], namesOf)}`)}}`;
}

/** @type {(value: unknown) => string} The same text for equal values. */
export const canonical = (value) => stringify(value, (object) => Object.keys(object).sort());
