/*
 * Swapping the plugin while its node runs: the state goes from one version, or one algorithm, to the next, as JSON.
 */
import { isWaiting as isCalling } from './calls.js';
import { attach, attachedTo, firstLoss, notesOn } from './fidelity.js';
import { parse, stringify } from './json.js';
import { isHandling, migration, start } from './node.js';
import { residently } from './resident.js';
import { isWaiting as isSleeping } from './timers.js';
import { decode, encode } from './utf8.js';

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
  return { version: migration.version, bytes: encode(text + attach(notesOn([state], []))) };
}

/** Starts the node with the state of its predecessor. Returns what the handler of `init` returns. */
export function resume(context, saved) {
  if (migration === undefined) throw new Error('it does not call node.migrate');
  const started = start(context);
  const text = decode(saved.bytes);
  // A conversion may move and retype anything, so the predecessor's notes apply only to the same version.
  const notes = [...(saved.version === migration.version ? attachedTo(text) : []), ...initialNotes()];
  residently(() => migration.load(current(parse(text), saved.version)));
  const loss = notes.length > 0 ? firstLoss(migration.save(), notes) : undefined;
  if (loss !== undefined) throw new Error(loss);
  return started;
}

/** The classes that this version starts with. They also cover a predecessor that attaches no notes. */
function initialNotes() {
  try {
    const state = migration.save();
    stringify(state, listed); // Throws on a cycle.
    return notesOn([state], []).filter(([, , becomes]) => becomes !== 'null');
  } catch {
    // `save` may rely on what `load` creates.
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
