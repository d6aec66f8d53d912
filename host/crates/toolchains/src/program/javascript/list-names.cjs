// Prints `shim/names.json`, the names that Node.js provides: `node list-names.cjs > shim/names.json`, with Node.js 20.
// The shim uses them to tell a property that it lacks from one that Node.js lacks too.
const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const { builtinModules } = require('node:module');
const readline = require('node:readline');

/** @type {(object: any) => Record<string, string>} The names of an object's defined properties, by the kind of their value. */
function namesOf(object) {
  /** @type {Record<string, Set<string>>} */
  const kinds = { functions: new Set(), objects: new Set(), values: new Set() };
  for (let owner = object; owner && owner !== Object.prototype && owner !== Function.prototype; owner = Object.getPrototypeOf(owner)) {
    for (const name of Object.getOwnPropertyNames(owner).filter((name) => !(name in Object.prototype) && /^\D/.test(name))) {
      const value = object[name];
      if (value === undefined) continue;
      kinds[typeof value === 'function' ? 'functions' : value && typeof value === 'object' ? 'objects' : 'values'].add(name);
    }
  }
  const found = Object.entries(kinds).filter(([, names]) => names.size > 0);
  return Object.fromEntries(found.map(([kind, names]) => [kind, [...names].sort().join(' ')]));
}

async function list() {
  const handle = await fs.promises.open(__filename);
  // Loading `domain` or `repl` changes all emitters.
  const modules = builtinModules.filter((name) => !name.startsWith('_') && !['domain', 'repl'].includes(name));
  const objects = {
    ...Object.fromEntries(modules.map((name) => [name, require(name)])),
    globalThis,
    Buffer,
    'Buffer.prototype': Buffer.alloc(0),
    'process.stdin': process.stdin,
    'process.stdout': process.stdout,
    'readline.Interface': readline.createInterface({ input: process.stdin }),
    'fs.constants': fs.constants,
    'fs.Stats': fs.statSync(__filename),
    'fs.FileHandle': handle,
    'fs.ReadStream': fs.createReadStream(__filename),
    'fs.WriteStream': fs.createWriteStream('/dev/null'),
    'crypto.webcrypto': crypto,
    performance,
    RegExp,
    URL: new URL('file:///'),
    Module: module,
    require,
  };
  const lines = Object.entries(objects).map(([name, object]) => `  ${JSON.stringify(name)}: ${JSON.stringify(namesOf(object))}`);
  fs.writeSync(1, `{\n${lines.join(',\n')}\n}\n`);
  process.exit();
}

// A node's standard streams are pipes.
if (process.argv[2] === 'piped') list();
else process.stdout.write(execFileSync(process.execPath, ['--no-warnings', __filename, 'piped']));
