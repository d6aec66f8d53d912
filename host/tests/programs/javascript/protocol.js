// A node for the unique-ids workload. Each ID also says how often the node's 100 ms timer has fired.
const { randomUUID } = require('node:crypto');

const DRAWN_AT_START = Math.random();

let ticks = 0;

exports.tick = () => ticks++;

exports.answer = (line, newId = () => `${DRAWN_AT_START} ${randomUUID()}`) => {
  const { src, dest, body } = JSON.parse(line);
  const id = body.type === 'generate' ? [dest, newId(), ticks] : undefined;
  console.log('%j', { src: dest, dest: src, body: { type: `${body.type}_ok`, in_reply_to: body.msg_id, id } });
};
