// Message bodies as people read them: the label on an arrow, a one-line summary, and the full text.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

/** Fields that a summary omits, because the label or the arrow shows them. */
const ENVELOPE = new Set(['type', 'msg_id', 'in_reply_to']);

/** @param {number} m @returns {Record<string, unknown> | null} null if the body was truncated or omitted */
function bodyOf(m) {
  try {
    const body = parsed(run.messages.bodies.get(m));
    return isObject(body) ? body : null;
  } catch {
    return null;
  }
}

/** @param {Record<string, unknown> | null} body @returns {boolean} whether it is a binary payload with a decoded form */
const isDecoded = body => body !== null && 'bytes' in body && 'decoded' in body && Object.keys(body).every(key => ENVELOPE.has(key) || key === 'bytes' || key === 'decoded');

/** JSON without the quotes around keys. @param {unknown} value @returns {string} */
function compact(value) {
  if (Array.isArray(value)) return `[${value.map(compact).join(', ')}]`;
  if (typeof value !== 'object' || value === null) return typeof value === 'bigint' ? String(value) : JSON.stringify(value);
  return `{${membersOf(Object.entries(value))}}`;
}

/** @param {[string, unknown][]} members @returns {string} */
const membersOf = members => members.map(([key, value]) => `${/^[\w-]+$/.test(key) ? key : JSON.stringify(key)}: ${compact(value)}`).join(', ');

/** The message type, its variant, or what the operator or the network announces. @param {number} m @returns {string} */
function labelOf(m) {
  if (isSegment(m)) return segmentLabel(m);
  const { type, kind } = run.messages, name = run.types[type[m]];
  run.hasOneType ??= new Set(type.filter((_, /** @type {number} */ other) => kind[other] === SERVER)).size === 1;
  if (kind[m] === SERVER && run.hasOneType) return variantOf(bodyOf(m)) ?? name;
  const body = kind[m] === CONTROL ? bodyOf(m) : null;
  return body ? [body.action ?? name, body.node ?? body.peer].filter(Boolean).join(' ') : name;
}

/**
 * Some protocols send everything under one type and wrap the content in a tag, as in `"payload": {"append": {…}}`.
 * @param {Record<string, unknown> | null} fields @returns {string | undefined} the innermost tag
 */
function variantOf(fields) {
  for (const field of Object.values(fields ?? {})) {
    const [[tag, content] = [], ...others] = isObject(field) ? Object.entries(field) : [];
    if (!others.length && isObject(content) && /^[a-z_-]{3,}$/i.test(tag) && !run.about.nodes.includes(tag)) return variantOf(content) ?? tag;
  }
  return undefined;
}

/** @param {unknown} value @returns {value is Record<string, unknown>} */
const isObject = value => typeof value === 'object' && value !== null && !Array.isArray(value);

/** What a message carries besides its label, in one line. @param {number} m @returns {string} */
function summaryOf(m) {
  if (isSegment(m)) return segmentSummary(m);
  const body = bodyOf(m);
  if (!body) return run.messages.bodies.get(m);
  if (run.messages.kind[m] === CONTROL) return '';
  if (!isDecoded(body)) return membersOf(Object.entries(body).filter(([key]) => !ENVELOPE.has(key)));
  const { decoded } = body;
  if (typeof decoded === 'string') return decoded;
  return isObject(decoded) ? membersOf(Object.entries(decoded)) : compact(decoded);
}

/** The whole body. Of a binary payload, the decoded form comes first. @param {number} m @returns {HTMLElement[]} */
function bodyElements(m) {
  if (isSegment(m)) return segmentElements(m);
  const body = bodyOf(m);
  if (!isDecoded(body)) return [make('pre', {}, laidOut(run.messages.bodies.get(m)))];
  return [make('pre', {}, summaryOf(m)), make('p', { class: 'note' }, `Decoded from a binary payload ${clipped(String(body.bytes), 24)}.`)];
}
