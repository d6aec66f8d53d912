'use strict';
// The desk: says to the debugger what a reader does, shows what it answers, and keeps the reports beside each other together.

const $ = selector => document.querySelector(selector);
function make(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) if (name === 'class') element.className = value; else element.setAttribute(name, value);
  element.append(...children);
  return element;
}
const seconds = ms => `${(Math.floor(ms + 1e-6) / 1000).toFixed(3)} s`;

let session = null;      // what the debugger told last
let chosen = null;       // the message that a reader has selected
let shown = [];          // the branches whose reports are on the page
const frames = new Map();   // by branch: { section, frame, isReady }
let last = Promise.resolve();

// Lines go one after the other, and so do their answers.
function say(...lines) { return last = last.then(() => send(lines)); }
async function send(lines) {
  $('#desk').classList.add('busy');
  const watch = setInterval(showWork, 500);
  try {
    const answer = await fetch('say', { method: 'POST', body: lines.join('\n') });
    if (!answer.ok) throw new Error(await answer.text());
    take(await answer.json());
  } catch (error) {
    tell($('#said'), [`Cannot reach the debugger: ${error.message}`], true);
  } finally {
    clearInterval(watch);
    $('#work').hidden = true;
    $('#desk').classList.remove('busy');
  }
}

// How far it is with something that takes long, and a way out.
async function showWork() {
  const percent = await fetch('work').then(answer => answer.text(), () => '?');
  $('#work span').textContent = `${percent}%`;
  $('#work').hidden = !$('#desk').classList.contains('busy');
}

function tell(element, lines, hasFailed) {
  element.textContent = lines.join('\n');
  element.classList.toggle('failed', hasFailed);
}

function take(told) {
  if (!session || session.current !== told.current || session.place !== told.place) chosen = told.message;
  session = told;
  tell($('#place'), told.here, false);
  // An answer stays to be read while one steps on; what went wrong before is over.
  if (told.lines.length || $('#said').classList.contains('failed')) tell($('#said'), told.lines, told['has-failed']);
  $('#time').textContent = seconds(told.time);
  if (!$('#node').options.length) $('#node').append(...told.nodes.map(node => make('option', {}, node)));
  showChosen();
  showBranches();
  showRuns();
  follow();
}

function showChosen() {
  $('#message').textContent = chosen === null ? 'select a message above' : `message #${chosen}`;
  for (const button of $('#message-form').querySelectorAll('button')) button.disabled = chosen === null;
}

function showBranches() {
  $('#branches').replaceChildren(...session.branches.map((branch, number) => {
    const button = make('button', { type: 'button' }, `${number}  ${branch.verdict}  ${branch.change || 'original run'}`);
    if (number === session.current) button.setAttribute('aria-current', 'true');
    button.addEventListener('click', () => say(`branch ${number}`));
    return make('li', {}, button);
  }));
}

// A branch stands beside the run in which one thing was changed.
function showRuns() {
  const { current, branches } = session, wanted = current ? [branches[current].parent, current] : [0];
  if (wanted.join() === shown.join()) return;
  shown = wanted;
  const sections = wanted.map(number => {
    if (!frames.has(number)) frames.set(number, makeRun(number));
    return frames.get(number).section;
  });
  for (const section of [...$('#runs').children]) if (!sections.includes(section)) { section.remove(); }
  // A frame that is moved loads again, so those that are there stay where they are.
  sections.forEach((section, place) => {
    section.style.order = place;
    if (!section.isConnected) { frames.get(wanted[place]).isReady = false; $('#runs').append(section); }
  });
  arrange();
}

function makeRun(number) {
  const { change, verdict, violation } = session.branches[number];
  const frame = make('iframe', { src: `run/${number}`, title: change || 'original run' });
  const name = number ? `branch ${number}: ${change}` : 'original run';
  const header = make('header', {}, make('b', { class: verdict }, verdict), make('span', { title: violation ?? '' }, violation ? `${name}. ${violation}` : name));
  return { section: make('section', { class: 'run' }, header, frame), frame, isReady: false };
}

function tellFrame(number, message) {
  const { frame, isReady } = frames.get(number);
  if (isReady) frame.contentWindow.postMessage(message, location.origin);
}

// Both reports go where the session is: one to the event, the other to the same time.
function follow() {
  for (const number of shown) tellFrame(number, number === session.current ? { turn: session.place - 1 } : { time: session.time });
}

function arrange() {
  const { parts, operations } = session.branches[session.current];
  shown.forEach((number, place) => tellFrame(number, {
    beside: shown.length > 1, theme: document.documentElement.dataset.theme, parting: parts, operations: operations.map(pair => pair[place]).filter(index => index !== null),
  }));
  follow();
}

addEventListener('message', ({ data, source, origin }) => {
  const number = shown.find(number => frames.get(number).frame.contentWindow === source);
  if (origin !== location.origin || number === undefined) return;
  if (data.isReady) {
    frames.get(number).isReady = true;
    source.document.addEventListener('keydown', press, { capture: true });
    if (document.activeElement === document.body) frames.get(number).frame.focus();
    // At the beginning a report has its first anomaly in hand.
    if (session.place === 0 && data.turn >= 0) say(`go @${data.turn + 1}`);
    arrange();
    document.documentElement.dataset.drawn = shown.every(number => frames.get(number).isReady) ? 'yes' : 'no';
  } else if (data.theme) {
    setTheme(data.theme);
  } else if (data.view) {
    for (const other of shown) if (other !== number) tellFrame(other, { view: data.view });
  } else if (number === session.current) {
    say(`go @${data.turn + 1}`).then(() => { chosen = data.message ?? chosen; showChosen(); });
  } else {
    say(`go ${data.time / 1000}`);
  }
});

// One theme for the desk and all reports on it.
function setTheme(theme) {
  document.documentElement.dataset.theme = theme;
  for (const number of shown) tellFrame(number, { theme });
}

// The same keys wherever the focus is, in a report as well. What is none of the desk's is the report's.
const KEYS = { s: 'step', b: 'back', ArrowRight: 'run', ArrowLeft: 'rewind' };
function press(event) {
  const { key, target } = event, isOurs = target.ownerDocument === document, frame = frames.get(session?.current)?.frame;
  if (isOurs && key === 'Escape' && target.matches('input, select')) return frame?.focus();
  if (event.ctrlKey || event.metaKey || event.altKey || target.matches('input, select')) return;
  // Behind the help nothing moves.
  if (target.ownerDocument.querySelector('dialog[open]')) return;
  const isTaken = key === ':' || (KEYS[key] && event.shiftKey === key.startsWith('Arrow'));
  if (isTaken) {
    event.preventDefault();
    event.stopPropagation();
    if (key === ':') $('#line').focus(); else say(KEYS[key]);
  } else if (isOurs && frame && !frame.contentDocument.body.dispatchEvent(new KeyboardEvent('keydown', event))) {
    event.preventDefault();
    frame.focus();
  }
}

function listen() {
  $('#work button').addEventListener('click', () => fetch('stop', { method: 'POST' }));
  document.addEventListener('click', ({ target }) => {
    if (target.dataset.say && target.type === 'button') say(target.dataset.say);
  });
  const forms = {
    'until': verb => `${verb} ${$('#condition').value}`,
    'message-form': verb => `${verb} #${chosen}${verb === 'lose' ? '' : ` ${$('#by').value}`}`,
    'node-form': verb => `${verb} ${$('#node').value} for ${$('#for').value}`,
    'say': () => $('#line').value,
  };
  for (const [id, line] of Object.entries(forms)) {
    document.getElementById(id).addEventListener('submit', event => {
      event.preventDefault();
      say(line(event.submitter?.dataset.say));
      if (id === 'say') $('#line').select();
    });
  }
  document.addEventListener('keydown', press);
}

setTheme(matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light');
listen();
say();
