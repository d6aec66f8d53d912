// A unique-ids node that asks its neighbour for each ID. An ID has an argument, a count kept on disk and the time.
const fs = require('node:fs');
const readline = require('node:readline');

function nextCount() {
  const file = fs.openSync('/home/count', 'a');
  fs.writeSync(file, 'x');
  fs.fsyncSync(file);
  fs.closeSync(file);
  return fs.readFileSync('/home/count', 'utf8').length;
}

readline.createInterface({ input: process.stdin }).on('line', (line) => {
  const { src, dest: node, body } = JSON.parse(line);
  const send = (dest, content) => console.log(JSON.stringify({ src: node, dest, body: content }));
  if (body.type === 'init') {
    send(src, { type: 'init_ok', in_reply_to: body.msg_id });
  } else if (body.type === 'generate') {
    send(`n${(Number(node[1]) + 1) % 3}`, { type: 'take', client: src, request: body.msg_id });
  } else if (body.type === 'take') {
    send(src, { ...body, type: 'taken', id: `${process.argv[2]}-${node}-${nextCount()}-${Date.now()}` });
  } else {
    send(body.client, { type: 'generate_ok', in_reply_to: body.request, id: body.id });
  }
});
