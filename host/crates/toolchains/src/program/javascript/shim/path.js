/** The module `path`. The working directory is the root. */
import { checkType } from 'glomers:sdk/web/errors.js';

/** @param {string} name */
function checked(name) {
  checkType(name, 'string', 'path');
  return name;
}

/** @param {string} name Its parts, without `.` and with as few `..` as possible. */
function partsOf(name) {
  /** @type {string[]} */
  const parts = [];
  for (const part of checked(name).split('/')) {
    if (part === '' || part === '.') continue;
    if (part === '..' && parts.length > 0 && parts.at(-1) !== '..') parts.pop();
    else if (part !== '..' || !name.startsWith('/')) parts.push(part);
  }
  return parts;
}

/** @param {string} name */
function normalize(name) {
  const body = partsOf(name).join('/');
  if (body === '' && name.startsWith('/')) return '/';
  return (name.startsWith('/') ? '/' : '') + (body || '.') + (name.endsWith('/') ? '/' : '');
}

/** @param {string[]} names */
const resolve = (...names) => `/${partsOf(names.reduce((base, name) => (checked(name).startsWith('/') ? name : `${base}/${name}`), '/')).join('/')}`;

/** @param {string} name */
const dirname = (name) => checked(name).replace(/\/?[^/]*\/*$/, '') || (name.startsWith('/') ? '/' : '.');

/** @param {string} name */
function basename(name, suffix = '') {
  const base = checked(name).split('/').findLast(Boolean) ?? '';
  return base.endsWith(suffix) && (base !== suffix || name === suffix) ? base.slice(0, base.length - suffix.length) : base;
}

/** @param {string} name */
const extname = (name) => (basename(name) === '..' ? '' : (/(?<=.)\.[^.]*$/.exec(basename(name))?.[0] ?? ''));

/** @type {(from: string, to: string) => string} */
function relative(from, to) {
  const [source, target] = [partsOf(resolve(from)), partsOf(resolve(to))];
  while (source.length > 0 && source[0] === target[0]) for (const parts of [source, target]) parts.shift();
  return [...source.fill('..'), ...target].join('/');
}

/** @param {string} name */
function parse(name) {
  const [base, ext] = [basename(name), extname(name)];
  const dir = /\/[^/]|^\//.test(name) ? dirname(name) : '';
  return { root: name.startsWith('/') ? '/' : '', dir, base, ext, name: base.slice(0, base.length - ext.length) };
}

export const path = {
  sep: '/',
  delimiter: ':',
  isAbsolute: (/** @type {string} */ name) => checked(name).startsWith('/'),
  join: (/** @type {string[]} */ ...names) => normalize(names.filter(checked).join('/')),
  ...{ normalize, resolve, dirname, basename, extname, relative, parse },
};

Object.assign(path, { posix: path });
