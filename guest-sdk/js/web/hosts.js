/** The host of a URL. International names are lowercased and normalized, without the validity rules of IDNA. */
import { percentDecode, percentEncode } from './query.js';

/** @type {(text: string, isSpecial: boolean) => string | undefined} The canonical form, if the host is valid. */
export function parseHost(text, isSpecial) {
  if (text.startsWith('[')) return text.endsWith(']') ? parseIpv6(text.slice(1, -1)) : undefined;
  const isForbidden = (/** @type {string} */ name) => name.includes('\0') || /[ #/:<>?@[\\\]^|]/.test(name);
  if (!isSpecial) return isForbidden(text) ? undefined : percentEncode(text, /[^ -~]/gu);
  const name = percentDecode(text).normalize('NFKC').toLowerCase().replaceAll('\u3002', '.');
  if (name === '' || isForbidden(name) || /[%\ufffd\p{Cc}]/u.test(name)) return undefined;
  if (/(^|\.)(\d+|0x[\da-f]*)\.?$/.test(name)) return parseIpv4(name);
  return name.replace(/[^.]+/g, (label) => (/[^ -~]/.test(label) ? punycode(label) : label));
}

/** @type {(name: string) => string | undefined} Parts may be octal or hexadecimal, and the last one fills the remaining bytes. */
function parseIpv4(name) {
  const numberOf = (/** @type {string} */ part) =>
    /^0x[\da-f]*$/.test(part) ? Number(`0x0${part.slice(2)}`) : /^0\d+$/.test(part) ? Number(`0o${part}`) : /^\d+$/.test(part) ? Number(part) : Number.NaN;
  const numbers = name.replace(/\.$/, '').split('.').map(numberOf);
  const last = numbers.pop();
  if (numbers.length > 3 || !numbers.every((number) => number < 256) || !(last < 256 ** (4 - numbers.length))) return undefined;
  const address = numbers.reduce((sum, number, at) => sum + number * 256 ** (3 - at), last);
  return [24, 16, 8, 0].map((shift) => (address >>> shift) & 255).join('.');
}

/** @type {(text: string) => string | undefined} */
function parseIpv6(text) {
  const withoutIpv4 = text.replace(/(?<=:)((0|[1-9]\d*)\.){3}(0|[1-9]\d*)$/, (dotted) => {
    const [a, b, c, d] = dotted.split('.').map(Number);
    return Math.max(a, b, c, d) > 255 ? dotted : `${(a * 256 + b).toString(16)}:${(c * 256 + d).toString(16)}`;
  });
  const [before, after, ...rest] = withoutIpv4.split('::').map((half) => (half === '' ? [] : half.split(':')));
  const missing = 8 - before.length - (after?.length ?? 0);
  if (rest.length > 0 || (after ? missing < 1 : missing !== 0)) return undefined;
  const groups = [...before, ...Array(missing).fill('0'), ...(after ?? [])];
  if (!groups.every((group) => /^[\da-f]{1,4}$/i.test(group))) return undefined;
  const full = groups.map((group) => Number.parseInt(group, 16).toString(16)).join(':');
  const longest = [...full.matchAll(/\b0(:0)+\b/g)].reduce((best, run) => (best?.[0].length >= run[0].length ? best : run), undefined);
  if (!longest) return `[${full}]`;
  return `[${full.slice(0, Math.max(0, longest.index - 1))}::${full.slice(longest.index + longest[0].length + 1)}]`;
}

/** @type {(label: string) => string} The encoding of RFC 3492. */
function punycode(label) {
  const points = Array.from(label, (letter) => letter.codePointAt(0));
  const ascii = label.replace(/[^ -~]/gu, '');
  const digit = (/** @type {number} */ value) => 'abcdefghijklmnopqrstuvwxyz0123456789'[value];
  let [output, done, previous, delta, bias] = [ascii && `${ascii}-`, ascii.length, 128, 0, 72];
  for (const next of [...new Set(points)].filter((point) => point >= 128).sort((one, other) => one - other)) {
    delta += (next - previous) * (done + 1);
    for (const point of points) {
      if (point < next) delta++;
      if (point !== next) continue;
      let rest = delta;
      for (let position = 36; ; position += 36) {
        const threshold = Math.min(26, Math.max(1, position - bias));
        if (rest < threshold) break;
        output += digit(threshold + ((rest - threshold) % (36 - threshold)));
        rest = Math.floor((rest - threshold) / (36 - threshold));
      }
      output += digit(rest);
      bias = biasAfter(Math.floor(delta / (done === ascii.length ? 700 : 2)), ++done);
      delta = 0;
    }
    delta++;
    previous = next + 1;
  }
  return `xn--${output}`;
}

/** @type {(dampedDelta: number, count: number) => number} */
function biasAfter(dampedDelta, count) {
  let [delta, bias] = [dampedDelta + Math.floor(dampedDelta / count), 0];
  for (; delta > 455; bias += 36) delta = Math.floor(delta / 35);
  return bias + Math.floor((36 * delta) / (delta + 38));
}
