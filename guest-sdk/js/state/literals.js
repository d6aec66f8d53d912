/*
 * Finds the object literals that an edit has changed. A record that a handler creates has no counterpart in the initial state, so
 * its literal is its only declaration. A saved object belongs to the literal that has its names.
 */
import { pluginCode } from './code.js';
import { classes } from './kinds.js';
import { outlineOf } from './syntax.js';

/** @typedef {Record<string, string>} Outline */

/**
 * `isCertain` is false if another literal still creates objects with the old names. `kind` is the class that has replaced it.
 * @typedef {{ old: Outline, fields: import('./syntax.js').Template, isCertain: boolean, kind?: string }} LiteralEdit
 */

/** @type {(outline: Outline) => string} */
const signatureOf = (outline) => Object.entries(outline).sort().join(' ');

/** @type {(one: object, other: object) => number} */
const overlapOf = (one, other) => Object.keys(one).filter((name) => Object.hasOwn(other, name)).length;

/** @type {(outline: object) => number} */
const sizeOf = (outline) => Object.keys(outline).length;

/** @type {Map<string, Outline>} The shapes of saved records that lack a field of their literal, so that later edits find them too. */
export const formerLiterals = new Map();
const MAX_FORMER = 32;

/** @type {(outline: Outline) => void} */
export function keepFormer(outline) {
  if (formerLiterals.size < MAX_FORMER) formerLiterals.set(signatureOf(outline), outline);
}

/**
 * `of` finds the edit of an object's literal. `areOnlyFor` tells whether no other saved object can have one.
 * @typedef {{ of: (object: object) => LiteralEdit | undefined, areOnlyFor: (object: object) => boolean }} LiteralEdits
 */

/**
 * Returns `undefined` if no literal has changed.
 * @param {Outline[]} inherited
 * @param {string} text the saved JSON, which shows quickly that no object belongs to a literal
 * @returns {LiteralEdits | undefined}
 */
export function literalEdits(inherited, text) {
  const own = pluginCode.outlines.map((outline, index) => ({ fields: pluginCode.literals[index], outline, signature: signatureOf(outline) }));
  const added = [...own];
  const gone = inherited.filter((old) => {
    const signature = signatureOf(old);
    const index = added.findIndex((it) => it.signature === signature);
    return index < 0 || !added.splice(index, 1);
  });
  /** @type {Map<string, LiteralEdit>} */
  const edits = new Map();
  for (const old of gone) {
    if (!Object.keys(old).every((name) => text.includes(`${name}":`))) continue;
    const covers = (/** @type {Outline} */ outline) => overlapOf(old, outline) === sizeOf(old);
    const keepsNames = (/** @type {Outline} */ outline) => sizeOf(outline) === sizeOf(old) && covers(outline);
    const heirs = [...classes].filter(([, it]) => covers(outlineOf(it.fields)) && it.fields.size < 2 * sizeOf(old) && !it.privateField && !it.privateMethod);
    if (heirs.length === 1 && !own.some(({ outline }) => covers(outline))) {
      edits.set(signatureOf(old), { old, fields: heirs[0][1].fields, isCertain: true, kind: heirs[0][0] });
      continue;
    }
    const likeness = (/** @type {Outline} */ outline) => overlapOf(old, outline) - sizeOf(outline) / 1000;
    const [best, ...others] = added.toSorted((one, other) => likeness(other.outline) - likeness(one.outline));
    if (!best || (2 * overlapOf(old, best.outline) < sizeOf(old) && (gone.length !== added.length || sizeOf(old) !== sizeOf(best.outline)))) continue;
    // If two literals disagree about a field, it has no initial value.
    const rivals = others.filter(({ outline }) => overlapOf(old, outline) === overlapOf(old, best.outline));
    const fields = new Map(Array.from(best.fields, ([name, it]) => [name, rivals.every((rival) => rival.fields.get(name)?.code === it.code) ? it : { kind: it.kind }]));
    edits.set(signatureOf(old), { old, fields, isCertain: !own.some((it) => !added.includes(it) && keepsNames(it.outline)) });
  }
  if (edits.size === 0) return undefined;
  /** @type {Map<string, LiteralEdit | undefined>} */
  const byNames = new Map();
  const occursOnce = (/** @type {string} */ name) => text.split(`${name}":`, 3).length === 2;
  return {
    of(object) {
      const key = Object.keys(object).join();
      if (!byNames.has(key)) byNames.set(key, creatorsOf(object, inherited).map((old) => edits.get(signatureOf(old))).find(Boolean));
      return byNames.get(key);
    },
    areOnlyFor: (object) => [...edits.values()].every(({ old }) => Object.keys(old).some((name) => Object.hasOwn(object, name) && occursOnce(name))),
  };
}

/**
 * The largest literals that can have created an object, which assignments may have extended since.
 * @param {object} object
 * @param {Outline[]} outlines
 * @returns {Outline[]}
 */
function creatorsOf(object, outlines) {
  const names = Object.keys(object).filter((name) => !pluginCode.assigned.has(name));
  const isLargePart = (/** @type {Outline} */ outline) => overlapOf(outline, object) === sizeOf(outline) && 2 * sizeOf(outline) >= sizeOf(object);
  const fitting = outlines.filter((outline) => isLargePart(outline) && names.every((name) => Object.hasOwn(outline, name)));
  return fitting.filter((outline) => fitting.every((other) => sizeOf(other) <= sizeOf(outline)));
}

/** @type {(object: object) => import('./syntax.js').Template | undefined} This version's literal for an object. */
export function literalFor(object) {
  const { literals, outlines } = pluginCode;
  return literals[outlines.indexOf(creatorsOf(object, outlines)[0])];
}
