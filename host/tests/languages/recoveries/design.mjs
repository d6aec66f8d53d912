// A counter or a broadcast that copies each write before it replies. Gossip repairs every loss, so its reads are always right.
// While a copy is overdue, the node handles further writes as `design.meanwhile` says. Only `design.defect` makes that last.

const TIMEOUT_MS = 400;
const OVERDUE_MS = 300;
const never = new Promise(() => {});

// `call` resolves to null after its timeout. A handler returns the fields of its reply.
export function start({ node, sleep, send, call, on, every }, design) {
  const isCounter = design.workload === "counter";
  const data = {};
  const waiting = [];
  let overdue = 0;

  function merge(body) {
    for (const [key, value] of Object.entries(body.data)) data[key] = Math.max(data[key] ?? 0, value);
  }

  async function attempt(change) {
    const ask = async (dest, body = { type: "copy", data: change }) => {
      if (!(await call(dest, body, design.defect === "no-timeout" ? 1e9 : TIMEOUT_MS))) throw new Error("timeout");
    };
    if (design.awaits === "service") await ask("lin-kv", { type: "write", key: node.id, value: change });
    else if (design.awaits === "any-peer") await Promise.any(node.peers.map((peer) => ask(peer)));
    else if (design.awaits === "all-peers") await Promise.all(node.peers.map((peer) => ask(peer)));
    else await ask(node.peers[0]);
  }

  async function retry(change) {
    for (let failures = 0; failures < ({ never: 1, bounded: 8 }[design.retries] ?? Infinity); failures++) {
      if (failures > 0) await sleep(design.pauseMs * (design.retries === "exponential" ? 2 ** (failures - 1) : 1));
      try {
        await attempt(change);
        return true;
      } catch {
        // The loop decides whether to try again.
      }
    }
    return false;
  }

  async function copy(change) {
    let isOverdue = false;
    const timer = setTimeout(() => {
      isOverdue = true;
      overdue++;
    }, OVERDUE_MS);
    const isCopied = await retry(change);
    clearTimeout(timer);
    if (isOverdue && design.defect !== "leak") overdue--;
    for (const resume of waiting.splice(0)) resume();
    return isCopied;
  }

  on(isCounter ? "add" : "broadcast", async ({ delta, message }) => {
    if (!isCounter && data[message]) return {};
    if (overdue > 0 && design.meanwhile === "nothing") return never;
    if (overdue > 0 && design.meanwhile !== "queue") return { type: "error", code: Number(design.meanwhile), text: "busy" };
    const change = isCounter ? { [node.id]: (data[node.id] ?? 0) + delta } : { [message]: 1 };
    merge({ data: change });
    while (overdue > 0) await new Promise((resume) => waiting.push(resume));
    const copied = copy(change);
    return design.awaits === "nobody" || (await copied) ? {} : { type: "error", code: 0, text: "no copy" };
  });
  on("read", () => (isCounter ? { value: Object.values(data).reduce((a, b) => a + b, 0) } : { messages: Object.keys(data).map(Number) }));
  on("topology", () => {});
  on("copy", merge);
  on("gossip", merge);
  every(3000, () => {
    for (const peer of node.peers) send(peer, { type: "gossip", data });
  });
}
