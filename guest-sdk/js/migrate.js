/*
 * Swapping the plugin while its node runs: the state goes from one version, or one algorithm, to the next, as JSON.
 */
import { isWaiting as isCalling } from './calls.js';
import { picture } from './console.js';
import { withoutConverted } from './conversions.js';
import { compareFields, fill, fillLoaded, isNearRoot, isRequiredBy } from './defaults.js';
import { attach, attachedTo, describeLosses, lostNotes, notesOn, rawValues } from './fidelity.js';
import { addedByInit, fieldsOf, nameOf, valueAt } from './fields.js';
import { LARGE_STATE, parse, parseState, stringify, stringifyListing } from './json.js';
import { afterInit, hasInit, hasStartHook, identify, isHandling, migration, runInit, runStartHooks } from './node.js';
import { START, runAs } from './owner.js';
import { isWaiting as isSleeping } from './timers.js';

/** @typedef {{ version: number, text: string }} Saved */

/** The fields that this version starts with. */
let fields = [];

/** @type {string[][] | undefined} The fields that `init` has added to those, if they are known. */
let initFields;

/**
 * What a successor keeps from `prepare` until `start`.
 * @type {{ initial: unknown, notes: import('./fidelity.js').Note[], isInitialized: boolean, started: unknown, loss?: string } | undefined}
 */
let prepared;

/**
 * A large state as it was loaded, until the first `save` after the start. If the host's check gets the same JSON, the notes still hold.
 * @type {string | undefined}
 */
let loadedText;

/** @type {import('./state/declared.js').Types | undefined} The types of that state, if it is declared. */
let loadedTypes;

/** What a successor has to know. `null` means not yet. */
export function save() {
  if (migration !== undefined && (isHandling() || isCalling() || isSleeping())) return null;
  return serialize(undefined);
}

/** @returns {Saved} the state, whatever work is pending */
export function snapshot() {
  return serialize(initFields);
}

/**
 * @param {string[][] | undefined} notedInitFields
 * @returns {Saved}
 */
function serialize(notedInitFields) {
  if (migration === undefined) throw new Error('the plugin does not call node.migrate or node.state');
  const loaded = loadedText;
  if (prepared === undefined) loadedText = undefined;
  if (migration.declared) return { version: migration.version, text: serializeDeclared(notedInitFields, loaded) };
  const state = migration.save();
  let text;
  try {
    text = stringifyListing(state);
  } catch (error) {
    // The engine names no path. A cycle is left to its message, because the walk could take very long.
    if (/bigint/i.test(error?.message)) {
      stringify(state, (key, value) => (typeof value === 'bigint' ? 0 : listed(key, value))); // Throws on a cycle.
      notesOn([state], []);
    }
    throw error;
  }
  if (loaded?.trimEnd() === text) return { version: migration.version, text: loaded };
  rawValues.count = 0;
  const notes = notesOn([state], []);
  if (notes.some(([, kind, becomes]) => becomes === 'array' && kind !== 'Map' && kind !== 'Set')) text = stringify(state, listed);
  const hasOnlyDoubles = text.length >= LARGE_STATE && rawValues.count === 0;
  return { version: migration.version, text: text + attach(notes, fields, hasOnlyDoubles, notedInitFields) };
}

/** @type {(notedInitFields: string[][] | undefined, loaded: string | undefined) => string} */
function serializeDeclared(notedInitFields, loaded) {
  const unchanged = loaded && migration.declared.ifUnchanged(loaded.trimEnd(), loadedTypes);
  if (unchanged) return unchanged.text + attach([], fields, true, notedInitFields, unchanged.types);
  rawValues.count = 0;
  const { json, types } = migration.declared.encode();
  return stringify(json) + attach([], fields, rawValues.count === 0, notedInitFields, types);
}

/** Starts the node without a predecessor. May return a promise. */
export function startFresh(context) {
  identify(context);
  // The fields are listed at the point where `migrate.load` would load.
  const started = hasStartHook() ? undefined : runInit();
  const initial = initialState();
  fields = fieldsOf(initial);
  const mayGrow = hasStartHook() ? hasInit() : started !== undefined;
  const listInitFields = () => {
    initFields = addedByInit(mayGrow ? initialState() : initial, fields);
    migration?.declared?.recordOrigins();
  };
  if (!hasStartHook()) return afterInit(started, listInitFields);
  return afterInit(runInit(), () => {
    listInitFields();
    return runStartHooks();
  });
}

/** Starts the node with the state of its predecessor, in one step and without defaults. May return a promise. */
export function resume(context, saved) {
  prepare(context, false);
  load(saved, prepared.initial, false);
  return start();
}

/**
 * The first step of a successor. Without a start hook, `init` takes that hook's place, and always runs.
 * @param {object} context
 * @param {boolean} withInit
 * @returns {unknown} a promise, if `restore` must wait for `init`
 */
export function prepare(context, withInit) {
  if (migration === undefined) throw new Error('it does not call node.migrate or node.state');
  identify(context);
  const isInitialized = withInit || !hasStartHook() || !hasInit();
  const started = hasStartHook() ? undefined : afterInit(runInit());
  const initial = initialState();
  fields = fieldsOf(initial);
  prepared = { initial, notes: migration.declared ? [] : initialNotes(initial), isInitialized, started };
  return withInit && hasStartHook() ? afterInit(runInit()) : undefined;
}

/**
 * The second step.
 * @param {Saved} saved
 * @returns {unknown} what the plugin's `load` returns
 */
export function restore(saved) {
  const initial = prepared.isInitialized && hasInit() ? initialState() : prepared.initial;
  if (prepared.isInitialized) initFields = addedByInit(initial, fields);
  return load(saved, initial, true);
}

/**
 * Reports a loss once, in the form that lets the host force the swap. After an error of `restore`, the host would instead skip
 * `init`, and so hide a rename in it.
 * @returns {void}
 */
export function reportLoss() {
  const { loss } = prepared;
  prepared.loss = undefined;
  if (loss) throw new Error(`loss: ${loss}`);
}

/** @returns {unknown} The last step may return a promise. */
export function start() {
  const { started, loss } = prepared;
  if (loss) throw new Error(loss);
  prepared = undefined;
  return hasStartHook() ? runStartHooks() : started;
}

/**
 * Calls the plugin's `load`, and records whether that loses a class or a renamed field.
 * @param {Saved} saved
 * @param {unknown} initial
 * @param {boolean} withDefaults whether new fields keep their initial values
 * @returns {unknown}
 */
function load(saved, initial, withDefaults) {
  const { text } = saved;
  if (migration.declared) return loadDeclared(text, saved.version);
  if (text.length >= LARGE_STATE) loadedText = text;
  const [inheritedNotes, inheritedFields, hasOnlyDoubles, inheritedInitFields] = attachedTo(text);
  const textOf = (value) => stringify(value, listed);
  const changes = compareFields({ fields: inheritedFields, initFields: inheritedInitFields }, { fields, initFields }, initial, textOf);
  const hasFieldNotes = inheritedFields.length > 0 || inheritedInitFields !== undefined;
  const defaults = withDefaults && hasFieldNotes ? changes.defaults.filter(({ value }) => typeof value !== 'function') : [];
  const required = defaults.filter(({ field }) => field.every((step) => typeof step === 'string') && isRequiredBy(migration.load, field));

  // A conversion may move and retype anything, so the predecessor's notes apply only to the same version.
  const isSameVersion = saved.version === migration.version;
  const notes = [...(isSameVersion ? inheritedNotes : []), ...prepared.notes];
  for (const { field, value } of required) notesOn([value], field, notes);
  const firstRename = isSameVersion ? changes.firstRename : undefined;

  const result = runAs(START, () => {
    const state = current(parseState(text, isSameVersion && hasOnlyDoubles), saved.version);
    fill(state, required.map(({ field, value }) => ({ field, value: parse(textOf(value)) })));
    return migration.load(state);
  });
  fillLoaded(() => migration.save(), defaults);
  if (notes.length > 0 || firstRename !== undefined) {
    const loaded = migration.save();
    const lost = withoutConverted(lostNotes(loaded, notes), () => migration.save(), textOf);
    prepared.loss = [describeLosses(lost), firstRename?.(loaded)].filter(Boolean).join('; ');
  }
  return result;
}

/**
 * Loads a state that `node.state` has declared. It drops the fields that this version no longer has, so the host refuses a rename.
 * @param {string} text
 * @param {number} version
 * @returns {void}
 */
function loadDeclared(text, version) {
  const { root } = migration.declared;
  const [notes, allFields, hasOnlyDoubles, allInitFields, types] = attachedTo(text);
  const isAlike = version === migration.version && hasOnlyDoubles && stringify(allFields) === stringify(fields);
  if (isAlike && text.length >= LARGE_STATE) [loadedText, loadedTypes] = [text, types];
  // A field that is reset counts as new.
  const [inheritedFields, inheritedInitFields] = [allFields, allInitFields].map((list) => list?.filter((field) => !types?.reset?.includes(field[0])));
  const convert = version === migration.version ? undefined : (state) => current(state, version);
  const topLevel = (state) => Object.keys(state).map((name) => [name]);
  const isTopLevel = (field) => field.length === 1;
  let firstRename;
  const losses = migration.declared.load(text, parseState(text, hasOnlyDoubles), types, convert, (state) => {
    const inherited = convert
      ? { fields: [...fieldsOf(state), ...inheritedFields.filter((field) => !isTopLevel(field))], initFields: inheritedInitFields?.filter((field) => !isTopLevel(field)) }
      : { fields: [...inheritedFields, ...(types ? [] : topLevel(state))], initFields: inheritedInitFields };
    const own = { fields: [...fields, ...topLevel(root)], initFields };
    const changes = compareFields(inherited, own, root, picture, migration.declared.fields.filter((field) => types?.format || (types && isNearRoot(field))));
    firstRename = convert ? undefined : changes.firstRename;
    // Below the top level, `init` may have added data instead of fields.
    const ofInit = ((initFields && inheritedInitFields) ?? []).filter(isTopLevel);
    const removable = convert ? inheritedFields.filter(isTopLevel) : [...inherited.fields.filter(isNearRoot), ...ofInit];
    return { removed: removable.filter((field) => !hasField(root, field)), defaults: changes.defaults };
  });
  const lost = convert ? [] : lostNotes(root, notes);
  if (lost.length > 0) losses.push(`${describeLosses(lost)}. With node.state, increase the version, and do that in \`convert\``);
  prepared.loss = [...losses, firstRename?.(root)].filter(Boolean).join('; ');
}

/**
 * Whether this version has a field. It also counts if `init` has since replaced its parent.
 * @param {object} root
 * @param {string[]} field
 * @returns {boolean}
 */
function hasField(root, field) {
  return fields.some((own) => nameOf(own) === nameOf(field)) || Object.hasOwn(Object(valueAt(root, field.slice(0, -1))), field.at(-1));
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
