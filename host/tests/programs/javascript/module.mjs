// An ES module that awaits at its top level.
import { stdin } from 'node:process';
import * as readline from 'node:readline';
import { answer, tick } from './protocol.js';

export const timer = setInterval(tick, 100);

for await (const line of readline.createInterface({ input: stdin })) answer(line);
