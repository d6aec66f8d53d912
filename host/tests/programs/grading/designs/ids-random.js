// Challenge 2: an ID is a random UUID.

const crypto = require("node:crypto");
const { on } = require("./node.js");

on("generate", () => ({ id: crypto.randomUUID() }));
