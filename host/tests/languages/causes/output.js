// A correct single broadcast node that prints the first argument in place of one reply: the one to `init`, to the broadcast of a
// number, or to `all` requests of the load, as the second argument says. LINE, DEST, ID and FIELDS stand for parts of the right reply.
const [template, when] = process.argv.slice(2);
const seen = [];

require('node:readline').createInterface({ input: process.stdin }).on('line', input => {
  const { src, dest, body } = JSON.parse(input);
  if (!src.startsWith('c')) return;
  if (body.type === 'broadcast') seen.push(body.message);
  const fields = { type: `${body.type}_ok`, messages: body.type === 'read' ? seen : undefined };
  const line = JSON.stringify({ src: dest, dest: src, body: { ...fields, in_reply_to: body.msg_id } });
  const parts = { LINE: line, DEST: src, ID: body.msg_id, FIELDS: JSON.stringify(fields).slice(1, -1) };
  const isChosen = when === 'all' ? ['broadcast', 'read'].includes(body.type) : when === String(body.message ?? body.type);
  const text = isChosen ? template.replace(/LINE|DEST|ID|FIELDS/g, name => parts[name]) : line;
  if (text.startsWith('LATE')) setTimeout(() => console.log(text.slice(4)), 6000);
  else console.log(text);
}).on('close', () => process.exit(0));
