/** `console`. */
import { now } from 'glomers:script/system';
import { formatWithOptions, inspect } from 'glomers:sdk/inspect.js';
import { complete, stop } from './missing.js';
import { stderr, stdout } from './stdio.js';

/**
 * A console on two streams. It can also be called with `new`.
 * @param {any} output The stream, or the options.
 * @returns {Record<string, any>}
 */
function Console(output, errors = output) {
  const options = typeof output.write === 'function' ? { stdout: output, stderr: errors } : output;
  const [counts, starts] = [new Map(), new Map()];
  let indentation = '';
  /** @type {(stream: any) => (...values: unknown[]) => void} */
  const printer = (stream) => (...values) => {
    const text = formatWithOptions(options.inspectOptions, ...values);
    stream.write(`${indentation ? indentation + text.replaceAll('\n', `\n${indentation}`) : text}\n`);
  };
  const [log, error] = [printer(options.stdout), printer(options.stderr ?? options.stdout)];
  /** @type {Record<string, (...values: any[]) => unknown>} */
  const methods = {
    ...{ log, info: log, debug: log, dirxml: log, error, warn: error, Console },
    dir: (value, options) => log(inspect(value, { customInspect: false, ...options })),
    trace: (...values) => error(Object.assign(new Error(formatWithOptions(undefined, ...values)), { name: 'Trace' }).stack),
    assert(holds, ...values) {
      if (!holds) error(values.length > 0 ? `Assertion failed: ${values[0]}` : 'Assertion failed', ...values.slice(1));
    },
    group(...values) {
      if (values.length > 0) log(...values);
      indentation += '  ';
    },
    groupEnd() {
      indentation = indentation.slice(2);
    },
    count: (label = 'default') => log(`${label}: ${counts.set(label, (counts.get(label) ?? 0) + 1).get(label)}`),
    countReset: (label = 'default') => void counts.delete(label),
    time: (label = 'default') => void starts.set(label, starts.get(label) ?? now()),
    timeLog(label = 'default', ...values) {
      if (starts.has(label)) log('%s: %sms', label, Number(((now() - starts.get(label)) * 1000).toFixed(3)), ...values);
    },
    timeEnd(label = 'default') {
      methods.timeLog(label);
      starts.delete(label);
    },
    // It only acts on a terminal.
    clear() {},
  };
  return complete({ ...methods, groupCollapsed: methods.group, _stdout: options.stdout, _stderr: options.stderr }, 'console');
}

export const console = Console(stdout, stderr);

// In Bun, this is how a program reads its input.
Object.defineProperty(console, Symbol.asyncIterator, { value: () => stop('the Bun runtime') });
