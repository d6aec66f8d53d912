// Unique IDs. A node reserves them in blocks, and stores the number of reserved blocks before it uses one.
// Bug: That number is stored in one byte.
// Trigger: A node issues over 1,024 IDs, restarts, and issues another.
import { disk, node } from 'glomers';

const BUG = false;

const BLOCK = 4;
let next = 0;
let reserved = 0;

node.on('init', () => {
  next = reserved = (disk.read('blocks') ?? 0) * BLOCK;
});

node.on('generate', async () => {
  const number = next++;
  if (number >= reserved) {
    const blocks = Math.floor(number / BLOCK) + 1;
    disk.write('blocks', BUG ? blocks & 0xff : blocks);
    await disk.sync();
    reserved = Math.max(reserved, blocks * BLOCK);
  }
  return { type: 'generate_ok', id: `${node.id}-${number}` };
});
