/** @type {(items: any, map?: Function) => Promise<unknown[]>} `Array.fromAsync`. The engine's own version needs its own promises. */
export async function fromAsync(items, map) {
  const all = [];
  for await (const item of items[Symbol.asyncIterator] ? items : Array.from(items)) all.push(map ? await map(item, all.length) : item);
  return all;
}
