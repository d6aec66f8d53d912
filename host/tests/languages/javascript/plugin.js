// What the SDK promises beyond what the guests of the tree use.
import { ErrorCode, RpcError, always, disk, linKv, node, sleep } from 'glomers';

async function* count(to) {
  for (let number = 1; number <= to; number++) {
    await sleep(1);
    yield number;
  }
}

/** A decorator, which QuickJS does not know. */
const twice = (method) => function (...args) { return 2 * method.apply(this, args); };

class Counter {
  @twice count(to) { return to; }
}

/** When and how async functions of every kind end, among the jobs of a chain of reactions. */
async function traceAsyncFunctions() {
  class Traced extends Promise {
    then(...reactions) {
      trace.push('then');
      return super.then(...reactions);
    }
  }
  const trace = [];
  const shared = Promise.withResolvers();
  const functions = {
    async receiver() { return [this === functions, ...arguments]; },
    parameter: async (_, { missing }) => missing,
    values: async () => (await 1) + (await Promise.resolve(2)),
    promise: async () => Promise.resolve(3),
    thenable: async () => await { then(resolve) { resolve(4); resolve(5); } },
    getter: async () => await { get then() { throw 6; } },
    caught: async () => { try { await Promise.reject(7); } catch (error) { return await error; } },
    subclass: async () => await new Traced((resolve) => resolve(8)),
    twice: async () => await Object.assign(Promise.resolve(), { then(resolve) { resolve(9); resolve(10); } }),
    first: async () => await shared.promise,
    second: async () => await shared.promise,
  };
  for (const name of Object.keys(functions)) {
    functions[name](0).then((value) => trace.push(`${name}=${value}`), (error) => trace.push(`${name}!${error.name ?? error}`));
  }
  let chain = Promise.resolve(11).then(shared.resolve);
  for (let turn = 0; turn < 4; turn++) chain = chain.then(() => trace.push('|'));
  await chain;
  return trace.join(' ');
}

const cases = {
  /** The SDK runs async functions itself, exactly as esbuild's helper does. The helper serves a replaced `Promise`. */
  async helper() {
    const Original = Promise;
    const isRunBySdk = async () => new Error().stack.includes('_callAsync');
    const bySdk = [await isRunBySdk(), await traceAsyncFunctions()];
    globalThis.Promise = class extends Original {};
    const byHelper = [await isRunBySdk(), await traceAsyncFunctions()];
    globalThis.Promise = Original;
    return [bySdk, byHelper];
  },

  /** Jobs run in the language's order, before the next event. */
  async order() {
    const order = [];
    setTimeout(() => order.push('timer'), 0);
    queueMicrotask(() => order.push('microtask'));
    Promise.resolve().then(() => order.push('then'));
    (async () => {
      order.push('call');
      await null;
      order.push('await');
    })();
    await sleep(2);
    return order;
  },

  async loop() {
    const numbers = [];
    for await (const number of count(3)) numbers.push(number);
    return numbers;
  },

  /** A loop that is left waits for all that the generator does at its end. */
  async leave() {
    const order = [];
    async function* endless() {
      try {
        for (;;) yield await 1;
      } finally {
        await null;
        order.push('first');
        await sleep(1);
        order.push('second');
      }
    }
    async function* all() {
      yield* endless();
      order.push('not reached');
    }
    for await (const _ of endless()) break;
    for await (const _ of all()) break;
    return order;
  },

  async together() {
    const outcomes = await Promise.allSettled([
      Promise.all([sleep(5).then(() => 1), 2]),
      Promise.any([Promise.reject(3), sleep(1).then(() => 4)]),
      Promise.race([sleep(9), sleep(1).then(() => 5)]),
      Promise.reject(6).finally(() => sleep(1)),
    ]);
    return outcomes.map(({ value, reason }) => value ?? reason);
  },

  async interval() {
    let times = 0;
    const never = setTimeout(() => { times += 100; }, 1);
    clearTimeout(never);
    const timer = setInterval(() => {
      if (++times === 3) clearInterval(timer);
    }, 2);
    await sleep(20);
    return times;
  },

  digits({ text }) {
    return JSON.parse(text, (key, value, { source }) => (key === 'id' ? JSON.rawJSON(source) : value)).id;
  },

  async timeout() {
    try {
      return await linKv.read('key', { timeoutMs: 5 });
    } catch (error) {
      return [error.code, error.isDefinite, error instanceof RpcError];
    }
  },

  /** As for `setTimeout`, a time that is over already is over at once. */
  async over() {
    return linKv.read('key', { timeoutMs: -1000.5 }).catch((error) => error.code);
  },

  async asText() {
    const text = await linKv.read('key', { asText: true, timeoutMs: Infinity });
    return JSON.rawJSON(text);
  },

  /** Numbers of every kind are keys. */
  keys() {
    disk.write(1, 'one');
    disk.write(2n, 'two');
    return disk.scan();
  },

  /** What packages expect. */
  globals() {
    console.assert(true);
    console.assert(false, 'said');
    console.clear();
    console.dirxml('said');
    const id = /^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/;
    const [one, other] = [crypto.randomUUID(), crypto.randomUUID()];
    const random = crypto.getRandomValues(new Uint8Array(1001).subarray(0, 999));
    const bytes = new TextEncoder().encode('a\u00e4\u{1f99c}');
    return [
      id.test(one) && one !== other,
      new Set(random).size > 200,
      new TextDecoder().decode(bytes),
      new TextDecoder().decode(Uint8Array.of(0xe2, 0x82, 0x61, 0xff)),
      new TextEncoder().encodeInto('a\u00e4\u{1f99c}', bytes.subarray(1)),
      process.env.NODE_ENV,
      new Counter().count(21),
    ];
  },

  later(message) {
    setTimeout(() => message.reply({ type: 'later' }), 1);
  },

  refuse() {
    throw new RpcError(ErrorCode.ABORT, 'on purpose');
  },

  async refuseLater() {
    await sleep(1);
    throw new RpcError(1000, 'on purpose');
  },

  throw() {
    null.field;
  },

  async throwLater() {
    await sleep(1);
    null.field;
  },

  forget() {
    linKv.read('key', { timeoutMs: 5 });
  },
};

node.on('init', async () => {
  if (node.settings.get('refuse')) throw new Error('not with this setting');
  await sleep(1);
  console.log('ready', new Map([['a', new Set([1n])]]), 'half of a pair: \ud800');
});

node.on('case', async (message) => {
  const value = await cases[message.body.name](message);
  if (value !== undefined) return { type: 'case_ok', value };
});

/** Mistakes, each of which has to be told with its line. */
const mistakes = {
  code: () => { throw new RpcError('not yet'); },
  negative: () => { throw new RpcError(-1, 'no'); },
  dest: () => node.send(undefined, { type: 'hello' }),
  body: () => node.send('n1', 'hello'),
  timeout: () => node.call('n1', { type: 'hello' }, { timeoutMs: '100' }),
  nan: () => linKv.read('key', { timeoutMs: undefined - 1 }),
  bytes: () => disk.writeBytes('key', 'text'),
  key: () => disk.write(undefined, 'text'),
  options: () => node.call('n1', { type: 'hello' }, 100),
  cas: () => linKv.cas('key', 1, 2, 100),
  range: () => disk.scanRange('a', 'b'),
  sleep: () => sleep(undefined),
  assertion: () => always('a name', true),
  handler: () => node.on('other'),
  callback: () => setTimeout('text', 1),
};

node.on('mistake', ({ body }) => mistakes[body.name]());

const cycle = { type: 'cycle' };
cycle.cycle = cycle;
node.on('number', () => 5);
node.on('cycle', async () => cycle);
node.on('bigint', () => ({ type: 'bigint_ok', value: 1n }));

node.on('generate', () => ({ type: 'generate_ok', id: Math.random() }));
