// The page's script. It displays a history, which comes either from the simulation (game.ts) or
// from files of real events (outage.js). The build defines PATCHES, QUESTIONS and RULES.

import { outageOf } from './outage.js';
import { patched } from './patch.ts';

/** How much time the timeline spans. */
const WINDOW_MS = 30_000;
/** How often we check whether a story's next step is due. */
const STEP_CHECK_MS = 60;
/** How long a packet is shown in flight. It really arrives within about a millisecond. */
const FLIGHT_MS = 450;
const AFTER = {
  free: 'Try it yourself',
  safe: 'The same with the rule',
  three: 'Add a third host',
};

const byId = (id) => document.getElementById(id);
const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)');
/** The height of the network drawing, on a scale where its width is 100. */
const netHeight = () => (innerWidth < 640 ? 95 : 72);
const speed = () => Number(byId('speed').value);
const seconds = (ms) => `${(Math.max(0, ms) / 1000).toFixed(1)} s`;

const simulations = new Map();
let story = null;
let nextStep = 0;
let lastStepMs = 0;
/** The history on display: a Game or an outage. */
let shown = null;
let viewMs = 0;
let isRunning = true;
let selected = 0;
/** The hosts' elements, and their positions. */
let hosts = [];
let places = [];

function make(tag, className = '', ...children) {
  const element = document.createElement(tag);
  element.className = className;
  element.append(...children);
  return element;
}

function draw(tag, attributes, text = '') {
  const element = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.textContent = text;
  return element;
}

function button(text, action, name = '') {
  const element = make('button', '', text);
  element.dataset.name = name;
  element.addEventListener('click', action);
  return element;
}

/** Screen readers announce a text again whenever it's set, even if it hasn't changed. */
function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

// ── stories ──

/** The module game.ts with one rule removed, or intact if `removal` is null. */
function simulation(removal) {
  if (!simulations.has(removal))
    simulations.set(removal, new Function(patched(byId('sim').text, PATCHES[removal] ?? []))());
  return simulations.get(removal);
}

function newGame(acts) {
  return new (simulation(story.removal).Game)(story.hosts, acts, story.rule !== undefined);
}

function begin(question) {
  start({ ...question, removal: null });
}

/** Starts a rule's story, with the rule on or off. */
function beginRule(rule, isOn) {
  const twice = [
    { text: rule.before },
    { when: 'web runs on n1 and', text: rule.twice, quote: rule.quote },
  ];
  const safe = [
    { text: 'Now the same failure, with the rule.' },
    { when: rule.safeWhen ?? 'starts web', laterMs: 1500, text: rule.safe },
  ];
  start({
    ...rule,
    removal: isOn ? null : rule.name,
    steps: isOn ? safe : twice,
    after: isOn ? ['free'] : ['safe', 'free'],
  });
}

function start(next) {
  story = next;
  nextStep = 0;
  lastStepMs = 0;
  isRunning = true;
  for (const item of byId('lessons').children) item.ariaCurrent = item.dataset.name === story.name;
  for (const item of byId('rules').children) item.ariaChecked = item.dataset.name !== story.removal;
  show(newGame(story.acts));
  step();
}

/** Shows the story's next step, if the line that it's waiting for has appeared. */
function step() {
  const next = story?.steps[nextStep];
  const line =
    next?.when &&
    shown.lines.find(({ atMs, text }) => atMs > lastStepMs && text.includes(next.when));
  if (next === undefined || (next.when && !line)) return;
  nextStep += 1;
  lastStepMs = line?.atMs ?? viewMs;
  if (line) {
    // Move to a frame that shows what the text describes.
    viewMs = line.atMs + (next.laterMs ?? STEP_CHECK_MS);
    shown.run(viewMs);
  }
  const goesLast = nextStep === story.steps.length;
  const after = story.after.map((name) =>
    button(AFTER[name] ?? 'Next question', () => continueWith(name)),
  );
  isRunning = goesLast && nextStep === 1;
  say(next.text, goesLast ? after : [button('Continue', resume)], next.quote);
}

function continueWith(name) {
  if (name === 'safe') beginRule(story, true);
  else if (name === 'free') begin({ ...QUESTIONS[0], hosts: story.hosts });
  else begin(QUESTIONS.find((item) => item.name === name));
}

function resume() {
  isRunning = true;
  byId('note').lastElementChild.replaceChildren();
}

function say(text, buttons = [], quote = '') {
  byId('note').className = quote && 'alarm';
  byId('note').firstElementChild.replaceChildren(
    text,
    quote && make('i', '', ` RULES.md: “${quote}”`),
  );
  byId('note').lastElementChild.replaceChildren(...buttons);
}

// ── what the reader does ──

/** Acting in the past discards the future, and branches off a new history. */
function act(what) {
  if (story === null) return;
  if (shown.acts.some(({ atMs }) => atMs > viewMs) || viewMs < shown.nowMs) {
    shown = newGame(shown.acts.filter(({ atMs }) => atMs <= viewMs));
    shown.run(viewMs);
  }
  shown.act(what);
  if (nextStep < story.steps.length)
    say('Now you decide what happens. To see the story, start it again.');
  nextStep = story.steps.length;
  isRunning = true;
}

function cables() {
  return places.flatMap((_, a) => places.slice(a + 1).map((_, i) => [a, a + 1 + i]));
}

function toggle(which) {
  const { cut } = frameAt(viewMs);
  const intact = which.filter((cable) => !cut.includes(String(cable)));
  // Cut the ones that are still intact. If there are none, repair them all.
  if (which.length > 0) act({ kind: 'cut', cables: intact.length > 0 ? intact : which });
}

function pointAt({ clientX, clientY }) {
  const { left, top, width } = byId('net').getBoundingClientRect();
  return { x: ((clientX - left) / width) * 100, y: ((clientY - top) / width) * 100 };
}

/** Lets the reader drag a line, which cuts every cable that it crosses. */
function startCut(down) {
  const from = pointAt(down);
  const knife = byId('net').appendChild(
    draw('line', { class: 'knife', x1: from.x, y1: from.y, x2: from.x, y2: from.y }),
  );
  const abort = new AbortController();
  const { signal } = abort;
  const move = (event) => {
    knife.setAttribute('x2', pointAt(event).x);
    knife.setAttribute('y2', pointAt(event).y);
  };
  const end = (event) => {
    abort.abort();
    knife.remove();
    const to = pointAt(event);
    const side = (a, b, c) => (b.x - a.x) * (c.y - a.y) > (b.y - a.y) * (c.x - a.x);
    const isCrossed = ([a, b]) =>
      side(from, to, a) !== side(from, to, b) && side(a, b, from) !== side(a, b, to);
    if (event.type === 'pointerup')
      toggle(cables().filter((cable) => isCrossed(cable.map((i) => places[i]))));
  };
  addEventListener('pointermove', move, { signal });
  for (const type of ['pointerup', 'pointercancel']) addEventListener(type, end, { signal });
}

// ── the network ──

function show(history) {
  shown = history;
  viewMs = shown.beginMs;
  selected = 0;
  const { names } = shown;
  const height = netHeight();
  // Arrange the hosts in a circle, starting at the top. Two hosts go side by side.
  const angles = names.map(
    (_, i) => 2 * Math.PI * (i / names.length - (names.length === 2 ? 0.5 : 0.25)),
  );
  const lowest = Math.max(0.5, ...angles.map(Math.sin));
  places = angles.map((angle) => ({
    x: 50 + 36 * Math.cos(angle),
    y: 12 + ((height - 31) * (1 + Math.sin(angle))) / (1 + lowest),
  }));
  byId('net').setAttribute('viewBox', `0 0 100 ${height}`);
  byId('net').replaceChildren(
    ...cables().flatMap((cable) => {
      const [a, b] = cable.map((i) => places[i]);
      const line = { x1: a.x, y1: a.y, x2: b.x, y2: b.y };
      const label = `cable from ${cable.map((i) => names[i]).join(' to ')}`;
      const touch = draw('line', {
        ...line,
        class: 'touch',
        role: 'button',
        tabindex: 0,
        'aria-label': label,
      });
      touch.addEventListener('click', () => toggle([cable]));
      touch.addEventListener('keydown', ({ key }) => key === 'Enter' && toggle([cable]));
      return [touch, draw('line', { ...line, id: `cable-${cable}` })];
    }),
    draw('g', { id: 'packets' }),
  );
  for (const host of hosts) host.remove();
  hosts = names.map((name, i) => {
    const host = button('', () => {
      selected = i;
    });
    host.append(make('b', '', name), make('span'), make('small'));
    host.style.left = `${places[i].x}%`;
    host.style.top = `${(places[i].y / height) * 100}%`;
    return host;
  });
  byId('stage').append(...hosts);
  byId('stage').hidden = names.length > 9;
  byId('acts').hidden = shown.act === undefined;
}

/** The latest frame at or before this time. */
function frameAt(time) {
  return shown.frames.findLast(({ atMs }) => atMs <= time) ?? shown.frames[0];
}

function showHosts(frame) {
  const { fenceMs, failMs } = shown.timings;
  const running = frame.hosts.flatMap(({ runs }) => runs);
  frame.hosts.forEach(({ power, runs, leaseUntilMs, seen, heardAtMs }, i) => {
    const [, chips, state] = hosts[i].children;
    const leaseMs = Math.max(0, leaseUntilMs - viewMs);
    const waitMs = failMs - (viewMs - heardAtMs);
    hosts[i].className = `host ${seen}`;
    hosts[i].ariaPressed = i === selected;
    hosts[i].style.setProperty('--lease', Math.min(1, leaseMs / fenceMs));
    hosts[i].style.setProperty(
      '--ring',
      leaseMs < fenceMs / 2 ? 'var(--warning)' : 'var(--healthy)',
    );
    hosts[i].style.setProperty(
      '--waited',
      { alive: 0, suspect: 1 - waitMs / failMs, failed: 1 }[seen],
    );
    const wanted = runs.map(
      (name) => `chip ${name}${running.indexOf(name) < running.lastIndexOf(name) ? ' twice' : ''}`,
    );
    if (String(wanted) !== [...chips.children].map(({ className }) => className).join())
      chips.replaceChildren(...wanted.map((chip, at) => make('div', chip, runs[at])));
    const lease =
      leaseMs === 0 ? 'no lease' : leaseMs > WINDOW_MS ? '' : `lease ${seconds(leaseMs)}`;
    const wait = { alive: '', suspect: `others wait ${seconds(waitMs)}`, failed: 'failed' }[seen];
    setText(state, [power === 'on' ? lease : power, wait].filter(Boolean).join('\n'));
  });
}

function showNet({ cut }) {
  for (const cable of cables())
    byId(`cable-${cable}`).setAttribute('class', cut.includes(String(cable)) ? 'cut' : '');
  const inFlight = new Map();
  for (const packet of reducedMotion.matches ? [] : shown.packets) {
    const progress = (viewMs - packet.atMs) / (FLIGHT_MS * speed());
    if (progress >= 0 && progress <= 1)
      inFlight.set(`${packet.from} ${packet.to}`, { ...packet, progress });
  }
  const dots = [...inFlight.values()].map(({ from, to, isLost, progress }) => {
    const [a, b] = [places[from], places[to]];
    const part = 0.15 + progress * (isLost ? 0.3 : 0.7);
    return draw('circle', {
      cx: a.x + (b.x - a.x) * part,
      cy: a.y + (b.y - a.y) * part,
      r: 0.55,
      class: isLost ? 'lost' : '',
    });
  });
  byId('packets').replaceChildren(...dots);
}

/** The headline. For an outage, it's the most recent event. */
function showHead(frame) {
  if (story === null) {
    const { tone, text, atMs } =
      shown.lines.findLast((line) => line.atMs <= viewMs) ?? shown.lines[0];
    return setHead(tone, text, new Date(atMs).toLocaleString());
  }
  const { names } = shown;
  const namesOf = (test) => names.filter((_, i) => test(frame.hosts[i])).join(' and ');
  const runs = frame.hosts.filter((host) => host.runs.includes('web')).length;
  const on = namesOf((host) => host.runs.includes('web'));
  const silent = namesOf(({ seen }) => seen === 'suspect');
  const alone = namesOf(({ power, leaseUntilMs }) => power === 'on' && leaseUntilMs === null);
  if (runs > 1) {
    const warning = 'Both write to the same data. This is what quorate’s rules prevent.';
    return setHead('alarm', `web runs on ${on} at the same time`, warning);
  }
  const majority = `${Math.floor(names.length / 2) + 1} of ${names.length} hosts`;
  const tone = runs === 0 || alone || silent ? 'warning' : 'healthy';
  const title = on ? `web runs on ${on}` : 'web runs nowhere';
  setHead(tone, title, explain(runs > 0, silent, alone, majority));
}

/** The line below the headline. `silent` and `alone` name hosts, or are empty. */
function explain(isWebRunning, silent, alone, majority) {
  if (!isWebRunning && silent) return `The majority waits until ${silent} can't have a lease left.`;
  if (alone) return `${alone} cannot reach ${majority}, and may not run services.`;
  if (silent) return `The others can't hear ${silent}.`;
  if (!isWebRunning) return 'Another host will start it once it has certainly stopped.';
  return `A host may run services while ${majority} answer it.`;
}

function setHead(tone, title, text) {
  byId('head').className = tone;
  setText(byId('head').querySelector('h1'), title);
  setText(byId('head').querySelector('p'), text);
}

// ── time ──

function showLanes() {
  const [drawing, slider] = byId('lanes').children;
  const { names, spans, failures, nowMs, beginMs, clock } = shown;
  const left = 42;
  const height = 26;
  const width = drawing.clientWidth - left;
  const fromMs = Math.max(beginMs, Math.min(viewMs - WINDOW_MS / 2, nowMs - WINDOW_MS));
  const x = (ms) => left + Math.max(0, Math.min(1, (ms - fromMs) / WINDOW_MS)) * width;
  const bar = (className, lane, begin, end, inset = 2) =>
    draw('rect', {
      class: className,
      x: begin,
      y: lane * height + inset,
      width: end - begin,
      height: height - 2 - 2 * inset,
      rx: 2,
    });
  const bars = spans.map(({ host, service, fromMs: begin, toMs }) => {
    const className = service === null ? 'lease' : service === 'web' ? 'web' : 'other';
    return bar(
      className,
      host,
      x(begin),
      x(toMs ?? nowMs),
      { lease: 2, web: 6, other: 10 }[className],
    );
  });
  const ticks = [0, 1, 2, 3, 4, 5]
    .map((i) => (Math.ceil(fromMs / 5000) + i) * 5000)
    .filter((ms) => x(ms) < left + width - 20);
  drawing.setAttribute('height', names.length * height + 16);
  drawing.replaceChildren(
    ...names.flatMap((name, i) => [
      draw('text', { y: i * height + 17 }, name.slice(0, 6)),
      bar('track', i, left, left + width),
    ]),
    ...bars,
    ...failures
      .filter(({ atMs }) => atMs > fromMs)
      .map(({ host, atMs }) => bar('failure', host, x(atMs), x(atMs) + 3, 0)),
    ...ticks.map((ms) =>
      draw('text', { x: x(ms), y: names.length * height + 13, 'text-anchor': 'middle' }, clock(ms)),
    ),
    draw('path', { d: `M${x(viewMs)} 0h2v${names.length * height}h-2` }),
  );
  slider.min = fromMs;
  slider.max = fromMs + WINDOW_MS;
  slider.value = viewMs;
  slider.ariaValueText = clock(viewMs);
  setText(document.querySelector('output'), clock(viewMs));
  setText(byId('run'), isRunning ? 'Pause' : 'Play');
}

function showStory() {
  const list = byId('story');
  const lines = shown.lines.filter(({ atMs }) => atMs >= shown.beginMs);
  const key = `${lines.length} ${lines.filter(({ atMs }) => atMs <= viewMs).length}`;
  if (list.shown === shown && list.key === key) return;
  list.shown = shown;
  list.key = key;
  const items = lines.map(({ atMs, tone, text }) => {
    const item = make(
      'li',
      `${tone} ${atMs > viewMs ? 'later' : ''}`,
      make('time', '', shown.clock(atMs)),
      text,
    );
    item.addEventListener('click', () => seek(atMs + STEP_CHECK_MS));
    return item;
  });
  list.replaceChildren(...items.reverse());
}

function seek(atMs) {
  viewMs = Math.max(shown.beginMs, Math.min(shown.nowMs, atMs));
  isRunning = false;
}

let drawnMs = 0;

function tick(nowMs) {
  requestAnimationFrame(tick);
  // Browsers don't draw hidden pages, so cap the step to keep time from leaping ahead.
  const untilMs = viewMs + Math.min(100, nowMs - drawnMs) * speed();
  drawnMs = nowMs;
  while (isRunning && viewMs < untilMs) {
    viewMs = Math.min(untilMs, viewMs + STEP_CHECK_MS);
    if (viewMs > shown.nowMs) shown.run(viewMs);
    step();
  }
  if (viewMs > shown.nowMs) seek(shown.nowMs);
  const frame = frameAt(viewMs);
  showHead(frame);
  showHosts(frame);
  showNet(frame);
  showLanes();
  showStory();
  const { power, isSlow } = frame.hosts[selected];
  const [name, , ...acts] = byId('acts').children;
  setText(name, `${shown.names[selected]}:`);
  [power === 'off', power === 'frozen', isSlow].forEach((isOn, i) => {
    acts[i].ariaPressed = isOn;
  });
}

// ── startup ──

async function open(files) {
  const outage = outageOf(await Promise.all([...files].map((file) => file.text())));
  if (outage === null)
    return say('These files contain no events. Write them with: quorate events --json --since 2h');
  story = null;
  for (const item of byId('lessons').children) item.ariaCurrent = false;
  show(outage);
  seek(
    (outage.lines.find(({ tone }) => tone === 'alarm' || tone === 'warning') ?? outage.lines[0])
      .atMs,
  );
  say(
    `${outage.lines.length} events on ${outage.names.length} hosts. Click an event to see the hosts at that time.`,
  );
}

byId('lessons').append(
  ...QUESTIONS.filter(({ title }) => title).map((item) =>
    button(item.title, () => begin(item), item.name),
  ),
);
for (const item of RULES) {
  const element = button('', () => beginRule(item, element.ariaChecked === 'false'), item.name);
  element.role = 'switch';
  element.append(make('span', '', item.rule), item.title, make('i'));
  byId('rules').append(element);
}
const ACTS = {
  off: 'Power off',
  freeze: 'Freeze',
  slow: 'Delay packets',
  'new-disk': 'New disk',
  move: 'Move web here',
};
byId('acts').append(
  make('b'),
  button('Unplug', () => toggle(cables().filter((cable) => cable.includes(selected)))),
  ...Object.entries(ACTS).map(([kind, title]) =>
    button(title, () => act({ kind, host: selected })),
  ),
);
byId('run').addEventListener('click', () => {
  isRunning = !isRunning;
});
byId('lanes').lastElementChild.addEventListener('input', ({ target }) =>
  seek(Number(target.value)),
);
byId('stage').addEventListener('pointerdown', startCut);
document
  .querySelector('[type=file]')
  .addEventListener('change', ({ target }) => open(target.files));
addEventListener('dragover', (event) => event.preventDefault());
addEventListener('drop', (event) => {
  event.preventDefault();
  open(event.dataTransfer.files);
});
begin(QUESTIONS[0]);
requestAnimationFrame(tick);
