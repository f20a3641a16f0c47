// The page's script. It displays the history of the simulation (game.ts).

import { byId, makeElement, select, setText } from '../../src/monitor/page/dom.ts';
import type {
  Act,
  Cable,
  ClusterHistory,
  Frame,
  GameModule,
  HostFrame,
  Line,
  MemberRow,
  Packet,
  TimedAct,
} from './history.ts';
import { type Patch, patched } from './patch.ts';
import type { Question, Rule } from './stories.ts';

// Injected by build.ts.
declare const PATCHES: Readonly<Record<string, readonly Patch[]>>;
declare const QUESTIONS: readonly Question[];
declare const RULES: readonly Rule[];

interface PlayedStory extends Question {
  /** The rule that it demonstrates, if any. */
  readonly rule: Rule | null;
  /** The name of the rule that is switched off, if any. */
  readonly removedRule: string | null;
}

interface Point {
  readonly x: number;
  readonly y: number;
}

/** How much time the timeline spans. */
const WINDOW_MS = 30_000;
/** How often we check whether a story's next step is due. */
const STEP_CHECK_MS = 60;
/** How long a packet is shown in flight. It really arrives within about a millisecond. */
const FLIGHT_MS = 450;
const PHI_SHOWN_MAX = 99;
const NEXT_STORY_LABELS: Readonly<Record<string, string>> = {
  free: 'Try it yourself',
  safe: 'The same with the rule',
  three: 'Add a third host',
};

const slider = select<HTMLInputElement>('#lanes input');
const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)');
/** The height of the network drawing, on a scale where its width is 100. */
const netHeight = () => (innerWidth < 640 ? 95 : 72);
const speed = () => Number(byId<HTMLSelectElement>('speed').value);
const seconds = (ms: number) => `${(Math.max(0, ms) / 1000).toFixed(1)} s`;

const simulations = new Map<string | null, GameModule>();
let story: PlayedStory;
let nextStep = 0;
let lastStepMs = 0;
let shown: ClusterHistory;
let viewMs = 0;
let isRunning = true;
let selected = 0;
let hostButtons: HTMLElement[] = [];
let positions: Point[] = [];

function draw(
  tag: keyof SVGElementTagNameMap,
  attributes: Readonly<Record<string, string | number>>,
  text = '',
): SVGElement {
  const element = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, String(value));
  element.textContent = text;
  return element;
}

function button(text: string, action: () => void, name = ''): HTMLElement {
  const element = makeElement('button', '', text);
  element.dataset.name = name;
  element.addEventListener('click', action);
  return element;
}

// ── stories ──

/** The module game.ts with one rule removed, or intact if `removedRule` is null. */
function loadSimulation(removedRule: string | null): GameModule {
  if (!simulations.has(removedRule)) {
    const patches = removedRule === null ? [] : PATCHES[removedRule]!;
    const code = patched(byId<HTMLScriptElement>('sim').text, patches);
    simulations.set(removedRule, new Function(code)());
  }
  return simulations.get(removedRule)!;
}

function newGame(
  { removedRule, hosts, rule }: PlayedStory,
  acts: readonly TimedAct[],
): ClusterHistory {
  const { Game } = loadSimulation(removedRule);
  return new Game(hosts, acts, rule !== null);
}

function questionNamed(name: string): Question {
  return QUESTIONS.find((question) => question.name === name)!;
}

function beginQuestion(question: Question): void {
  start({ ...question, rule: null, removedRule: null });
}

/** Starts a rule's story, with the rule on or off. */
function beginRule(rule: Rule, isOn: boolean): void {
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
    rule,
    removedRule: isOn ? null : rule.name,
    steps: isOn ? safe : twice,
    after: isOn ? ['free'] : ['safe', 'free'],
  });
}

function start(next: PlayedStory): void {
  story = next;
  nextStep = 0;
  lastStepMs = 0;
  isRunning = true;
  for (const item of byId('lessons').querySelectorAll('button')) {
    item.ariaCurrent = String(item.dataset.name === story.name);
  }
  for (const item of byId('rules').querySelectorAll('button')) {
    item.ariaChecked = String(item.dataset.name !== story.removedRule);
  }
  show(newGame(story, story.acts));
  step();
}

/** Shows the story's next step, if the line that it's waiting for has appeared. */
function step(): void {
  const next = story.steps[nextStep];
  if (next === undefined) return;
  const { when } = next;
  const line = when
    ? shown.lines.find(({ atMs, text }) => atMs > lastStepMs && text.includes(when))
    : undefined;
  if (when && !line) return;
  nextStep += 1;
  lastStepMs = line?.atMs ?? viewMs;
  if (line) {
    // Move to a frame that shows what the text describes.
    viewMs = line.atMs + (next.laterMs ?? STEP_CHECK_MS);
    shown.run(viewMs);
  }
  const isLast = nextStep === story.steps.length;
  const after = story.after.map((name) =>
    button(NEXT_STORY_LABELS[name] ?? 'Next question', () => continueWith(name)),
  );
  isRunning = isLast && nextStep === 1;
  say(next.text, isLast ? after : [button('Continue', resume)], next.quote);
}

function continueWith(name: string): void {
  if (name === 'safe' && story.rule !== null) beginRule(story.rule, true);
  else if (name === 'free') beginQuestion({ ...questionNamed(name), hosts: story.hosts });
  else beginQuestion(questionNamed(name));
}

function resume(): void {
  isRunning = true;
  select('#note div').replaceChildren();
}

function say(text: string, buttons: readonly HTMLElement[] = [], quote = ''): void {
  byId('note').className = quote && 'alarm';
  select('#note p').replaceChildren(text, quote && makeElement('i', '', ` RULES.md: “${quote}”`));
  select('#note div').replaceChildren(...buttons);
}

// ── what the reader does ──

/** Acting in the past discards the future, and branches off a new history. */
function act(what: Act): void {
  let game = shown;
  if (game.acts.some(({ atMs }) => atMs > viewMs) || viewMs < game.nowMs) {
    game = newGame(
      story,
      game.acts.filter(({ atMs }) => atMs <= viewMs),
    );
    game.run(viewMs);
  }
  game.act(what);
  shown = game;
  if (nextStep < story.steps.length) {
    say('Now you decide what happens. To see the story, start it again.');
  }
  nextStep = story.steps.length;
  isRunning = true;
}

function cables(): Cable[] {
  return positions.flatMap((_, a) => positions.slice(a + 1).map((_, i): Cable => [a, a + 1 + i]));
}

function endsOf([a, b]: Cable): [Point, Point] {
  return [positions[a]!, positions[b]!];
}

function toggleCables(which: readonly Cable[]): void {
  const { cut } = frameAt(viewMs);
  const intact = which.filter((cable) => !cut.includes(String(cable)));
  // Cut the ones that are still intact. If there are none, repair them all.
  if (which.length > 0) act({ kind: 'cut', cables: intact.length > 0 ? intact : which });
}

function pointAt({ clientX, clientY }: PointerEvent): Point {
  const { left, top, width } = byId('net').getBoundingClientRect();
  return { x: ((clientX - left) / width) * 100, y: ((clientY - top) / width) * 100 };
}

/** Lets the reader drag a line, which cuts every cable that it crosses. */
function startCut(down: PointerEvent): void {
  const from = pointAt(down);
  const knife = byId('net').appendChild(
    draw('line', { class: 'knife', x1: from.x, y1: from.y, x2: from.x, y2: from.y }),
  );
  const abort = new AbortController();
  const { signal } = abort;
  const move = (event: PointerEvent) => {
    knife.setAttribute('x2', String(pointAt(event).x));
    knife.setAttribute('y2', String(pointAt(event).y));
  };
  const end = (event: PointerEvent) => {
    abort.abort();
    knife.remove();
    const to = pointAt(event);
    const side = (a: Point, b: Point, c: Point) =>
      (b.x - a.x) * (c.y - a.y) > (b.y - a.y) * (c.x - a.x);
    const isCrossed = ([a, b]: [Point, Point]) =>
      side(from, to, a) !== side(from, to, b) && side(a, b, from) !== side(a, b, to);
    if (event.type === 'pointerup') {
      toggleCables(cables().filter((cable) => isCrossed(endsOf(cable))));
    }
  };
  addEventListener('pointermove', move, { signal });
  for (const type of ['pointerup', 'pointercancel'] as const) {
    addEventListener(type, end, { signal });
  }
}

// ── the network ──

function show(history: ClusterHistory): void {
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
  positions = angles.map((angle) => ({
    x: 50 + 36 * Math.cos(angle),
    y: 12 + ((height - 31) * (1 + Math.sin(angle))) / (1 + lowest),
  }));
  byId('net').setAttribute('viewBox', `0 0 100 ${height}`);
  byId('net').replaceChildren(
    ...cables().flatMap((cable) => {
      const [a, b] = endsOf(cable);
      const line = { x1: a.x, y1: a.y, x2: b.x, y2: b.y };
      const label = `cable from ${cable.map((i) => names[i]).join(' to ')}`;
      const touch = draw('line', {
        ...line,
        class: 'touch',
        role: 'button',
        tabindex: 0,
        'aria-label': label,
      });
      touch.addEventListener('click', () => toggleCables([cable]));
      touch.addEventListener('keydown', ({ key }) => key === 'Enter' && toggleCables([cable]));
      return [touch, draw('line', { ...line, id: `cable-${cable}` })];
    }),
    draw('g', { id: 'packets' }),
  );
  for (const host of hostButtons) host.remove();
  hostButtons = names.map((name, i) => {
    const host = button('', () => {
      selected = i;
    });
    host.append(makeElement('b', '', name), makeElement('span'), makeElement('small'));
    host.style.left = `${positions[i]!.x}%`;
    host.style.top = `${(positions[i]!.y / height) * 100}%`;
    return host;
  });
  byId('stage').append(...hostButtons);
}

/** The latest frame at or before this time. */
function frameAt(time: number): Frame {
  return shown.frames.findLast(({ atMs }) => atMs <= time) ?? shown.frames[0]!;
}

function showHosts(frame: Frame): void {
  const { leaseMs, failMs } = shown.timings;
  const running = frame.hosts.flatMap(({ runs }) => runs);
  frame.hosts.forEach(({ power, runs, leaseUntilMs, seen, heardAtMs }, i) => {
    const host = hostButtons[i]!;
    const chips = select('span', host);
    const leaseLeftMs = leaseUntilMs === null ? 0 : Math.max(0, leaseUntilMs - viewMs);
    const waitMs = failMs - (viewMs - heardAtMs);
    host.className = `host ${seen}`;
    host.ariaPressed = String(i === selected);
    host.style.setProperty('--lease', String(Math.min(1, leaseLeftMs / leaseMs)));
    host.style.setProperty(
      '--ring',
      leaseLeftMs < leaseMs / 2 ? 'var(--warning)' : 'var(--healthy)',
    );
    host.style.setProperty(
      '--waited',
      String({ alive: 0, suspect: 1 - waitMs / failMs, failed: 1 }[seen]),
    );
    const wanted = runs.map(
      (name) => `chip ${name}${running.indexOf(name) < running.lastIndexOf(name) ? ' twice' : ''}`,
    );
    if (String(wanted) !== [...chips.children].map(({ className }) => className).join()) {
      chips.replaceChildren(...wanted.map((chip, at) => makeElement('div', chip, runs[at]!)));
    }
    const lease = leaseLeftMs === 0 ? 'no lease' : `lease ${seconds(leaseLeftMs)}`;
    const wait = { alive: '', suspect: `others wait ${seconds(waitMs)}`, failed: 'failed' }[seen];
    setText(
      select('small', host),
      [power === 'on' ? lease : power, wait].filter(Boolean).join('\n'),
    );
  });
}

function showNet({ cut }: Frame): void {
  for (const cable of cables()) {
    byId(`cable-${cable}`).setAttribute('class', cut.includes(String(cable)) ? 'cut' : '');
  }
  const inFlight = new Map<string, Packet & { readonly progress: number }>();
  for (const packet of reducedMotion.matches ? [] : shown.packets) {
    const progress = (viewMs - packet.atMs) / (FLIGHT_MS * speed());
    if (progress >= 0 && progress <= 1) {
      inFlight.set(`${packet.from} ${packet.to}`, { ...packet, progress });
    }
  }
  const dots = [...inFlight.values()].map(({ from, to, isLost, progress }) => {
    const [a, b] = [positions[from]!, positions[to]!];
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

function showHead(frame: Frame): void {
  const { names } = shown;
  const namesOf = (test: (host: HostFrame) => boolean) =>
    names.filter((_, i) => test(frame.hosts[i]!)).join(' and ');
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
function explain(isWebRunning: boolean, silent: string, alone: string, majority: string): string {
  if (!isWebRunning && silent) return `The majority waits until ${silent} can't have a lease left.`;
  if (alone) return `${alone} cannot reach a majority, and may not run services.`;
  if (silent) return `The others can't hear ${silent}.`;
  if (!isWebRunning) return 'Another host will start it once it has certainly stopped.';
  return `A host may run services while ${majority} answer it.`;
}

function setHead(tone: Line['tone'], title: string, text: string): void {
  byId('head').className = tone;
  setText(select('#head h1'), title);
  setText(select('#head p'), text);
}

// ── the selected host's member list ──

function showMembers(frame: Frame): void {
  const { power, members } = frame.hosts[selected]!;
  const name = shown.names[selected];
  const caption =
    power === 'on'
      ? `Phi grows slowly while a counter stands still, and by about 1.3 with each missed probe. At ${shown.phiSuspect}, ${name} suspects that host.`
      : `${name} is ${power}.`;
  setText(select('#members h2'), `${name}’s member list`);
  setText(select('#members p'), caption);
  const current = select('#members tbody');
  const next = makeElement('tbody', '', ...members.map(memberRow));
  if (!current.isEqualNode(next)) current.replaceWith(next);
}

function memberRow({ name, counter, phi, state, suspectedAtMs }: MemberRow): HTMLElement {
  const suspected = suspectedAtMs === null ? '' : `at ${shown.clock(suspectedAtMs)}`;
  const cells = [name, String(counter), phiText(phi), state, suspected];
  return makeElement('tr', state, ...cells.map((text) => makeElement('td', '', text)));
}

function phiText(phi: number | null): string {
  if (phi === null) return '–';
  return phi > PHI_SHOWN_MAX ? `>${PHI_SHOWN_MAX}` : phi.toFixed(1);
}

// ── time ──

function showLanes(): void {
  const drawing = select<SVGElement>('#lanes svg');
  const { names, spans, failures, nowMs, beginMs, clock } = shown;
  const left = 42;
  const height = 26;
  const width = drawing.clientWidth - left;
  const fromMs = Math.max(beginMs, Math.min(viewMs - WINDOW_MS / 2, nowMs - WINDOW_MS));
  const x = (ms: number) => left + Math.max(0, Math.min(1, (ms - fromMs) / WINDOW_MS)) * width;
  const bar = (className: string, lane: number, begin: number, end: number, inset = 2) =>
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
  drawing.setAttribute('height', String(names.length * height + 16));
  drawing.replaceChildren(
    ...names.flatMap((name, i) => [
      draw('text', { y: i * height + 17 }, name),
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
  slider.min = String(fromMs);
  slider.max = String(fromMs + WINDOW_MS);
  slider.value = String(viewMs);
  slider.ariaValueText = clock(viewMs);
  setText(select('output'), clock(viewMs));
  setText(byId('run'), isRunning ? 'Pause' : 'Play');
}

/** What the list of events shows. Redrawing it on every frame would swallow clicks. */
let listed: { readonly history: ClusterHistory; readonly key: string } | null = null;

function showStory(): void {
  const list = byId('story');
  const lines = shown.lines.filter(({ atMs }) => atMs >= shown.beginMs);
  const key = `${lines.length} ${lines.filter(({ atMs }) => atMs <= viewMs).length}`;
  if (listed?.history === shown && listed.key === key) return;
  listed = { history: shown, key };
  const items = lines.map(({ atMs, tone, text }) => {
    const item = makeElement(
      'li',
      `${tone} ${atMs > viewMs ? 'later' : ''}`,
      makeElement('time', '', shown.clock(atMs)),
      text,
    );
    item.addEventListener('click', () => seek(atMs + STEP_CHECK_MS));
    return item;
  });
  list.replaceChildren(...items.reverse());
}

function seek(atMs: number): void {
  viewMs = Math.max(shown.beginMs, Math.min(shown.nowMs, atMs));
  isRunning = false;
}

let drawnMs = 0;

function tick(nowMs: number): void {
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
  showMembers(frame);
  showLanes();
  showStory();
  showActs(frame);
}

function showActs(frame: Frame): void {
  const { power, isSlow } = frame.hosts[selected]!;
  setText(select('#acts b'), `${shown.names[selected]}:`);
  const toggles = { off: power === 'off', freeze: power === 'frozen', slow: isSlow };
  for (const [kind, isOn] of Object.entries(toggles)) {
    select(`#acts [data-name=${kind}]`).ariaPressed = String(isOn);
  }
}

// ── startup ──

byId('lessons').append(
  ...QUESTIONS.map((item) =>
    item.title === null ? null : button(item.title, () => beginQuestion(item), item.name),
  ).filter((element) => element !== null),
);
for (const item of RULES) {
  const element = button('', () => beginRule(item, element.ariaChecked === 'false'), item.name);
  element.role = 'switch';
  element.append(makeElement('span', '', item.rule), item.title ?? '', makeElement('i'));
  byId('rules').append(element);
}
const ACTS = [
  ['off', 'Power off'],
  ['freeze', 'Freeze'],
  ['slow', 'Delay packets'],
  ['new-disk', 'New disk'],
  ['move', 'Move web here'],
] as const;
byId('acts').append(
  makeElement('b'),
  button('Unplug', () => toggleCables(cables().filter((cable) => cable.includes(selected)))),
  ...ACTS.map(([kind, title]) => button(title, () => act({ kind, host: selected }), kind)),
);
byId('run').addEventListener('click', () => {
  isRunning = !isRunning;
});
slider.addEventListener('input', () => seek(slider.valueAsNumber));
byId('stage').addEventListener('pointerdown', startCut);
beginQuestion(questionNamed('free'));
requestAnimationFrame(tick);
