// Challenge 1.

const { on } = require("./node.js");

on("echo", (body) => ({ echo: body.echo }));
