// Gives a plugin the interface of the programs' library, `programs/grading/designs/node.js`.

import { node, sleep } from "glomers";

export default {
  node,
  sleep,
  send: (dest, body) => node.send(dest, body),
  call: (dest, body, timeoutMs) => node.call(dest, body, { timeoutMs }).catch(() => null),
  on: (type, handler) =>
    node.on(type, async ({ body }) => {
      const fields = await handler(body);
      return type === "gossip" ? undefined : { type: `${type}_ok`, ...fields };
    }),
  every: (ms, action) => node.onStart(() => void setInterval(action, ms)),
};
