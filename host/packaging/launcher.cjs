#!/usr/bin/env node
// The command of the npm packages `glomers` and `glomers-host`. It runs the executable in the package for this platform.

const { spawn } = require('node:child_process');
const { readFileSync } = require('node:fs');
const { constants } = require('node:os');
const path = require('node:path');

/** @param {string} file @returns {{name: string, bin: Record<string, string>}} */
function readManifest(file) {
  return JSON.parse(readFileSync(file, 'utf8'));
}

const launcher = readManifest(path.join(__dirname, 'package.json'));
const [command] = Object.keys(launcher.bin);

/** @param {string} message @returns {never} */
function fail(message) {
  console.error(`${command}: ${message}`);
  // The host's status for an error. 1 would mean that a test failed.
  process.exit(254);
}

/** @returns {string} */
function findExecutable() {
  const name = `${launcher.name}-${process.platform}-${process.arch}`;
  try {
    const manifest = require.resolve(`${name}/package.json`);
    return path.join(path.dirname(manifest), readManifest(manifest).bin[command]);
  } catch {
    return fail(
      `the package ${name} is not installed; reinstall ${launcher.name} with its optional dependencies. ` +
        'There are packages for Linux with glibc and macOS (x64, arm64), and for Windows (x64)',
    );
  }
}

const executable = findExecutable();
const child = spawn(executable, process.argv.slice(2), { stdio: 'inherit' });
child.on('error', (error) => fail(`cannot run ${executable}: ${error.message}`));
child.on('exit', (status, signal) => process.exit(signal ? 128 + constants.signals[signal] : status));

// The terminal sends Ctrl-C to the child too, and a second one would stop it before it stores its findings.
process.on('SIGINT', () => {});
process.on('SIGTERM', () => child.kill('SIGTERM'));
process.on('SIGHUP', () => child.kill('SIGHUP'));
