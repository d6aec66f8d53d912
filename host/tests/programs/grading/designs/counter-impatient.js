// Challenge 4: one key in lin-kv. Each call gets 150 ms, after which the client gets an indefinite error.

const { call, on } = require("./node.js");

const LATE = { type: "error", code: 0, text: "no answer in time" };
const ask = (body) => call("lin-kv", { key: "sum", ...body }, 150);

on("add", async ({ delta }) => {
  for (;;) {
    const current = await ask({ type: "read" });
    const from = current?.value ?? 0;
    const reply = current && (await ask({ type: "cas", from, to: from + delta, create_if_not_exists: true }));
    if (reply?.code !== 22) return reply?.type === "cas_ok" ? {} : LATE;
  }
});

on("read", async () => {
  const current = await ask({ type: "read" });
  return current ? { value: current.value ?? 0 } : LATE;
});
