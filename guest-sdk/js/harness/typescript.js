/* Compiles a TypeScript plugin for a unit test, with the esbuild that `host build` uses. */
import { spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

/** @type {Map<string, string>} */
const compiled = new Map();

/** @returns {string} the directory of `host toolchains --install` */
function toolchains() {
  const { GLOMERS_TOOLCHAINS, XDG_DATA_HOME, APPDATA } = process.env;
  const data = { darwin: join(homedir(), 'Library/Application Support'), win32: APPDATA }[process.platform];
  return GLOMERS_TOOLCHAINS ?? join(data ?? XDG_DATA_HOME ?? join(homedir(), '.local/share'), 'glomers/toolchains');
}

/**
 * @param {string} url that of the plugin
 * @returns {string} the URL of a JavaScript module
 */
export function compile(url) {
  if (compiled.has(url)) return compiled.get(url);
  const source = fileURLToPath(url);
  const output = join(dirname(source), 'build', `unit-${process.pid}-${compiled.size}.mjs`);
  const flags = ['--bundle', '--format=esm', '--packages=external', '--external:glomers', '--sourcemap=inline', '--log-level=error'];
  const PATH = [process.env.PATH, join(toolchains(), 'node/node_modules/.bin')].join(delimiter);
  const options = { env: { ...process.env, PATH } };
  const { error, status, stderr } = spawnSync('esbuild', [source, ...flags, `--target=node${process.versions.node}`, `--outfile=${output}`], options);
  if (error) throw new Error('a test of a TypeScript plugin needs esbuild; run `host toolchains --install js`');
  if (status !== 0) throw new Error(String(stderr));
  process.once('exit', () => rmSync(output, { force: true }));
  return compiled.set(url, pathToFileURL(output).href).get(url);
}
