/* Logs the one-way messages that have no handler: the first of each type, and every thousandth of all. */
import { log } from './console.js';

const MAX_TYPES = 32;
const MAX_TYPE_LENGTH = 100;
const INTERVAL = 1000;

/** @type {Set<string>} */
const seen = new Set();
let drops = 0;

/**
 * @param {string} src
 * @param {string} type
 * @returns {void}
 */
export function logUnhandled(src, type) {
  const name = JSON.stringify(type.slice(0, MAX_TYPE_LENGTH));
  const isNew = seen.size < MAX_TYPES && !seen.has(name);
  if (isNew) seen.add(name);
  drops++;
  if (isNew || drops % INTERVAL === 0) log('warn', `message from ${src} dropped: no handler for ${name}`);
}
