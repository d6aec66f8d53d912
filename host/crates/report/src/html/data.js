'use strict';
// From the page's data to typed arrays: the counterpart of columns.rs. Times become milliseconds since the load began.

const SERVER = 0, CLIENT = 1, SERVICE = 2, ERROR = 3, CONTROL = 4;   // kinds of messages, by who talks
const OPEN = 0, OK = 1, FAIL = 2, INFO = 3;             // outcomes of operations
const FLYING = 0, RECEIVED = 1, LOST = 2;               // fates of messages
const LEVELS = ['', 'trace', 'debug', 'info', 'warn', 'error'];   // of log lines
const SERVICES = new Set(['seq-kv', 'lin-kv', 'lww-kv', 'lin-tso']);
const CONTROLLERS = new Set(['operator', 'network']);   // the simulator speaks to nodes under these names
const UTF_8 = new TextDecoder();
const SET_UP = new Set(['init', 'init_ok', 'topology', 'topology_ok']);

function decode(text) {
  const coded = text.trim();
  return Uint8Array.fromBase64 ? Uint8Array.fromBase64(coded) : Uint8Array.from(atob(coded), c => c.charCodeAt(0));
}

async function unpack(bytes) {
  const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream('deflate'));
  return new Uint8Array(await new Response(stream).arrayBuffer());
}

// Integers as LEB128: seven bits a byte, the lowest first. Numbers may exceed 32 bits.
function column(bytes, count, into) {
  const numbers = new into(count);
  let at = 0;
  for (let n = 0; n < count; n++) {
    let byte = bytes[at++], number = byte & 127, scale = 128;
    while (byte > 127) {
      byte = bytes[at++];
      number += (byte & 127) * scale;
      scale *= 128;
    }
    numbers[n] = number;
  }
  return numbers;
}

const countOf = bytes => {
  let count = 0;
  for (let at = 0; at < bytes.length; at++) count += bytes[at] < 128 ? 1 : 0;
  return count;
};

// Texts in one block: decoded one at a time, searched all at once. A byte is a character there, so places agree.
class Texts {
  constructor(lengths, block) {
    const count = countOf(lengths), all = column(lengths, count, Uint32Array);
    this.block = block;
    this.starts = new Uint32Array(count + 1);
    for (let n = 0; n < count; n++) this.starts[n + 1] = this.starts[n] + all[n];
  }
  get(n) { return UTF_8.decode(this.block.subarray(this.starts[n], this.starts[n + 1])); }
  raw(n) { return this.flat().slice(this.starts[n], this.starts[n + 1]); }
  flat() { return this.text ??= Texts.flatten(this.block); }
  static flatten(bytes) { return new TextDecoder('latin1').decode(bytes); }
  // The numbers of the texts that contain the needle, in order.
  find(needle, most) {
    const flat = this.flat(), sought = Texts.flatten(new TextEncoder().encode(needle)), found = [];
    for (let at = flat.indexOf(sought), n = 0; at >= 0 && found.length < most; at = flat.indexOf(sought, at)) {
      n = upper(this.starts, at) - 1;
      if (at + sought.length <= this.starts[n + 1]) { found.push(n); at = this.starts[n + 1]; } else at++;
    }
    return found;
  }
}

// The first place in a sorted array whose number is greater.
function upper(sorted, number, high = sorted.length) {
  let low = 0;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle] > number) high = middle; else low = middle + 1;
  }
  return low;
}
// The first place whose number is at least that.
function lower(sorted, number, high = sorted.length) {
  let low = 0;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle] >= number) high = middle; else low = middle + 1;
  }
  return low;
}

async function readRun(text) {
  const bytes = decode(text);
  let at = 4 + new DataView(bytes.buffer).getUint32(0, true);
  const run = JSON.parse(new TextDecoder().decode(await unpack(bytes.subarray(4, at))));
  const read = run.columns.map(async ([name, size]) => [name, await unpack(bytes.subarray(at, at += size))]);
  const columns = Object.fromEntries(await Promise.all(read));
  const load = run.about['load-began-ns'] / 1e6;
  // A history from another tool has no messages, and may have no times: then a record's index stands for its time.
  run.imported = run.results.imported;
  run.hasTimes = run.imported?.['has-times'] ?? true;
  run.isScenario = run['is-scenario'];
  run.nameOfNode = run.about.nodes.map(node => run.names.indexOf(node));
  run.begin = -load;
  run.end = run.about['ended-ns'] / 1e6 - load;
  run.messages = readMessages(run, columns);
  readSegments(run);
  run.events = readEvents(run, columns, load);
  run.ops = readOps(run, columns);
  run.logs = readLogs(run, columns, load);
  run.end = Math.max(run.end, run.events.count ? run.events.time[run.events.count - 1] : 0);
  linkOps(run, columns['message-op']);
  run.turns = readTurns(run, columns, load);
  return run;
}

function readMessages(run, columns) {
  const count = countOf(columns['message-src']);
  const read = name => column(columns[name], count, Uint32Array);
  const messages = {
    count, src: read('message-src'), dest: read('message-dest'), type: read('message-type'),
    bodies: new Texts(columns['body-length'], columns.bodies),
    sent: new Float64Array(count), ended: new Float64Array(count), fate: new Uint8Array(count), reason: new Uint8Array(count),
    sendEvent: new Uint32Array(count), endEvent: new Uint32Array(count), kind: new Uint8Array(count),
    again: new Map(), op: new Int32Array(count).fill(-1), setUp: new Uint8Array(count),
  };
  const nodes = new Set(run.about.nodes);
  run.isClient = run.names.map(name => name.startsWith('c') && !nodes.has(name));
  run.isService = run.names.map(name => SERVICES.has(name));
  run.isController = run.names.map(name => CONTROLLERS.has(name) && !nodes.has(name));
  const errors = run.types.map(type => type === 'error'), setUp = run.types.map(type => SET_UP.has(type));
  for (let m = 0; m < count; m++) {
    const src = messages.src[m], dest = messages.dest[m], type = messages.type[m];
    messages.kind[m] = run.isController[src] ? CONTROL : errors[type] ? ERROR : run.isClient[src] || run.isClient[dest] ? CLIENT
      : run.isService[src] || run.isService[dest] ? SERVICE : SERVER;
    messages.setUp[m] = setUp[type] || run.isController[dest] ? 1 : 0;
  }
  return messages;
}

function readEvents(run, columns, load) {
  const count = countOf(columns['event-kind']), messages = run.messages;
  const kind = column(columns['event-kind'], count, Uint32Array), gap = column(columns['event-gap'], count, Float64Array);
  const back = column(columns['event-back'], count - messages.count, Uint32Array);
  const time = new Float64Array(count), message = new Uint32Array(count);
  let now = 0, sent = 0, ends = 0;
  for (let e = 0; e < count; e++) {
    now += gap[e];
    time[e] = now / 1e6 - load;
    const m = message[e] = kind[e] === 0 ? sent++ : sent - 1 - back[ends++];
    if (kind[e] === 0) { messages.sendEvent[m] = e; continue; }
    if (messages.fate[m] !== FLYING) {
      messages.again.set(m, { lost: kind[e] > 1, event: e });
      continue;
    }
    messages.fate[m] = kind[e] === 1 ? RECEIVED : LOST;
    messages.reason[m] = kind[e] > 1 ? kind[e] - 2 : 0;
    messages.endEvent[m] = e;
  }
  placeMessages(messages, time);
  return { count, time, message, kind };
}

// Puts each message where its events are on the axis.
function placeMessages(messages, time) {
  for (let m = 0; m < messages.count; m++) {
    messages.sent[m] = time[messages.sendEvent[m]];
    messages.ended[m] = messages.fate[m] === FLYING ? Infinity : time[messages.endEvent[m]];
  }
  for (const again of messages.again.values()) again.time = time[again.event];
  // Which messages may be on their way in a span of time: the latest end in each block of them.
  const BLOCK = 256, blocks = new Float64Array(Math.ceil(messages.count / BLOCK)).fill(-Infinity);
  for (let m = 0; m < messages.count; m++) {
    let end = messages.fate[m] === FLYING ? messages.sent[m] : messages.ended[m];
    if (messages.again.has(m)) end = Math.max(end, messages.again.get(m).time);
    if (end > blocks[m / BLOCK | 0]) blocks[m / BLOCK | 0] = end;
  }
  messages.within = (from, to, visit) => {
    const last = upper(messages.sent, to);
    for (let b = 0; b * BLOCK < last; b++) {
      if (blocks[b] < from) continue;
      for (let m = b * BLOCK, end = Math.min(last, m + BLOCK); m < end; m++) {
        if (messages.ended[m] >= from || (messages.fate[m] === FLYING && messages.sent[m] >= from) || messages.again.has(m)) visit(m);
      }
    }
  };
}

function readOps(run, columns) {
  const count = countOf(columns['op-gap']);
  const read = (name, into = Uint32Array) => column(columns[name], count, into);
  const index = read('op-index'), invoked = read('op-gap', Float64Array), outcome = read('op-outcome', Uint8Array);
  const steps = read('op-steps'), completed = read('op-lasted', Float64Array), done = new Int32Array(count).fill(-1);
  const isFinal = new Uint8Array(count), rowOf = new Map();
  for (let o = 0, now = 0, at = 0; o < count; o++) {
    index[o] = at += index[o];
    invoked[o] = (now += invoked[o]) / 1e6;
    isFinal[o] = outcome[o] >> 2;
    outcome[o] &= 3;
    completed[o] = outcome[o] === OPEN ? Infinity : (now + completed[o]) / 1e6;
    rowOf.set(index[o], o);
    if (steps[o]) rowOf.set(done[o] = index[o] + steps[o], o);
  }
  return {
    count, index, done, invoked, completed, outcome, isFinal, rowOf, process: read('op-process', Float64Array), f: read('op-function'),
    texts: new Texts(columns['op-text-length'], columns['op-texts']), messages: Array(count),
    names: new Texts(columns['op-name-length'], columns['op-names']),
    argument(o) { return this.texts.get(3 * o); },
    result(o) { return this.texts.get(3 * o + 1); },
    error(o) { return this.texts.get(3 * o + 2); },
    latency(o) { return completed[o] - invoked[o]; },
  };
}

function readLogs(run, columns, load) {
  const count = countOf(columns['log-node']), time = column(columns['log-time'], count, Float64Array);
  const known = new Float64Array(count);
  let latest = run.begin;
  for (let l = 0; l < count; l++) known[l] = latest = time[l] ? (time[l] - 1) / 1e6 - load : latest;
  const turn = column(columns['log-turn'], count, Int32Array).map(number => number - 1);
  return { count, turn, node: column(columns['log-node'], count, Uint32Array), level: column(columns['log-level'], count, Uint8Array), time: known, texts: new Texts(columns['log-length'], columns['log-texts']) };
}

// Which operation each message belongs to, as a row of `ops`, and the messages of each operation in the order in which they were sent.
function linkOps({ ops, messages }, bytes) {
  const steps = column(bytes, messages.count, Float64Array);
  for (let m = 0, row = 0; m < messages.count; m++) {
    if (!steps[m]) continue;
    const step = steps[m] - 1;
    row += step % 2 ? -(step - 1) / 2 : step / 2;
    messages.op[m] = row;
    (ops.messages[row] ??= []).push(m);
  }
}
