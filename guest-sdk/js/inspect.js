/** Formats values as `util.inspect` and `console.log` do. */
import { Promise as QueuedPromise } from './promise.js';

/** @typedef {{ depth: number, breakLength: number, compact: number | boolean, maxArrayLength: number, sorted?: unknown, customInspect?: boolean }} Options */
/** @typedef {Options & { above: object[], circular: object[], indentation: number, lastDepth: number }} Context */
/** @typedef {{ open: string, close: string, base?: string, items?: () => string[], isList?: boolean }} Shape */

const CUSTOM = Symbol.for('nodejs.util.inspect.custom');

/** @param {string} text */
function quote(text) {
  const mark = ["'", '"', '`'].find((mark) => !text.includes(mark)) ?? "'";
  const escaped = JSON.stringify(text).slice(1, -1).replace(/\\(u00..|.)/g, (whole, code) => {
    return code === '"' ? code : code.length > 1 ? `\\x${code.slice(3).toUpperCase()}` : whole;
  });
  return mark + escaped.replaceAll(mark, `\\${mark}`) + mark;
}

/** @param {unknown} value */
function primitive(value) {
  if (typeof value === 'string') return quote(value);
  return typeof value === 'bigint' ? `${value}n` : Object.is(value, -0) ? '-0' : String(value);
}

/** @type {(count: number, noun: string) => string} */
const counted = (count, noun) => `${count} ${noun}${count === 1 ? '' : 's'}`;

/** @type {(context: Context, value: unknown) => string} */
function nested(context, value) {
  context.indentation += 2;
  const text = show(context, value);
  context.indentation -= 2;
  return text;
}

/** @type {(context: Context, list: any) => string[]} */
function elements(context, list) {
  const items = [];
  let at = 0;
  while (at < list.length && items.length < context.maxArrayLength) {
    const start = at;
    while (at < list.length && !(at in list)) at++;
    items.push(at > start ? `<${counted(at - start, 'empty item')}>` : nested(context, list[at++]));
  }
  return at < list.length ? [...items, `... ${counted(list.length - at, 'more item')}`] : items;
}

/** @type {(context: Context, value: any, name: string) => Shape} How an object looks without its properties. */
function shapeOf(context, value, name) {
  /** @type {(base: string) => Shape} */
  const based = (base) => ({ open: '{', close: '}', base });
  if (Array.isArray(value) || (ArrayBuffer.isView(value) && 'length' in value)) {
    return { open: name === 'Array' ? '[' : `${name}(${value.length}) [`, close: ']', items: () => elements(context, value), isList: true };
  }
  if (value instanceof Set || value instanceof Map) {
    const entry = (/** @type {any} */ item) => (value instanceof Set ? [item] : item).map((/** @type {unknown} */ part) => nested(context, part));
    return { open: `${name}(${value.size}) {`, close: '}', items: () => [...value].map((item) => entry(item).join(' => ')) };
  }
  if (value instanceof QueuedPromise) {
    const { _state, _value } = /** @type {any} */ (value);
    const state = () => [_state === 0 ? '<pending>' : `${_state === 2 ? '<rejected> ' : ''}${nested(context, _value)}`];
    // The bundler renames the SDK's class.
    return { open: `${name === QueuedPromise.name ? 'Promise' : name} {`, close: '}', items: state };
  }
  if (value instanceof WeakMap || value instanceof WeakSet) return { open: `${name} {`, close: '}', items: () => ['<items unknown>'] };
  if (typeof value === 'function') {
    if (!Function.prototype.toString.call(value).startsWith('class')) return based(value.name ? `[${name}: ${value.name}]` : `[${name} (anonymous)]`);
    const parent = Object.getPrototypeOf(value).name;
    return based(`[class ${value.name || '(anonymous)'}${parent ? ` extends ${parent}` : ''}]`);
  }
  if (value instanceof Error) {
    const text = String(value.stack || value);
    return based((text.includes('\n    at ') ? text : `[${text}]`).replaceAll('\n', `\n${' '.repeat(context.indentation)}`));
  }
  if (value instanceof Date) return based(value.toJSON() ?? 'Invalid Date');
  if (value instanceof RegExp) return based(String(value));
  if ([Number, String, Boolean].some((Kind) => value instanceof Kind)) return based(`[${name}: ${primitive(value.valueOf())}]`);
  return { open: name === 'Object' ? '{' : `${name} {`, close: '}' };
}

/** @type {(value: any, isList?: boolean) => (string | symbol)[]} */
function keysOf(value, isList) {
  if (value instanceof QueuedPromise || value instanceof String || ArrayBuffer.isView(value)) return [];
  const isShown = (/** @type {string | symbol} */ key) =>
    value instanceof Error
      ? key === 'cause' || key === 'errors' || (!['name', 'message', 'stack'].includes(String(key)) && isEnumerable(value, key))
      : isEnumerable(value, key) && !(isList && /^\d+$/.test(String(key)));
  return Reflect.ownKeys(value).filter(isShown);
}

/** @type {(value: object, key: string | symbol) => boolean} */
const isEnumerable = (value, key) => Object.prototype.propertyIsEnumerable.call(value, key);

/** @type {(context: Context, object: object, key: string | symbol) => string} */
function property(context, object, key) {
  const { value, get, set, enumerable } = Object.getOwnPropertyDescriptor(object, key);
  const label = typeof key === 'symbol' || !enumerable ? `[${String(key)}]` : /^[a-z_]\w*$/i.test(key) ? key : quote(key);
  return `${label}: ${get || set ? `[${[get && 'Getter', set && 'Setter'].filter(Boolean).join('/')}]` : nested(context, value)}`;
}

/** @type {(context: Context, items: string[], list: any) => string[]} Arranges the short items of a long list in columns. */
function inColumns(context, items, list) {
  const cells = list.length > context.maxArrayLength ? items.slice(0, -1) : items;
  const total = cells.reduce((sum, cell) => sum + cell.length + 2, 0);
  const widest = Math.max(...cells.map((cell) => cell.length)) + 2;
  if (widest * 3 + context.indentation >= context.breakLength || (total / widest <= 5 && widest > 8)) return items;
  // A character is about 2.5 times as high as it is wide, and the block should be square.
  const width = Math.max(widest - 3 - Math.sqrt(widest - total / items.length), 1);
  const fitting = Math.floor((context.breakLength - context.indentation) / widest);
  const columns = Math.min(Math.round(Math.sqrt(2.5 * width * cells.length) / width), fitting, Number(context.compact) * 4, 15);
  if (columns <= 1) return items;
  const widths = Array(columns).fill(0);
  for (const [at, cell] of cells.entries()) widths[at % columns] = Math.max(widths[at % columns], cell.length);
  const isNumeric = items.every((_, at) => ['number', 'bigint'].includes(typeof list[at]));
  const rows = [];
  for (let at = 0; at < cells.length; at += columns) {
    const row = cells.slice(at, at + columns);
    const padded = row.map((cell, at) => (isNumeric ? `${cell}, `.padStart(widths[at] + 2) : `${cell}, `.padEnd(widths[at] + 2)));
    rows.push(padded.join('').trimEnd().slice(0, -1));
  }
  return [...rows, ...items.slice(cells.length)];
}

/** @type {(context: Context, value: any) => string} */
function show(context, value) {
  if (value === null || (typeof value !== 'object' && typeof value !== 'function')) return primitive(value);
  const depth = context.above.length;
  if (context.customInspect !== false && typeof value[CUSTOM] === 'function' && value.constructor?.prototype !== value) {
    const custom = value[CUSTOM](context.depth - depth, { ...context, stylize: String }, inspect);
    if (custom !== value) return typeof custom === 'string' ? custom : show(context, custom);
  }
  if (context.above.includes(value)) {
    if (!context.circular.includes(value)) context.circular.push(value);
    return `[Circular *${context.circular.indexOf(value) + 1}]`;
  }
  const prototype = Object.getPrototypeOf(value);
  const name = prototype === null ? '[Object: null prototype]' : (typeof value === 'function' ? value : prototype).constructor?.name || 'Object';
  if (name === 'Buffer' && value instanceof Uint8Array) {
    const digits = Array.from(value.subarray(0, 50), (byte) => byte.toString(16).padStart(2, '0')).join(' ');
    return `<Buffer ${digits}${value.length > 50 ? ` ... ${counted(value.length - 50, 'more byte')}` : ''}>`;
  }
  const { open, close, base = '', items = () => [], isList } = shapeOf(context, value, name);
  const keys = keysOf(value, isList);
  if (keys.length === 0 && (base || open.endsWith('(0) {') || (isList ? value.length === 0 : !isCollection(value)))) return base || open + close;
  if (depth > context.depth) return prototype === null ? name : `[${name}]`;
  context.above.push(value);
  context.lastDepth = depth;
  const [first, properties] = [items(), keys.map((key) => property(context, value, key))];
  context.above.pop();
  const parts = [...first, ...(context.sorted ? properties.sort() : properties)];
  const mark = context.circular.includes(value) ? `<ref *${context.circular.indexOf(value) + 1}> ` : '';
  const start = `${mark}${base ? `${base} ` : ''}${open}`;
  const rows = isList && parts.length > 6 && typeof context.compact === 'number' ? inColumns(context, parts, value) : parts;
  const length = parts.reduce((sum, part) => sum + part.length + 2, context.indentation + open.length + base.length + 10);
  const isShallow = context.compact === true || context.lastDepth - depth < Number(context.compact);
  const line = `${start} ${parts.join(', ')} ${close}`;
  if (rows === parts && isShallow && length <= context.breakLength && !line.includes('\n')) return line;
  const newline = `\n${' '.repeat(context.indentation)}`;
  return `${start}${newline}  ${rows.join(`,${newline}  `)}${newline}${close}`;
}

/** @param {unknown} value */
const isCollection = (value) => [Set, Map, WeakSet, WeakMap, QueuedPromise].some((Kind) => value instanceof Kind);

/** @type {(value: unknown, options?: any, depth?: number | null) => string} */
export function inspect(value, options, depth) {
  const given = { ...inspect.defaultOptions, ...(typeof options === 'object' ? options : depth === undefined ? {} : { depth }) };
  const limits = { depth: given.depth ?? Infinity, maxArrayLength: given.maxArrayLength ?? Infinity };
  return show({ ...given, ...limits, above: [], circular: [], indentation: 0, lastDepth: 0 }, value);
}

inspect.custom = CUSTOM;
inspect.defaultOptions = { depth: 2, breakLength: 80, compact: 3, maxArrayLength: 100 };

/** @type {(convert: (value: any) => number) => (value: unknown) => string} */
const numeric = (convert) => (value) => primitive(typeof value === 'bigint' ? value : typeof value === 'symbol' ? Number.NaN : convert(value));

/** @param {any} value Whether the program has defined how the value becomes a string. */
const hasOwnText = (value) => typeof value.toString === 'function' && !/\[native code\]/.test(String(value.toString));

/** @type {Record<string, (value: any, options: any) => unknown>} */
const SPECIFIERS = {
  s(value, options) {
    if (typeof value === 'object' && value !== null) return hasOwnText(value) ? value : inspect(value, { ...options, depth: 0 });
    return typeof value === 'number' || typeof value === 'bigint' ? primitive(value) : value;
  },
  d: numeric(Number),
  i: numeric(Number.parseInt),
  f: numeric(Number.parseFloat),
  j(value) {
    try {
      return JSON.stringify(value);
    } catch (error) {
      if (/circular/i.test(error.message)) return '[Circular]';
      throw error;
    }
  },
  o: (value, options) => inspect(value, { ...options, depth: 4 }),
  O: inspect,
  c: () => '',
};

/** @type {(options: any, ...values: unknown[]) => string} */
export function formatWithOptions(options, ...values) {
  const plain = (/** @type {unknown} */ value) => (typeof value === 'string' ? value : inspect(value, options));
  if (values.length < 2 || typeof values[0] !== 'string') return values.map(plain).join(' ');
  const first = String(values.shift()).replace(/%([sdifjoOc%])/g, (whole, letter) => {
    if (letter === '%') return '%';
    return values.length > 0 ? String(SPECIFIERS[letter](values.shift(), options)) : whole;
  });
  return [first, ...values.map(plain)].join(' ');
}

/** @param {unknown[]} values */
export const format = (...values) => formatWithOptions(undefined, ...values);
