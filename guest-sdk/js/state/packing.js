/* Shortens a list of integers that repeats itself. See "Packed lists" in wit/state.md. */

/** @typedef {(number | [distance: number, length: number])[]} Packed */

/** A shorter repetition would not save space. */
const MIN_REPETITION = 8;

/** @type {(numbers: number[]) => Packed} */
export function pack(numbers) {
  /** @type {Packed} */
  const packed = [];
  /** @type {Map<string, number[]>} The first and the latest position of each sequence. */
  const positions = new Map();
  for (let at = 0; at < numbers.length;) {
    const key = numbers.slice(at, at + MIN_REPETITION).join();
    const earlier = positions.get(key) ?? [];
    positions.set(key, [earlier[0] ?? at, at]);
    let [distance, longest] = [0, 1];
    for (const start of earlier) {
      let length = MIN_REPETITION;
      while (numbers[start + length] === numbers[at + length]) length++;
      if (length > longest) [distance, longest] = [at - start, length];
    }
    packed.push(distance > 0 ? [distance, longest] : numbers[at]);
    at += longest;
  }
  return packed;
}

/** @type {(packed: Packed) => number[]} */
export function unpack(packed) {
  const numbers = [];
  for (const item of packed) {
    if (typeof item === 'number') numbers.push(item);
    else for (let left = item[1]; left > 0; left--) numbers.push(numbers[numbers.length - item[0]]);
  }
  return numbers;
}
