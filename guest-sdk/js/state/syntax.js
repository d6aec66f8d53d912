/*
 * Reads the fields of classes and object literals from source text. JavaScript does not list a class's fields at run time, and
 * running a constructor to find them could have effects. The text is esbuild's output, so every statement ends with a semicolon.
 */

/** @typedef {{ text: string, start: number, end: number, inner?: Token[] }} Token A bracket holds the tokens inside it. */

/**
 * `kind` is empty unless the code plainly creates a container. If the code is a constructor's argument, `fallback` is its default.
 * @typedef {{ kind: string, code?: string, fallback?: Initializer }} Initializer
 */

/** @typedef {Map<string, Initializer>} Template The fields that a class or a literal gives each new object. */

/** @type {(template: Template) => Record<string, string>} The saved form of a class's or a literal's fields. */
export const outlineOf = (template) => Object.fromEntries(Array.from(template, ([name, { kind }]) => [name, kind]));

/** @type {(initializer: Initializer) => string | undefined} The type of a literal number, BigInt, string or boolean. */
export const scalarOf = ({ code = '' }) => (/^-?[\d.]+(?:e\d+)?$/.test(code) ? 'number' : /^(?:"[^"]*"|'[^']*')$/.test(code) ? 'string' : /^(?:true|false)$/.test(code) ? 'boolean' : /^-?\d+n$/.test(code) ? 'bigint' : undefined);

/** @type {(template: Template) => Record<string, string>} The saved types of the fields that start as such literals. */
export const scalarsOf = (template) => Object.fromEntries(Array.from(template, ([name, it]) => [name, scalarOf(it)]).filter(([, type]) => type));

const TOKEN = /\s*(\/\/.*|\/\*[\s\S]*?\*\/|"(?:[^"\\\n]+|\\[\s\S])*"?|'(?:[^'\\\n]+|\\[\s\S])*'?|[\w$#\u0080-\uffff]+|=>|\.\.\.|[=!<>]=+|\S)/y;
const PATTERN = /(?:[^\\/[\n]|\\.|\[(?:[^\\\]\n]|\\.)*\])+\//y;
const TEMPLATE_TEXT = /(?:[^`\\$]+|\\[\s\S]|\$(?!\{))*(`|\$\{)?/y;
const ASSIGNMENT = /^ [-+*/|?&]{0,2}= /;
const BEFORE_VALUE = new Set([...'([,=:?|&!', 'return', 'yield', '...']);

/** The calls whose arguments leave the node. */
const OUTPUT = /^(?:console|JSON|disk|\w+Kv)\d? \. |\. (?:send|call|reply)$|\b(?:always|unreachable)\d?$/;

/** @type {(source: string) => Token[]} */
function tokensOf(source) {
  /** @type {Token[]} */
  const open = [{ text: '', start: 0, end: 0, inner: [] }];
  let position = 0;
  const take = (/** @type {RegExp} */ pattern) => {
    pattern.lastIndex = position;
    const match = pattern.exec(source);
    if (match) position = pattern.lastIndex;
    return match?.[1];
  };
  for (let text = take(TOKEN); text; text = take(TOKEN)) {
    const parent = open.at(-1);
    const start = position - text.length;
    if (text[0] === '/' && text.length > 1) continue;
    if (text === ')' || text === ']' || text === '}') {
      if (open.length > 1 && !(parent.text === '`' && take(TEMPLATE_TEXT) === '${')) open.pop().end = position;
      continue;
    }
    const previous = parent.inner.at(-1);
    if (text === '/' && (!previous || previous.text === '=>' || (!previous.inner && BEFORE_VALUE.has(previous.text)))) take(PATTERN);
    const opens = text === '`' ? take(TEMPLATE_TEXT) === '${' : text === '(' || text === '[' || text === '{';
    parent.inner.push({ text, start, end: position, inner: opens ? [] : undefined });
    if (opens) open.push(parent.inner.at(-1));
  }
  return open[0].inner;
}

/** @type {(tokens: Token[], separator: string) => Token[][]} */
function splitTokens(tokens, separator) {
  const parts = [[]];
  for (const token of tokens) {
    if (token.text === separator) parts.push([]);
    else parts.at(-1).push(token);
  }
  return parts.filter((part) => part.length > 0);
}

/** @type {(tokens: Token[], index: number, count: number) => string} The text of the tokens before one. */
const lead = (tokens, index, count) => tokens.slice(Math.max(0, index - count), index).map((it) => it.text).join(' ');

/** @type {(token: Token) => string} */
const propertyName = ({ text }) => text.replace(/^["']|["']$/g, '');

/** @type {(tokens: Token[], source: string) => Initializer} */
function initializerOf(tokens, source) {
  const outline = tokens.map(({ text }) => text).join(' ');
  const kind = { '[': 'Array', '{': 'Object', 'new Set (': 'Set', 'new Map (': 'Map' }[outline];
  return { kind: typeof kind === 'string' ? kind : '', code: tokens.length > 0 ? source.slice(tokens[0].start, tokens.at(-1).end) : 'void 0' };
}

/**
 * The object literals with fixed names, except those that are sent or logged, and top-level tables that are never copied.
 * @param {string} source
 * @returns {Template[]}
 */
export function literalsOf(source) {
  const literals = [];
  const brackets = [{ text: '', inner: tokensOf(source) }];
  for (const { text: outer, inner: tokens } of brackets) {
    tokens.forEach(({ text, inner }, index) => {
      const [before, after] = [tokens[index - 1], tokens[index + 1]?.text];
      const isPattern = after === '=' || after === '=>' || (text === '(' && after === '{');
      if (!inner || isPattern || (text === '(' && OUTPUT.test(lead(tokens, index, 3)))) return;
      const isLiteral = text === '{' && (before ? !before.inner && BEFORE_VALUE.has(before.text) : BEFORE_VALUE.has(outer));
      const literal = isLiteral ? literalOf(inner, source) : undefined;
      if (/_ok["']$/.test(literal?.get('type')?.code)) return;
      const variable = outer === '' && /(\S+) =(?: Object \. freeze)?$/.exec(lead(tokens, index, 5))?.[1];
      const isTable = variable && !['...', 'Clone(', 'assign({}, ', 'state('].some((use) => source.includes(use + variable));
      if (literal?.size > 0 && !isTable) literals.push(literal);
      brackets.push({ text: isTable ? '{' : text, inner });
    });
  }
  return literals;
}

/** @type {(tokens: Token[], source: string) => Template | undefined} */
function literalOf(tokens, source) {
  const members = splitTokens(tokens, ',');
  if (members.some(([name, colon]) => name.inner || (colon && colon.text !== ':'))) return undefined;
  return new Map(members.map(([name, colon, ...value]) => [propertyName(name), initializerOf(colon ? value : [name], source)]));
}

/**
 * Reads one class, without its base classes, or a constructor function.
 * @param {string} source
 * @returns {{ fields: Template, methods: string[] }} both include the private ones
 */
export function membersOfClass(source) {
  const outer = tokensOf(source);
  const body = outer.at(-1)?.inner ?? [];
  const isClass = source.startsWith('class');
  /** @type {Map<string, Token[]>} */
  const methods = new Map(isClass ? [] : [['constructor', body]]);
  /** @type {Template} */
  const fields = new Map();
  let [member, parameters] = [[], isClass ? [] : (outer.at(-2)?.inner ?? [])];
  for (const token of isClass ? body : []) {
    const endsMethod = token.text === '{' && !member.some(({ text }) => text === '=');
    if (!endsMethod && token.text !== ';') {
      member.push(token);
      continue;
    }
    if (member.length > 0 && member[0].text !== 'static' && !member[0].inner) {
      if (endsMethod && member[0].text === 'constructor') parameters = member[1]?.inner ?? [];
      if (endsMethod) methods.set(member.at(-2)?.text ?? '', token.inner);
      else fields.set(propertyName(member[0]), initializerOf(member.slice(2), source));
    }
    member = [];
  }
  const names = [...methods.keys()];
  addAssignments(fields, methods.get('constructor') ?? [], true, methods, source);
  for (const [name, equals, ...value] of splitTokens(parameters, ',')) {
    const isReassigned = (/** @type {Token[]} */ tokens) =>
      tokens.some((it, index) => (it.inner ? isReassigned(it.inner) : it.text === name.text && tokens[index - 1]?.text !== '.' && ASSIGNMENT.test(source.slice(it.end, it.end + 6))));
    if (isReassigned(methods.get('constructor') ?? [])) continue;
    for (const it of fields.values()) if (equals?.text === '=' && it.code === name.text) it.fallback = initializerOf(value, source);
  }
  return { fields, methods: names };
}

/**
 * Adds the fields that a constructor sets, also through the methods that it calls. A field has no code if it is set under a
 * condition, or if the constructor goes on to use it.
 * @param {Template} fields
 * @param {Token[]} tokens
 * @param {boolean} isUnconditional
 * @param {Map<string, Token[]>} methods those that have not been read yet
 * @param {string} source
 * @returns {void}
 */
function addAssignments(fields, tokens, isUnconditional, methods, source) {
  tokens.forEach((token, index) => {
    if (token.inner && tokens[index - 1]?.text !== '=>') addAssignments(fields, token.inner, false, methods, source);
    if (token.text !== 'this' || tokens[index + 1]?.text !== '.') return;
    const [name, next] = [tokens[index + 2]?.text, tokens[index + 3]?.text];
    const isStatement = isUnconditional && (index === 0 || tokens[index - 1].text === ';' || tokens[index - 1].text === '{');
    const method = next === '(' && methods.get(name);
    if (method) {
      methods.delete(name);
      addAssignments(fields, method, isStatement, methods, source);
    } else if (next === '=' && isStatement) {
      fields.set(name, initializerOf(splitTokens(tokens.slice(index + 4), ';')[0] ?? [], source));
    } else if (next === '=' || fields.has(name)) {
      fields.set(name, { kind: fields.get(name)?.kind ?? '' });
    }
  });
}
