/*
 * Swapping the plugin while its node runs: the state goes from one version, or one algorithm, to the next, as JSON.
 */
import { isWaiting as isCalling } from './calls.js';
import { attach, attachedTo, firstLoss, notesOn, rawValues } from './fidelity.js';
import { fieldsOf, renameCheck } from './fields.js';
import { LARGE_STATE, parseState, stringify } from './json.js';
import { hasStartHook, identify, isHandling, migration, runInit, runStartHooks } from './node.js';
import { START, runAs } from './owner.js';
import { isWaiting as isSleeping } from './timers.js';
import { decode, encode } from './utf8.js';

/** The fields that this version starts with. */
let fields = [];

/**
 * A large state as it was loaded, until the first `save`. If the host's check gets the same JSON, the notes still hold.
 * @type {string | undefined}
 */
let loadedText;

/** What a successor has to know. `null` means not yet. */
export function save() {
  if (migration === undefined) throw new Error('the plugin does not call node.migrate');
  if (isHandling() || isCalling() || isSleeping()) return null;
  const state = migration.save();
  let text;
  try {
    text = stringifyQuickly(state);
  } catch (error) {
    // The engine names no path. A cycle is left to its message, because the walk could take very long.
    if (/bigint/i.test(error?.message)) notesOn([state], []);
    throw error;
  }
  const loaded = loadedText;
  loadedText = undefined;
  if (loaded?.trimEnd() === text) return { version: migration.version, bytes: encode(loaded) };
  rawValues.count = 0;
  const notes = notesOn([state], []);
  if (notes.some(([, kind, becomes]) => becomes === 'array' && kind !== 'Map' && kind !== 'Set')) text = stringify(state, listed);
  return { version: migration.version, bytes: encode(text + attach(notes, fields, text.length >= LARGE_STATE && rawValues.count === 0)) };
}

/** Starts the node without a predecessor. May return a promise. */
export function startFresh(context) {
  identify(context);
  // The fields are listed at the point where `load` would run.
  const started = hasStartHook() ? undefined : runInit();
  fields = fieldsOf(initialState());
  if (!hasStartHook()) return started;
  const initialized = runInit();
  return typeof initialized?.then === 'function' ? initialized.then(runStartHooks) : runStartHooks();
}

/** Starts the node with the state of its predecessor. May return a promise. */
export function resume(context, saved) {
  if (migration === undefined) throw new Error('it does not call node.migrate');
  identify(context);
  const started = hasStartHook() ? undefined : runInit();
  const initial = initialState();
  fields = fieldsOf(initial);
  const text = decode(saved.bytes);
  // A conversion may move and retype anything, so the predecessor's notes apply only to the same version.
  const [inherited, inheritedFields, hasOnlyDoubles] = saved.version === migration.version ? attachedTo(text) : [[], [], false];
  if (text.length >= LARGE_STATE) loadedText = text;
  const notes = [...inherited, ...initialNotes(initial)];
  const firstRename = renameCheck(inheritedFields, initial, (value) => stringify(value, listed));
  runAs(START, () => migration.load(current(parseState(text, hasOnlyDoubles), saved.version)));
  if (notes.length > 0 || firstRename !== undefined) {
    const loaded = migration.save();
    const loss = firstLoss(loaded, notes) ?? firstRename?.(loaded);
    if (loss !== undefined) throw new Error(loss);
  }
  return hasStartHook() ? runStartHooks() : started;
}

/** The state before `load`, if it can be saved then. */
function initialState() {
  try {
    return migration?.save();
  } catch {
    // `save` may rely on what `load` or a handler creates.
    return undefined;
  }
}

/** The classes that this version starts with. They also cover a predecessor that attaches no notes. */
function initialNotes(state) {
  try {
    stringify(state, listed); // Throws on a cycle.
    return notesOn([state], []).filter(([, , becomes]) => becomes !== 'null');
  } catch {
    // The host's next `save` reports the problem.
    return [];
  }
}

/** A state in the form of today. */
function current(state, version) {
  if (version === migration.version) return state;
  const converted = migration.convert?.(state, version);
  if (converted !== undefined) return converted;
  const known = version > migration.version
    ? `; this plugin knows versions up to ${migration.version}`
    : ', which this plugin does not know';
  throw new Error(`its state has version ${version}${known}`);
}

/** JSON would write maps and sets as if they were empty. */
function listed(_, value) {
  return value instanceof Map || value instanceof Set ? [...value] : value;
}

/**
 * Like `stringify(state, listed)` at less than half the cost, but it misses a map or a set that a `toJSON` method returns.
 * @param {unknown} state
 * @returns {string}
 */
function stringifyQuickly(state) {
  const prototypes = [Map.prototype, Set.prototype].filter((prototype) => !('toJSON' in prototype));
  for (const prototype of prototypes) prototype.toJSON = function toJSON() { return [...this]; };
  try {
    return stringify(state);
  } finally {
    for (const prototype of prototypes) delete prototype.toJSON;
  }
}
