// The script of the web page. It gets all data from the agent that served the page. Names and texts come from the network, so they are only
// inserted as text, never as HTML.
// The server adds the constant EVENT_TYPES.

const OLD_MS = 4000;
/** With fewer hosts, the filter is hidden. */
const FEW = 12;
/** In longer lists, the services of a host share a row. */
const WORK_ROWS_MAX = 12;
const PROBLEMS_MAX = 8;
const NAMED_MAX = 4;
/** A member becomes suspect at this phi, and is probed from the lower one. */
const PHI_SUSPECT = 8;
const PHI_DOUBTFUL = 3;
const PHI_SHOWN_MAX = 99;
/** Phi climbs from 0 to 8 in about a second, so it's polled faster than the rest of the page. */
const PHI_EVERY_MS = 300;
/** Longer lists are too expensive for that, and show the phi of the last overview. */
const PHI_HOSTS_MAX = 100;

const byId = (id) => document.getElementById(id);
/** The last answer to GET /v1/overview. */
let seen = null;
let seenAtMs = performance.now();

async function ask(path) {
  const response = await fetch(path, { signal: AbortSignal.timeout(5000) });
  if (!response.ok) throw new Error((await response.json()).detail);
  return response.json();
}

function make(tag, className = '', ...children) {
  const element = document.createElement(tag);
  element.className = className;
  element.append(...children);
  return element;
}

/** Only changes elements whose text differs, so that screen readers do not repeat it, and the keyboard focus is kept. */
function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

function setChildren(parent, children) {
  if (
    children.length !== parent.children.length ||
    children.some((child, i) => child !== parent.children[i])
  )
    parent.replaceChildren(...children);
}

function duration(ms) {
  const [size, unit] =
    ms < 60_000
      ? [1000, ' s']
      : ms < 3_600_000
        ? [60_000, ' min']
        : ms < 172_800_000
          ? [3_600_000, ' h']
          : [86_400_000, ' days'];
  return `${Math.max(1, Math.floor(ms / size))}${unit}`;
}

function some(names) {
  // Instead of "and 1 more", the name is shown.
  if (names.length <= NAMED_MAX + 1) return names.join(', ');
  return `${names.slice(0, NAMED_MAX).join(', ')} and ${names.length - NAMED_MAX} more`;
}

function showHead() {
  const ageMs = performance.now() - seenAtMs;
  const isOld = ageMs > OLD_MS;
  if (seen === null && !isOld) return;
  const name = seen?.status.name ?? 'the agent';
  const lost = {
    tone: 'alarm',
    title: `No answer for ${duration(ageMs)}`,
    summary: `Everything below is old: ${name} has stopped, or this browser cannot reach it.`,
    problems: [
      { message: 'the agent does not answer', hint: 'see on its host: systemctl status quorate' },
    ],
  };
  const { tone, title, summary, problems } = isOld ? lost : seen;
  const words = byId('head').firstElementChild;
  byId('head').className = tone;
  document.body.classList.toggle('old', isOld);
  // Screen readers announce changes, but not every second without an answer.
  words.ariaLive = ageMs > OLD_MS + 1000 ? 'off' : 'polite';
  setText(words.children[0], title);
  setText(words.children[1], summary);
  if (document.title !== title) document.title = title;
  showProblems(problems);
}

function showProblems(problems) {
  const more = {
    message: `and ${problems.length - PROBLEMS_MAX} more`,
    hint: 'see all: quorate status',
  };
  const shown =
    problems.length > PROBLEMS_MAX ? [...problems.slice(0, PROBLEMS_MAX), more] : problems;
  const items = shown.map(({ message, hint }) =>
    make('li', '', message, make('p', '', ...withCommands(hint))),
  );
  // A selected command stays selected.
  const list = byId('problems');
  if (
    items.map((item) => item.textContent).join() !==
    [...list.children].map((item) => item.textContent).join()
  )
    list.replaceChildren(...items);
}

const COMMANDS =
  /`[^`]+`|\b(?:quorate|systemctl|journalctl|timedatectl|df|ip)(?: [^\s,;()]*[^\s,;().:])+/g;

/** Commands in a hint can be selected with one click. */
function withCommands(hint) {
  const parts = [];
  let end = 0;
  for (const { 0: command, index } of hint.matchAll(COMMANDS)) {
    parts.push(hint.slice(end, index), make('code', '', command.replaceAll('`', '')));
    end = index + command.length;
  }
  return [...parts, hint.slice(end)];
}

function showVoters({ id: self, clusterState }) {
  const voters = (clusterState?.voters ?? []).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const items = voters.map(({ id, name, ackAgeMs }) => {
    const answers = id === self || (ackAgeMs !== null && ackAgeMs < OLD_MS);
    // If a voter has not been heard since the start of this agent, only its id may be known.
    const shown = name === id ? `${id.slice(0, 8)}…` : name;
    return make('li', answers ? 'voter' : 'voter silent', answers ? shown : `${shown} is silent`);
  });
  byId('voters').replaceChildren(...items);
}

function showWork({ status, work, hosts }) {
  byId('work').parentElement.hidden = !knowsVoters();
  const isKnown = status.state === 'quorate' || work.length === 0;
  setText(byId('work-head'), isKnown ? 'What runs where' : 'What ran where, as last known');
  const isLong = work.length > WORK_ROWS_MAX;
  const isPlain = ({ note }) => note === '';
  const rows = [
    ...work.filter((one) => one.state === 'failing'),
    ...work.filter((one) => one.state !== 'failing' && !(isLong && isPlain(one))),
    ...(isLong
      ? hosts
          .filter(({ runs }) => runs.length > 0)
          .map(({ name, runs }) =>
            rowOfHost(
              name,
              work.filter((one) => isPlain(one) && runs.includes(one.name)),
            ),
          )
      : []),
  ];
  byId('work').className = isLong ? 'long' : '';
  byId('work').hidden = rows.length === 0;
  byId('no-work').hidden = rows.length > 0;
  byId('work').tBodies[0].replaceChildren(...rows.map(workRow));
}

/** All services of a host in one row. */
function rowOfHost(host, those) {
  const ages = those.flatMap(({ forMs }) => forMs ?? []).sort((a, b) => a - b);
  const [least, most] = [ages[0], ages.at(-1)].map((ms) => (ms === undefined ? '' : duration(ms)));
  const since = least === most ? least : `${least} to ${most}`;
  return {
    name: those.map(({ name }) => name).join(', '),
    state: 'running',
    hosts: [host],
    since,
    next: null,
  };
}

function workRow({
  name,
  state,
  hosts,
  forMs = null,
  since = forMs === null ? '' : duration(forMs),
  note = '',
  next,
}) {
  if (note !== '') {
    const cell = make(
      'td',
      '',
      state === 'stopped' || state === 'done' ? `${note} ${since} ago` : note,
    );
    cell.colSpan = 3;
    return make('tr', state, make('td', '', name), cell);
  }
  const others =
    next === null
      ? ''
      : next.length > 3
        ? `${next.length} hosts`
        : next.join(', ') || 'no other host';
  return make(
    'tr',
    state,
    ...[name, some(hosts), since, others].map((text) => make('td', '', text)),
  );
}

function tagWords({ tags }) {
  return Object.entries(tags).map(([name, value]) => (value === '' ? name : `${name}=${value}`));
}

function phiText(phi) {
  return phi > PHI_SHOWN_MAX ? `>${PHI_SHOWN_MAX}` : phi.toFixed(1);
}

/** The overview leaves out hosts when there are very many, but its counts include them. */
function countText(counts, listedCount) {
  const states = Object.entries(counts).filter(([, count]) => count > 0);
  const total = states.reduce((sum, [, count]) => sum + count, 0);
  const listed = total > listedCount ? ` (${listedCount} shown)` : '';
  if (states.length <= 1) return `${total} ${total === 1 ? 'host' : 'hosts'}${listed}`;
  return `Hosts: ${states.map(([state, count]) => `${count} ${state}`).join(', ')}${listed}`;
}

/** The button of each host, by its id. */
const tiles = new Map();

function showHosts() {
  const members = seen?.hosts ?? [];
  const wanted = byId('filter').value;
  const shown = members.filter((host) =>
    [host.name, host.state, host.zone, host.address, ...tagWords(host)].some((text) =>
      text.includes(wanted),
    ),
  );
  setText(byId('count'), countText(seen?.status.members ?? {}, members.length));
  byId('filter').hidden = members.length < FEW;
  setChildren(byId('hosts'), shown.map(tileOf));
  // A gossip-only member has a new id after each restart.
  const ids = new Set(members.map(({ id }) => id));
  for (const id of tiles.keys()) if (!ids.has(id)) tiles.delete(id);
  // The Tab key selects one of the hosts, and the arrow keys select the others.
  const buttons = [...byId('hosts').querySelectorAll('button')];
  const current = buttons.find((button) => button === document.activeElement) ?? buttons[0];
  for (const button of buttons) button.tabIndex = button === current ? 0 : -1;
}

function tileOf(host) {
  const { id, name, shown, role, runs, isLoaded, since, drained, address, load, phi } = host;
  if (!tiles.has(id)) {
    const parts = ['state', 'address', 'loads', 'runs', 'drained', 'tags'].map((part) =>
      make('span', part),
    );
    const fresh = make('button', '', make('b'), ...parts, gauge('load'), gauge('phi'));
    fresh.addEventListener('click', () => showHost(id));
    tiles.set(id, fresh);
  }
  const tile = tiles.get(id);
  tile.className = `tile ${shown}${isLoaded ? ' loaded' : ''}`;
  const isThere = shown === 'alive' || shown === 'suspect';
  const texts = [
    name,
    isThere
      ? [role, name === seen.status.name ? 'this host' : ''].filter(Boolean).join(', ')
      : shown,
    address,
    isLoaded ? `runs ${runs.length} of ${seen.work.length}` : '',
    isThere
      ? some(runs)
      : shown === 'fenced'
        ? ''
        : `${duration(Date.now() - Date.parse(since))} ago`,
    shown === 'suspect' ? 'suspect' : isThere && drained ? 'drained' : '',
    some(tagWords(host)),
  ];
  texts.forEach((text, i) => {
    setText(tile.children[i], text);
  });
  showGauge(tile.querySelector('.load'), load, 100, (value) => `${value}%`);
  showGauge(tile.querySelector('.phi'), phi, PHI_SUSPECT, phiText);
  tile.querySelector('.phi').classList.toggle('doubtful', phi >= PHI_DOUBTFUL);
  return tile;
}

/** A label, a bar and a number. */
function gauge(label) {
  return make(
    'span',
    `gauge ${label}`,
    label,
    make('span', 'bar', make('span')),
    make('span', 'value'),
  );
}

function showGauge(element, value, full, textOf) {
  element.hidden = value === null;
  if (value === null) return;
  const [bar, number] = element.children;
  bar.firstChild.style.width = `${Math.min(100, (100 * value) / full)}%`;
  setText(number, textOf(value));
}

/** A gossip-only agent knows nothing about voters, locks or services. */
function knowsVoters() {
  return seen.status.state !== 'gossip-only';
}

function votesText({ voter, witness, gossipOnly }) {
  if (gossipOnly) return 'no, it only gossips';
  if (!knowsVoters()) return '';
  return voter ? (witness ? 'yes, as a witness' : 'yes') : 'no';
}

function showHost(id) {
  const host = seen.hosts.find((one) => one.id === id);
  const { name, state, load, phi, since, address, zone, version, rttMs, role, runs, drained } =
    host;
  const [title, table] = byId('host').children;
  title.textContent = name;
  const rows = [
    ['State', `${state} since ${new Date(since).toLocaleString([], { hourCycle: 'h23' })}`],
    [
      'Drained',
      drained ? `by ${drained.by}${drained.reason === '' ? '' : `: ${drained.reason}`}` : '',
    ],
    ['Runs', runs.join(', ')],
    ['Leads', knowsVoters() ? (role === 'leader' ? 'yes' : 'no') : ''],
    ['Votes', votesText(host)],
    ['Address', address],
    ['Tags', tagWords(host).join(', ')],
    ['Phi', phi === null ? '' : `${phiText(phi)} (suspect from ${PHI_SUSPECT})`],
    ['Load', load === null ? '' : `${load}%`],
    ['Round trip', rttMs === null ? '' : `${rttMs.toFixed(1)} ms`],
    ['Zone', zone],
    ['Version', version],
  ];
  const row = ([key, value]) => make('tr', '', make('th', '', key), make('td', '', value));
  const body = make('tbody', '', ...rows.filter(([, value]) => value !== '').map(row));
  table.replaceChildren(body);
  byId('host').showModal();
}

const STEPS = { ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1 };

function moveAmongHosts(event) {
  const buttons = [...byId('hosts').querySelectorAll('button')];
  const next = buttons[buttons.indexOf(event.target) + STEPS[event.key]];
  if (next === undefined) return;
  event.preventDefault();
  event.target.tabIndex = -1;
  next.tabIndex = 0;
  next.focus();
}

function showStory(timeline) {
  const dayText = (at) =>
    at.toLocaleDateString([], { weekday: 'long', month: 'long', day: 'numeric' });
  let day = dayText(new Date());
  const items = timeline.flatMap(({ time, tone, text }) => {
    const at = new Date(time);
    const label = make('time', '', at.toLocaleTimeString([], { hourCycle: 'h23' }));
    label.dateTime = time;
    const item = make('li', tone, label, text);
    if (dayText(at) === day) return [item];
    day = dayText(at);
    return [make('li', 'day', day), item];
  });
  byId('story').replaceChildren(...items);
}

async function look() {
  if (document.hidden) return;
  const sentAtMs = performance.now();
  try {
    seen = await ask('/v1/overview');
    seenAtMs = sentAtMs;
    showVoters(seen.status);
    showWork(seen);
    showStory(seen.timeline);
    showHosts();
  } catch {
    // The header shows since when there is no answer.
  }
  showHead();
}

/** Refreshes phi and load. They change without an event, and are cheaper to ask for than an overview. */
async function pollPhi() {
  if (!document.hidden && seen !== null && seen.hosts.length <= PHI_HOSTS_MAX) {
    // The header already reports an agent that doesn't answer.
    const { members } = await ask('/v1/members').catch(() => ({ members: [] }));
    for (const { id, phi, load } of members) {
      const host = seen.hosts.find((one) => one.id === id);
      if (host !== undefined) Object.assign(host, { phi, load });
    }
    showHosts();
  }
  setTimeout(pollPhi, PHI_EVERY_MS);
}

let timer = 0;

/** Events that arrive together cause one request. */
function lookSoon() {
  clearTimeout(timer);
  timer = setTimeout(look, 200);
}

const events = new EventSource('/v1/events');
for (const type of EVENT_TYPES) events.addEventListener(type, lookSoon);
byId('filter').addEventListener('input', showHosts);
byId('hosts').addEventListener('keydown', moveAmongHosts);
document.addEventListener('visibilitychange', lookSoon);
setInterval(showHead, 500);
setInterval(look, 2000);
look();
pollPhi();
