// Why something is so: from a turn back through the messages that led to it, to a client's request, a timer or a start.
// Plain functions on what readRun() gives, without a page.

// The turn in which a node sent a message, or -1 if it was no node.
function turnOfSender({ turns, names, about, messages }, m) {
  const t = upper(turns.from, m) - 1;
  return t >= 0 && m < turns.to[t] && about.nodes[turns.node[t]] === names[messages.src[m]] ? t : -1;
}

// The request that a service's message answers, or -1.
function requestOf({ messages }, m) {
  const answered = /"in_reply_to":(\d+)/.exec(messages.bodies.raw(m))?.[1], asks = new RegExp(`"msg_id":${answered}[,}]`);
  for (let r = m - 1; answered && r >= 0; r--) {
    if (messages.src[r] === messages.dest[m] && messages.dest[r] === messages.src[m] && asks.test(messages.bodies.raw(r))) return r;
  }
  return -1;
}

// The turn that last changed a field of a node, not after another turn; -1 if none did.
function lastChangeOf(run, node, path, turn) {
  const { turns } = historyOf(run.turns, path)[node], place = lastUntil(turns, turn);
  return place < 0 ? -1 : turns[place];
}

// The turns that led to one, the latest first, each with the message that it handled if there is one. The last one has
// another cause, or its message came from a client.
function* causesOf(run, turn) {
  while (turn >= 0) {
    const message = run.turns.cause[turn], written = run.turns.syncedFor.get(turn) ?? -1;
    if (written >= 0) { yield { turn, message: null }; turn = run.turns.handled[written]; continue; }
    if (message < 0) { yield { turn, message: null }; return; }
    yield { turn, message };
    const isAnswer = run.isService[run.messages.src[message]];
    const asked = isAnswer ? requestOf(run, message) : message;
    turn = asked < 0 ? -1 : turnOfSender(run, asked);
  }
}
