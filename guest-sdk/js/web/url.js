/** `URL`, as in https://url.spec.whatwg.org, without the rules for Windows drive letters. */
import { coded } from './errors.js';
import { parseHost } from './hosts.js';
import { attach, percentEncode, textOf, URLSearchParams } from './query.js';

/**
 * An absent part is undefined. A path that is a string is opaque, as in `mailto:a@b`.
 * @typedef {{ scheme: string, username: string, password: string, host?: string, port: string, path: string | string[], query?: string,
 *   fragment?: string }} Parts
 */

/** The special schemes, and their default ports. */
const PORTS = new Map(Object.entries({ ftp: '21', file: '', http: '80', https: '443', ws: '80', wss: '443' }));

const UNSAFE_IN_FRAGMENT = /[^!-~]|["<>`]/gu;
const UNSAFE_IN_PATH = /[^!-~]|["#<>?`{}]/gu;
const UNSAFE_IN_USER = /[^!-~]|["#<>?`{}/:;=@[\\\]^|]/gu;

/** @type {(query: string, scheme: string) => string} */
const encodeQuery = (query, scheme) => percentEncode(query, PORTS.has(scheme) ? /[^!-~]|["#<>']/gu : /[^!-~]|["#<>]/gu);

/** @type {(text: string, scheme: string) => string} */
const withSlashes = (text, scheme) => (PORTS.has(scheme) ? text.replaceAll('\\', '/') : text);

/** @type {(directory: string[], relative: string) => string[]} */
function resolve(directory, relative) {
  const [path, segments] = [[...directory], relative.split('/')];
  for (const [at, segment] of segments.entries()) {
    const dots = segment.replace(/%2e/gi, '.');
    if (dots === '..') path.pop();
    if (dots !== '.' && dots !== '..') path.push(percentEncode(segment, UNSAFE_IN_PATH));
    else if (at === segments.length - 1) path.push('');
  }
  return path;
}

/** @type {(text: string, scheme: string) => { host: string, port: string } | undefined} */
function parseAddress(text, scheme) {
  if (scheme === 'file') {
    const host = text && parseHost(text, true);
    return host === undefined ? undefined : { host: host === 'localhost' ? '' : host, port: '' };
  }
  const [, name, digits] = /^(\[.*\]|[^:]*)(?::(\d*))?$/s.exec(text) ?? [];
  const host = name === undefined || (name === '' && digits !== undefined) ? undefined : parseHost(name, PORTS.has(scheme));
  if (host === undefined || Number(digits) > 65535) return undefined;
  const port = digits ? String(Number(digits)) : '';
  return { host, port: port === PORTS.get(scheme) ? '' : port };
}

/** @type {(text: string, scheme: string) => Parts | undefined} Parses what follows `//`. */
function parseAuthority(text, scheme) {
  const [, user, address, path] = /^(?:([^/]*)@)?([^/]*)(.*)$/s.exec(text);
  const place = parseAddress(address, scheme);
  if (!place || (user !== undefined && (address === '' || scheme === 'file'))) return undefined;
  const [username, password] = /^([^:]*):?(.*)$/s.exec(user ?? '').slice(1).map((part) => percentEncode(part, UNSAFE_IN_USER));
  return { scheme, username, password, ...place, path: path === '' && !PORTS.has(scheme) ? [] : resolve([], path.slice(1)) };
}

/** @type {(text: string, scheme: string, base?: Parts) => Parts | undefined} Parses what is between the scheme and the query. */
function parseLocation(text, scheme, base) {
  const isNetwork = PORTS.has(scheme) && scheme !== 'file';
  if (text.startsWith('//') || (isNetwork && !base)) return parseAuthority(isNetwork ? text.replace(/^\/+/, '') : text.slice(2), scheme);
  const start = base ?? { scheme, username: '', password: '', host: scheme === 'file' ? '' : undefined, port: '', path: [] };
  if (text.startsWith('/')) return { ...start, path: resolve([], text.slice(1)) };
  if (!base && scheme !== 'file') return { ...start, path: percentEncode(text, /[^ -~]/gu) };
  return { ...start, path: base && text === '' ? base.path : resolve([...start.path].slice(0, -1), text) };
}

/** @type {(input: string, base?: Parts) => Parts | undefined} */
function parse(input, base) {
  const text = input.replace(/^[^!-\uffff]+|[^!-\uffff]+$|[\t\n\r]/g, '');
  const [, given, rest, query, fragment] = /^(?:([a-z][a-z\d+.-]*):)?([^?#]*)(?:\?([^#]*))?(?:#(.*))?$/is.exec(text);
  const scheme = given?.toLowerCase() ?? base?.scheme;
  const isRelative = given === undefined || (scheme === base?.scheme && PORTS.has(scheme));
  if (scheme === undefined || (isRelative && typeof base.path === 'string' && !text.startsWith('#'))) return undefined;
  const location = parseLocation(withSlashes(rest, scheme), scheme, isRelative ? base : undefined);
  const inherited = isRelative && rest === '' ? base.query : undefined;
  const ending = { query: query === undefined ? inherited : encodeQuery(query, scheme), fragment: fragment && percentEncode(fragment, UNSAFE_IN_FRAGMENT) };
  return location && { ...location, ...ending };
}

/** @type {(input: unknown, base?: unknown) => Parts | undefined} */
function parseWithBase(input, base) {
  const parsedBase = base === undefined ? undefined : parse(textOf(base));
  return base !== undefined && !parsedBase ? undefined : parse(textOf(input), parsedBase);
}

/** @type {(value: unknown) => string} */
const settable = (value) => textOf(value).replace(/[\t\n\r]/g, '');

export class URL {
  /** @type {Parts} */
  #parts;
  #searchParams = new URLSearchParams();

  /**
   * @param {string | URL} input
   * @param {string | URL} [base]
   */
  constructor(input, base) {
    this.#replace(parseWithBase(input, base));
  }

  /** @type {(input: string | URL, base?: string | URL) => boolean} */
  static canParse(input, base) {
    return parseWithBase(input, base) !== undefined;
  }

  /** @type {(input: string | URL, base?: string | URL) => URL | null} */
  static parse(input, base) {
    return URL.canParse(input, base) ? new URL(input, base) : null;
  }

  /** @param {Parts | undefined} parts */
  #replace(parts) {
    if (!parts) throw coded(TypeError, 'ERR_INVALID_URL', 'Invalid URL');
    this.#parts = parts;
    attach(this.#searchParams, parts.query ?? '', (query) => {
      this.#parts.query = query || undefined;
    });
  }

  get #canHaveUser() {
    return Boolean(this.#parts.host) && this.#parts.scheme !== 'file';
  }

  get href() {
    const { username, password, host, query, fragment } = this.#parts;
    const user = username || password ? `${username}${password && `:${password}`}@` : '';
    const authority = host !== undefined ? `//${user}${this.host}` : this.pathname.startsWith('//') ? '/.' : '';
    return `${this.protocol}${authority}${this.pathname}${query === undefined ? '' : `?${query}`}${fragment === undefined ? '' : `#${fragment}`}`;
  }

  set href(value) {
    this.#replace(parseWithBase(value));
  }

  /** @returns {string} */
  get origin() {
    const inner = this.#parts.scheme === 'blob' && /^https?:/.test(this.pathname) ? URL.parse(this.pathname) : null;
    return PORTS.get(this.#parts.scheme) ? `${this.protocol}//${this.host}` : (inner?.origin ?? 'null');
  }

  get protocol() {
    return `${this.#parts.scheme}:`;
  }

  set protocol(value) {
    const scheme = /^([a-z][a-z\d+.-]*)(:|$)/.exec(settable(value).toLowerCase())?.[1];
    if (!scheme || PORTS.has(scheme) !== PORTS.has(this.#parts.scheme) || (this.#parts.scheme === 'file' && !this.hostname)) return;
    this.#parts = parse(`${scheme}:${this.href.slice(this.protocol.length)}`) ?? this.#parts;
  }

  get username() {
    return this.#parts.username;
  }

  set username(value) {
    if (this.#canHaveUser) this.#parts.username = percentEncode(textOf(value), UNSAFE_IN_USER);
  }

  get password() {
    return this.#parts.password;
  }

  set password(value) {
    if (this.#canHaveUser) this.#parts.password = percentEncode(textOf(value), UNSAFE_IN_USER);
  }

  get host() {
    return this.port ? `${this.hostname}:${this.port}` : this.hostname;
  }

  set host(value) {
    const { scheme, path, port } = this.#parts;
    const text = withSlashes(settable(value), scheme).split(/[/?#]/)[0];
    const place = typeof path === 'string' ? undefined : parseAddress(text, scheme);
    if (place && (place.host || !(port || this.username || this.password))) Object.assign(this.#parts, place, /:\d+$/.test(text) ? {} : { port });
  }

  get hostname() {
    return this.#parts.host ?? '';
  }

  set hostname(value) {
    if (!/^[^/?#[]*:|\]:/.test(textOf(value))) this.host = value;
  }

  get port() {
    return this.#parts.port;
  }

  set port(value) {
    const digits = /^\d+|^$/.exec(settable(value))?.[0];
    if (this.#canHaveUser && digits !== undefined) Object.assign(this.#parts, parseAddress(`${this.hostname}:${digits}`, this.#parts.scheme));
  }

  get pathname() {
    const { path } = this.#parts;
    return typeof path === 'string' ? path : path.map((segment) => `/${segment}`).join('');
  }

  set pathname(value) {
    const { scheme, path, host } = this.#parts;
    const text = withSlashes(settable(value), scheme);
    if (typeof path !== 'string') this.#parts.path = text === '' && !PORTS.has(scheme) && host !== undefined ? [] : resolve([], text.replace(/^\//, ''));
  }

  get search() {
    return this.#parts.query ? `?${this.#parts.query}` : '';
  }

  set search(value) {
    this.#replace({ ...this.#parts, query: value === '' ? undefined : encodeQuery(settable(value).replace(/^\?/, ''), this.#parts.scheme) });
  }

  get searchParams() {
    return this.#searchParams;
  }

  get hash() {
    return this.#parts.fragment ? `#${this.#parts.fragment}` : '';
  }

  set hash(value) {
    this.#parts.fragment = value === '' ? undefined : percentEncode(settable(value).replace(/^#/, ''), UNSAFE_IN_FRAGMENT);
  }

  toString() {
    return this.href;
  }

  toJSON() {
    return this.href;
  }
}
