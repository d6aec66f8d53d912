/* Finds the plugin that a test means, wherever the test runner was started. */
import { existsSync } from 'node:fs';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

/**
 * The files on the stack, outermost first, because the test may have called a function that several projects share.
 * @param {Function} callee
 * @returns {string[]}
 */
function callersOf(callee) {
  const { prepareStackTrace, stackTraceLimit } = Error;
  const trace = { stack: [] };
  Error.stackTraceLimit = Infinity;
  Error.prepareStackTrace = (_, frames) => frames.map((frame) => frame.getFileName() ?? '');
  Error.captureStackTrace(trace, callee);
  const names = trace.stack;
  Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  const files = names.map((name) => (name.startsWith('file:') ? fileURLToPath(name) : name));
  return files.filter((file) => isAbsolute(file) && !file.includes('node_modules')).reverse();
}

/** @type {(path: string) => string[]} The directories above a path, up to that of its project or repository. */
function directoriesAbove(path) {
  const parent = dirname(path);
  const isLast = parent === path || ['glomers', '.git'].some((name) => existsSync(join(parent, name)));
  return isLast ? [parent] : [parent, ...directoriesAbove(parent)];
}

/**
 * @param {string} plugin a path or a URL
 * @param {Function} callee the function that the test has called
 * @returns {string} a URL
 */
export function findPlugin(plugin, callee) {
  if (plugin.startsWith('file:') && existsSync(new URL(plugin))) return plugin;
  const paths = callersOf(callee).flatMap(directoriesAbove).map((directory) => resolve(directory, plugin));
  const path = [...paths, plugin].find(existsSync);
  if (path === undefined) throw new Error(`cannot find ${plugin}; put the test in the plugin's directory, or below it`);
  return pathToFileURL(path).href;
}
