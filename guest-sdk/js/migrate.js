/*
 * Swapping the plugin while its node runs: the state goes from one version, or one algorithm, to the next, as JSON.
 */
import { isWaiting as isCalling } from './calls.js';
import { attach, attachedTo, firstLoss, notesOn } from './fidelity.js';
import { fieldsOf, renameCheck } from './fields.js';
import { parse, stringify } from './json.js';
import { isHandling, migration, start } from './node.js';
import { residently } from './resident.js';
import { isWaiting as isSleeping } from './timers.js';
import { decode, encode } from './utf8.js';

/** The fields that this version starts with. */
let fields = [];

/** What a successor has to know. `null` means not yet. */
export function save() {
  if (migration === undefined) throw new Error('the plugin does not call node.migrate');
  if (isHandling() || isCalling() || isSleeping()) return null;
  const state = migration.save();
  let text;
  try {
    text = stringify(state, listed);
  } catch (error) {
    // The engine names no path. A cycle is left to its message, because the walk could take very long.
    if (/bigint/i.test(error?.message)) notesOn([state], []);
    throw error;
  }
  return { version: migration.version, bytes: encode(text + attach(notesOn([state], []), fields)) };
}

/** Starts the node without a predecessor. Returns what the handler of `init` returns. */
export function startFresh(context) {
  const started = start(context);
  fields = fieldsOf(initialState());
  return started;
}

/** Starts the node with the state of its predecessor. Returns what the handler of `init` returns. */
export function resume(context, saved) {
  if (migration === undefined) throw new Error('it does not call node.migrate');
  const started = start(context);
  const initial = initialState();
  fields = fieldsOf(initial);
  const text = decode(saved.bytes);
  // A conversion may move and retype anything, so the predecessor's notes apply only to the same version.
  const [inherited, inheritedFields] = saved.version === migration.version ? attachedTo(text) : [[], []];
  const notes = [...inherited, ...initialNotes(initial)];
  const firstRename = renameCheck(inheritedFields, initial, (value) => stringify(value, listed));
  residently(() => migration.load(current(parse(text), saved.version)));
  if (notes.length > 0 || firstRename !== undefined) {
    const loaded = migration.save();
    const loss = firstLoss(loaded, notes) ?? firstRename?.(loaded);
    if (loss !== undefined) throw new Error(loss);
  }
  return started;
}

/** The state directly after `init`, if it can be saved then. */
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
