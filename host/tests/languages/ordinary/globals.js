// Uses the globals that a plugin shares with Node.js. Both must return the same.
const BASES = [undefined, 'https://u:p@example.com:8443/a/b/c?x=1#top', 'redis://db/0/1', 'file:///etc/hosts', 'mailto:a@b.c'];
const SCHEMES = ['', 'http:', 'HTTPS:', 'ws:', 'file:', 'nats:', '1x:'];
const STARTS = ['', '/', '//', '\\\\', '///'];
const HOSTS = [
  ...['', 'n1', 'N1.Example.COM', 'n1:80', 'n1:0443', 'n1:', 'n1:65536', 'n1:x', 'a b', 'a%41', 'u@n1', 'me:p:q@r@n1:1', '@', 'localhost'],
  ...['127.1', '0x7f.0.0.1', '010.0.0.1', '1.2.3.256', '1.2.3.4.5', '09', '4294967295', 'a.1', 'bücher.example', '例え.テスト'],
  ...['[::1]', '[1:0:0:2:0:0:0:3]:9', '[::ffff:1.2.3.4]', '[1::2::3]', '[1:2:3:4:5:6:7:0]', '[::'],
];
const ENDINGS = ['', '/', '/a/../../b/./c/..', '/%2E%2e/a b/é"{}', "?q=a b'é&r", '#f `<', '?#', '//x'];
const PARTS = ['href', 'origin', 'protocol', 'username', 'password', 'host', 'hostname', 'port', 'pathname', 'search', 'hash'];

function attempt(work) {
  try {
    return work();
  } catch (error) {
    return `${error.name} ${error.code}`;
  }
}

function urls() {
  const inputs = SCHEMES.flatMap((scheme) => STARTS.flatMap((start) => HOSTS.map((host) => scheme + start + host)));
  // Every part meets every base and ending, without the whole product.
  const cases = inputs.flatMap((input, at) => BASES.map((base, other) => [input + ENDINGS[(at + other) % ENDINGS.length], base]));
  // Node.js 20 departs from the standard if a relative reference to an opaque path has a fragment.
  return cases.filter(([input, base]) => !(base?.startsWith('mailto') && input.indexOf('#') > 0)).map(([input, base]) => `${input} on ${base}: ${attempt(() => {
    const url = new URL(input, base);
    return PARTS.map((part) => url[part]).join(' ');
  })}`);
}

function setters() {
  const values = ['', 'wss', 'x y', 'n2:81', '443', '/a/../b?c', '?a=1#', '#z', 'http://n3/'];
  // Node.js 20 removes the port where the standard keeps it.
  const isStandard = (part) => (value) => (part === 'port' ? /^\d*$/.test(value) : part !== 'host' || !value.includes(':/'));
  return BASES.slice(1).flatMap((base) => PARTS.filter((part) => part !== 'origin').flatMap((part) => values.filter(isStandard(part)).map((value) => {
    const url = new URL(base);
    return `${base} ${part}=${value}: ${attempt(() => Object.assign(url, { [part]: value }).href)} ${url.searchParams}`;
  })));
}

function queries() {
  const url = new URL('http://n1/?b=1+2&a=%C3%A9%zz%ff&&b=&c');
  const { searchParams: params } = url;
  const seen = [[...params], params.getAll('b'), params.get('d'), params.has('b', ''), params.size];
  params.append('é ~', '*&=');
  params.set('b', 3);
  params.delete('c');
  params.sort();
  return [...seen, url.href, `${new URLSearchParams({ a: 1 })}`, `${new URLSearchParams([['a', 'b']])}`, JSON.stringify(url)];
}

async function others() {
  const original = { set: new Set([1]), date: new Date(5), bytes: Uint8Array.of(1) };
  original.self = original;
  const copy = structuredClone(original);
  const controller = new AbortController();
  const heard = [];
  AbortSignal.any([controller.signal]).addEventListener('abort', (event) => heard.push(event.type));
  controller.abort();
  const timeout = AbortSignal.timeout(1);
  await new Promise((resolve) => setTimeout(resolve, 5));
  await new Promise((resolve) => setImmediate(resolve));
  await new Promise((resolve) => process.nextTick(resolve));
  setInterval(() => {}, 1000).unref();
  const decoder = new TextDecoder();
  return [
    [copy !== original, copy.self === copy, [...copy.set], copy.date.getTime(), attempt(() => structuredClone(() => {}))],
    [heard, timeout.reason.name, new CustomEvent('x', { detail: 1 }).detail, global === globalThis],
    [Buffer.from('é😀').toString('base64'), Buffer.from('c3a9ff', 'hex').toString(), Buffer.alloc(4, 1).readUInt32BE()],
    [decoder.decode(Uint8Array.of(0xc3), { stream: true }), decoder.decode(Uint8Array.of(0xa9))],
  ];
}

export async function observe() {
  return [...urls(), ...setters(), ...queries(), ...(await others())].map((result) => JSON.stringify(result));
}
