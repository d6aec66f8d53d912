// Challenge 2: an ID joins the time, the node and a number that counts within the millisecond.

const { node, on } = require("./node.js");

let last = 0;
let sequence = 0;

on("generate", () => {
  const now = Date.now();
  sequence = now === last ? sequence + 1 : 0;
  last = now;
  return { id: `${now}-${node.id}-${sequence}` };
});
