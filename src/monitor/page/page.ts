// The web page's script, which runs in the browser and fills in page.html. It polls the agent that
// served the page for two documents:
//
// - The overview (GET /v1/overview) has the headline, the problems, the *work* (services and locks)
//   and the timeline. We fetch it every two seconds.
// - The member list (GET /v1/members) has every host, with numbers that change quickly, such as
//   *phi* (how overdue its heartbeats are). We usually fetch this list more often.
//
// Hosts are drawn as *tiles*, buttons that open a host's details. A larger cluster, a *fleet*, also
// gets a search box and a dot for each host, grouped by zone.
//
// Names and messages originate on the network, so we only ever insert them as text, never as HTML.

import type { MembersJson, StatusJson } from '../../api-types.ts';
import { PHI_PROBE, PHI_SUSPECT } from '../../membership/failure-detection/phi.ts';
import type {
  HostJson,
  IncidentJson,
  OverviewJson,
  ProblemGroupJson,
  WorkJson,
} from '../monitor-types.ts';
import { byId, makeElement, select, setChildren, setText } from './dom.ts';

/** After this long without an answer, we show the agent, or a voter, as not answering. */
const STALE_MS = 4000;
/** With fewer hosts than this, the tiles are enough, so we hide the search box and the zones. */
const FLEET_HOSTS_MIN = 12;
const TILES_MAX = 60;
/** The order of the states, both in the counts and when we pick hosts for the tiles. */
const WORST_FIRST: readonly HostJson['shown'][] = [
  'fenced',
  'failed',
  'suspect',
  'alive',
  'stopped',
  'left',
];
/** If the table of services and locks would have more rows than this, `showWork` collapses it. */
const WORK_ROWS_MAX = 12;
const PROBLEMS_MAX = 8;
/** How many names a long list shows before "and N more". */
const NAMES_MAX = 4;
/** Any higher phi is shown as `>99`. */
const PHI_SHOWN_MAX = 99;
/**
 * The shortest pause between polls of the member list. It is short because a silent host's phi
 * climbs from 0 to 8 in about a second, and its gauge should show that.
 */
const MEMBER_POLL_MS_MIN = 300;
/**
 * A long member list is expensive to fetch, so the pause between polls is at least this value times
 * the number of hosts.
 */
const MEMBER_POLL_MS_PER_HOST = 3;

const searchBox = byId<HTMLInputElement>('filter');
/** The last answer to GET /v1/overview. */
let overview: OverviewJson | null = null;
/** When we requested `overview`, or when the page loaded if there is none yet. */
let overviewRequestedAtMs = performance.now();
/** The last answer to GET /v1/members. Unlike the overview, it has every host. */
let memberList: Pick<MembersJson, 'members' | 'isCutOff' | 'eventId'> = {
  members: [],
  isCutOff: false,
  eventId: 0,
};

async function fetchJson<Body>(path: string): Promise<Body> {
  const response = await fetch(path, { signal: AbortSignal.timeout(5000) });
  if (!response.ok) throw new Error(`${path} answered ${response.status}`);
  return response.json();
}

/** Formats a duration in a single unit, rounded down but at least `1 s`. Days begin at 48 hours. */
function formatDuration(ms: number): string {
  const inUnits = (unitMs: number, unit: string) =>
    `${Math.max(1, Math.floor(ms / unitMs))} ${unit}`;
  if (ms < 60_000) return inUnits(1000, 's');
  if (ms < 3_600_000) return inUnits(60_000, 'min');
  if (ms < 172_800_000) return inUnits(3_600_000, 'h');
  return inUnits(86_400_000, 'days');
}

function abbreviateList(names: readonly string[]): string {
  // "and 1 more" would take as much room as the name itself.
  if (names.length <= NAMES_MAX + 1) return names.join(', ');
  return `${names.slice(0, NAMES_MAX).join(', ')} and ${names.length - NAMES_MAX} more`;
}

/**
 * Updates the headline, the tab's title and the problems. If the overview is stale, we report there
 * that the agent isn't answering instead.
 */
function showHeader(): void {
  const ageMs = performance.now() - overviewRequestedAtMs;
  const isStale = ageMs > STALE_MS;
  if (overview === null && !isStale) return;
  const name = overview?.status.name ?? 'the agent';
  const noAnswer: Pick<OverviewJson, 'tone' | 'title' | 'summary' | 'problems'> = {
    tone: 'alarm',
    title: `No answer for ${formatDuration(ageMs)}`,
    summary: `Everything below is out of date: ${name} has stopped, or cannot be reached.`,
    problems: [
      {
        message: 'the agent is not answering',
        hint: 'check on its host: systemctl status quorate',
      },
    ],
  };
  const { tone, title, summary, problems } = isStale || overview === null ? noAnswer : overview;
  const headline = byId('headline');
  byId('head').className = memberList.isCutOff ? 'alarm' : tone;
  document.body.classList.toggle('old', isStale);
  // Screen readers announce every change of the headline, and "No answer for 5 s" keeps changing.
  // So we mute the headline a second after the overview has gone stale.
  headline.ariaLive = ageMs > STALE_MS + 1000 ? 'off' : 'polite';
  setText(select('h1', headline), title);
  setText(select('p', headline), summary);
  const cluster = overview?.status.cluster;
  setText(byId('cluster'), cluster === undefined ? '' : `Cluster ${cluster}`);
  setText(select('title'), `${cluster ?? 'quorate'}: ${title}`);
  const cutOffNotice = `${name} seems to be cut off from most of the fleet. The hosts that it suspects may be fine.`;
  const isFenced = overview?.status.state.startsWith('fence');
  setText(byId('cut-off'), memberList.isCutOff && !isStale && !isFenced ? cutOffNotice : '');
  showProblems(problems);
}

/** Shows the first PROBLEMS_MAX problems with their hints, and counts the rest. */
function showProblems(problems: readonly ProblemGroupJson[]): void {
  const overflowNote = {
    message: `and ${problems.length - PROBLEMS_MAX} more`,
    hint: 'see all: quorate status',
  };
  const shownProblems =
    problems.length > PROBLEMS_MAX ? [...problems.slice(0, PROBLEMS_MAX), overflowNote] : problems;
  const items = shownProblems.map(({ message, hint }) =>
    makeElement('li', '', message, makeElement('p', '', hint)),
  );
  // Leave an unchanged list alone, so that the user can select a hint's command and copy it.
  const list = byId('problems');
  const textOf = (elements: Iterable<Element>) =>
    [...elements].map((element) => element.textContent).join();
  if (textOf(items) !== textOf(list.children)) list.replaceChildren(...items);
}

/**
 * Lists the voters in the header, and marks those that haven't renewed the agent's lease lately.
 */
function showVoters({ id: selfId, clusterState }: StatusJson): void {
  const voters = (clusterState?.voters ?? []).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const items = voters.map(({ id, name, ackAgeMs }) => {
    const isAnswering = id === selfId || (ackAgeMs !== null && ackAgeMs < STALE_MS);
    // The agent reports a voter's id as its name until it has learned the real name.
    const label = name === id ? `${id.slice(0, 8)}…` : name;
    return makeElement(
      'li',
      isAnswering ? 'voter' : 'voter silent',
      isAnswering ? label : `${label} is silent`,
    );
  });
  byId('voters').replaceChildren(...items);
  byId('voters-row').hidden = items.length === 0;
}

/**
 * Fills the table of services and locks, with the failing ones first. In a long table, the ones
 * that run normally are collapsed into one row per host.
 */
function showWork({ status, work, hosts }: OverviewJson): void {
  byId('work').parentElement!.hidden = work.length === 0;
  const isCurrent = status.state === 'quorate';
  setText(byId('work-head'), isCurrent ? 'What runs where' : 'What ran where, as last known');
  const isLong = work.length > WORK_ROWS_MAX;
  const isRunningNormally = ({ note }: WorkJson) => note === '';
  const normalWorkOf = ({ runs }: HostJson) =>
    work.filter((item) => isRunningNormally(item) && runs.includes(item.name));
  const busyHosts = isLong ? hosts.filter(({ runs }) => runs.length > 0) : [];
  const rows = [
    ...work.filter((item) => item.state === 'failing').map(workRow),
    ...work
      .filter((item) => item.state !== 'failing' && !(isLong && isRunningNormally(item)))
      .map(workRow),
    ...busyHosts.map((host) => collapsedWorkRow(host.name, normalWorkOf(host))),
  ];

  byId('work').className = isLong ? 'long' : '';
  select('#work tbody').replaceChildren(...rows);
}

/** Returns one row for all of a host's services and locks, with the range of their durations. */
function collapsedWorkRow(host: string, items: readonly WorkJson[]): HTMLElement {
  const ages = items
    .map(({ forMs }) => forMs)
    .filter((ms) => ms !== null)
    .sort((a, b) => a - b);
  const ageText = (ms: number | undefined) => (ms === undefined ? '' : formatDuration(ms));
  const shortest = ageText(ages[0]);
  const longest = ageText(ages.at(-1));
  const duration = shortest === longest ? shortest : `${shortest} to ${longest}`;
  const names = items.map(({ name }) => name).join(', ');
  return tableRow('running', [names, host, duration, '']);
}

/**
 * Returns the row of a service or lock. If it isn't running normally, it has a note such as
 * `failing: …`, which replaces the columns after its name.
 */
function workRow({ name, state, hosts, forMs, note, next }: WorkJson): HTMLElement {
  const duration = forMs === null ? '' : formatDuration(forMs);
  if (note === '') {
    return tableRow(state, [name, abbreviateList(hosts), duration, successorsText(next)]);
  }
  const hasEnded = state === 'stopped' || state === 'done';
  const cell = makeElement('td', '', hasEnded ? `${note} ${duration} ago` : note);
  cell.colSpan = 3;
  return makeElement('tr', state, makeElement('td', '', name), cell);
}

function tableRow(state: WorkJson['state'], cells: readonly string[]): HTMLElement {
  return makeElement('tr', state, ...cells.map((text) => makeElement('td', '', text)));
}

/** Returns the text for the column "Could take over". `hosts` is null if unknown. */
function successorsText(hosts: WorkJson['next']): string {
  if (hosts === null) return '';
  if (hosts.length > 3) return `${hosts.length} hosts`;
  return hosts.join(', ') || 'no other host';
}

function tagWords({ tags }: HostJson): string[] {
  return Object.entries(tags).map(([name, value]) => (value === '' ? name : `${name}=${value}`));
}

function phiText(phi: number): string {
  return phi > PHI_SHOWN_MAX ? `>${PHI_SHOWN_MAX}` : phi.toFixed(1);
}

/** Counts the hosts in each state, for example `2 suspect, 40 alive`. */
function statesText(hosts: readonly HostJson[]): string {
  // If the agent is upgraded while the page is open, it may report states that we don't know.
  const states = new Set([...WORST_FIRST, ...hosts.map(({ shown }) => shown)]);
  return [...states]
    .map((state) => {
      const count = hosts.filter(({ shown }) => shown === state).length;
      return count === 0 ? null : `${count} ${state}`;
    })
    .filter((text) => text !== null)
    .join(', ');
}

/** Returns the heading above the hosts, such as `42 hosts` or `42 hosts: 2 suspect, 40 alive`. */
function hostCountText(hosts: readonly HostJson[]): string {
  const total = `${hosts.length} ${hosts.length === 1 ? 'host' : 'hosts'}`;
  return hosts.every(({ shown }) => shown === 'alive') ? total : `${total}: ${statesText(hosts)}`;
}

/**
 * Returns every host of the member list, with the overview's details where it has any. The
 * heartbeat counter, phi and load always come from the member list, which is usually fresher.
 */
function allHosts({ hosts }: OverviewJson): HostJson[] {
  const details = new Map(hosts.map((host) => [host.id, host]));
  return memberList.members.map((member) => {
    const { id, state, isGossipOnly, counter, phi, load } = member;
    const host = details.get(id);
    if (host !== undefined) return { ...host, counter, phi, load };
    return {
      ...member,
      shown: state,
      role: isGossipOnly ? 'gossip' : '',
      runs: [],
      hasExcessWork: false,
    };
  });
}

/** Returns the hosts that match every word of the query. */
function searchHosts(hosts: readonly HostJson[], query: string): HostJson[] {
  const words = query.toLowerCase().split(/\s+/);
  return hosts.filter((host) => {
    const fields = [
      host.name,
      host.shown,
      badgeText(host),
      host.zone,
      host.address,
      ...tagWords(host),
    ];
    const text = fields.join(' ').toLowerCase();
    return words.every((word) => text.includes(word));
  });
}

/** Orders hosts for the tiles: voters first, then worse states, then unstable hosts. */
function byRelevance(a: HostJson, b: HostJson): number {
  return (
    Number(b.isVoter) - Number(a.isVoter) ||
    WORST_FIRST.indexOf(a.shown) - WORST_FIRST.indexOf(b.shown) ||
    Number(b.isUnstable) - Number(a.isUnstable)
  );
}

/** Draws each host as a dot in its zone, and dims those that the search didn't find. */
function showZones(hosts: readonly HostJson[], matches: ReadonlySet<HostJson>): void {
  const zones = new Map<string, HostJson[]>(hosts.map(({ zone }) => [zone, []]));
  for (const host of hosts) zones.get(host.zone)!.push(host);
  const dotOf = (host: HostJson) => {
    const dot = makeElement('i', matches.has(host) ? colorOf(host) : `${colorOf(host)} dimmed`);
    dot.title = `${host.name}: ${[host.shown, badgeText(host)].filter(Boolean).join(', ')}`;
    dot.dataset.id = host.id;
    return dot;
  };
  const blocks = [...zones.keys()].sort().map((zone, i) => {
    const inZone = zones.get(zone)!;
    const dots = makeElement('div', 'dots', ...inZone.map(dotOf));
    // Screen readers get the counts instead.
    dots.ariaHidden = 'true';
    const label = makeElement(
      'p',
      '',
      makeElement('b', '', zone || 'No zone'),
      ' ',
      statesText(inZone),
    );
    const block = makeElement('div', '', label, dots);
    // Keep a zone's old element if nothing has changed, because replacing a dot under the pointer
    // would close its tooltip.
    const current = byId('zones').children[i];
    return current?.isEqualNode(block) ? current : block;
  });
  setChildren(byId('zones'), blocks);
}

/** Returns the note that says how many hosts match the search, and whether some have no tile. */
function searchResultText(foundCount: number, total: number): string {
  const matchNote = foundCount < total ? `Found ${foundCount} of ${total} hosts. ` : '';
  if (foundCount <= TILES_MAX) return matchNote;
  return `${matchNote}Showing ${TILES_MAX}, with voters and hosts in trouble first.`;
}

/** Each host's tile, by the host's id. Reusing the tiles preserves the keyboard focus. */
const tiles = new Map<string, HTMLElement>();

/** Updates the section on hosts: the heading, the zones, and the tiles that match the search. */
function showHosts(overview: OverviewJson | null): void {
  if (overview === null || memberList.members.length === 0) return;
  const hosts = allHosts(overview);
  const isFleet = hosts.length >= FLEET_HOSTS_MIN;
  const matches = isFleet ? searchHosts(hosts, searchBox.value) : hosts;
  const hostsWithTiles =
    matches.length > TILES_MAX ? matches.toSorted(byRelevance).slice(0, TILES_MAX) : matches;
  setText(byId('count'), hostCountText(hosts));
  setText(byId('found'), searchResultText(matches.length, hosts.length));
  searchBox.hidden = !isFleet;
  showZones(isFleet ? hosts : [], new Set(matches));
  setChildren(
    byId('hosts'),
    hostsWithTiles.map((host) => updateTile(host, overview)),
  );
  // Drop the tiles that aren't shown. Otherwise they would pile up, because a gossip-only member
  // (one that can't vote or hold locks) has a new id after each restart.
  const ids = new Set(hostsWithTiles.map(({ id }) => id));
  for (const id of tiles.keys()) if (!ids.has(id)) tiles.delete(id);
  // The Tab key stops at only one tile. The arrow keys reach the others.
  const buttons = [...byId('hosts').querySelectorAll('button')];
  const current = buttons.find((button) => button === document.activeElement) ?? buttons[0];
  for (const button of buttons) button.tabIndex = button === current ? 0 : -1;
}

/** Creates an empty tile. `updateTile` finds its lines by their CSS class. */
function createTile(id: string): HTMLElement {
  const lines = ['state', 'address', 'loads', 'runs', 'badge', 'tags', 'heartbeat'].map((line) =>
    makeElement('span', line),
  );
  const tile = makeElement(
    'button',
    '',
    makeElement('b', 'name'),
    ...lines,
    createGauge('load'),
    createGauge('phi'),
  );
  tile.addEventListener('click', () => showHostDialog(id));
  return tile;
}

/** Brings the host's tile up to date, creating it if necessary, and returns it. */
function updateTile(host: HostJson, { status, work }: OverviewJson): HTMLElement {
  const { id, name, shown, role, runs, hasExcessWork, address, counter, load, phi } = host;
  const tile = tiles.get(id) ?? createTile(id);
  tiles.set(id, tile);
  tile.className = `tile ${colorOf(host)}${hasExcessWork ? ' loaded' : ''}`;
  const isUp = shown === 'alive' || shown === 'suspect';
  const selfLabel = name === status.name ? 'this host' : '';
  const texts = {
    name,
    state: [shown === 'alive' ? '' : shown, isUp ? role : '', selfLabel].filter(Boolean).join(', '),
    address,
    loads: hasExcessWork ? `runs ${runs.length} of ${work.length}` : '',
    runs: isUp ? abbreviateList(runs) : downtimeText(host),
    badge: badgeText(host),
    tags: abbreviateList(tagWords(host)),
    heartbeat: counter === 0 ? '' : `heartbeat ${counter}`,
  };
  for (const [line, text] of Object.entries(texts)) setText(select(`.${line}`, tile), text);
  showGauge(select('.load', tile), load, 100, (value) => `${value}%`);
  showGauge(select('.phi', tile), phi, PHI_SUSPECT, phiText);
  select('.phi', tile).classList.toggle('doubtful', phi !== null && phi >= PHI_PROBE);
  return tile;
}

/** Says how long ago a host failed, stopped or left. Returns an empty string for a fenced host. */
function downtimeText({ shown, changedAt }: HostJson): string {
  return shown === 'fenced' ? '' : `${formatDuration(Date.now() - Date.parse(changedAt))} ago`;
}

/** Returns the CSS class that colors a host. An unstable host gets the color of a suspect one. */
function colorOf({ shown, isUnstable }: HostJson): HostJson['shown'] {
  return shown === 'alive' && isUnstable ? 'suspect' : shown;
}

/** Returns a live host's warnings, such as `unstable, drained`, or an empty string. */
function badgeText({ shown, drained, isUnstable }: HostJson): string {
  if (shown !== 'alive') return '';
  return [isUnstable && 'unstable', drained && 'drained'].filter(Boolean).join(', ');
}

/** Creates an empty gauge, which consists of a label, a bar and a number. */
function createGauge(label: string): HTMLElement {
  return makeElement(
    'span',
    `gauge ${label}`,
    label,
    makeElement('span', 'bar', makeElement('span')),
    makeElement('span', 'value'),
  );
}

/** Shows `value` in a gauge whose bar is full at `fullScale`. Null hides the gauge. */
function showGauge(
  element: HTMLElement,
  value: number | null,
  fullScale: number,
  textOf: (value: number) => string,
): void {
  element.hidden = value === null;
  if (value === null) return;
  select('.bar > span', element).style.width = `${Math.min(100, (100 * value) / fullScale)}%`;
  setText(select('.value', element), textOf(value));
}

/** Returns false for a gossip-only agent, which knows nothing about voters, locks or services. */
function knowsVoters({ state }: StatusJson): boolean {
  return state !== 'gossip-only';
}

/** Returns the dialog's "Voter" text, or an empty string if the agent can't know. */
function voterText({ isVoter, isWitness, isGossipOnly }: HostJson, status: StatusJson): string {
  if (isGossipOnly) return 'no, it only gossips';
  if (!knowsVoters(status)) return '';
  if (!isVoter) return 'no';
  return isWitness ? 'yes, as a witness' : 'yes';
}

function showHostDialog(id: string): void {
  if (overview === null) return;
  const host = allHosts(overview).find((candidate) => candidate.id === id);
  if (host === undefined) return;
  const rows = detailsOf(host, overview.status)
    .filter(([, value]) => value !== '')
    .map(([label, value]) =>
      makeElement('tr', '', makeElement('th', '', label), makeElement('td', '', value)),
    );
  setText(select('#host h2'), host.name);
  select('#host table').replaceChildren(makeElement('tbody', '', ...rows));
  byId<HTMLDialogElement>('host').showModal();
}

/** Returns the rows of a host's dialog. The caller hides those whose value is empty. */
function detailsOf(host: HostJson, status: StatusJson): [label: string, value: string][] {
  const { state, load, phi, changedAt, address, zone, version, rttMs, role, runs, drained } = host;
  return [
    ['State', `${state} since ${new Date(changedAt).toLocaleString([], { hourCycle: 'h23' })}`],
    [
      'Drained',
      drained ? `by ${drained.by}${drained.reason === '' ? '' : `: ${drained.reason}`}` : '',
    ],
    ['Unstable', host.isUnstable ? 'it loses packets, or its link keeps going down' : ''],
    ['Runs', runs.join(', ')],
    ['Leader', knowsVoters(status) ? (role === 'leader' ? 'yes' : 'no') : ''],
    ['Voter', voterText(host, status)],
    ['Address', address],
    ['Tags', tagWords(host).join(', ')],
    ['Phi', phi === null ? '' : `${phiText(phi)} (suspect from ${PHI_SUSPECT})`],
    ['Load', load === null ? '' : `${load}%`],
    ['Round trip', rttMs === null ? '' : `${rttMs.toFixed(1)} ms`],
    ['Zone', zone],
    ['Version', version],
  ];
}

const ARROW_STEPS: Readonly<Record<string, number>> = {
  ArrowRight: 1,
  ArrowDown: 1,
  ArrowLeft: -1,
  ArrowUp: -1,
};

/** Moves the focus to the next or previous tile if the key is an arrow key. */
function moveTileFocus(event: KeyboardEvent): void {
  const buttons = [...byId('hosts').querySelectorAll('button')];
  const step = ARROW_STEPS[event.key];
  if (step === undefined || !(event.target instanceof HTMLButtonElement)) return;
  const next = buttons[buttons.indexOf(event.target) + step];
  if (next === undefined) return;
  event.preventDefault();
  event.target.tabIndex = -1;
  next.tabIndex = 0;
  next.focus();
}

/** Shows the timeline, with a heading for each day other than today. */
function showTimeline(timeline: readonly IncidentJson[]): void {
  const dayText = (date: Date) =>
    date.toLocaleDateString([], { weekday: 'long', month: 'long', day: 'numeric' });
  let day = dayText(new Date());
  const items = timeline.flatMap(({ occurredAt, tone, text }) => {
    const date = new Date(occurredAt);
    const label = makeElement('time', '', date.toLocaleTimeString([], { hourCycle: 'h23' }));
    label.dateTime = occurredAt;
    const item = makeElement('li', tone, label, text);
    if (dayText(date) === day) return [item];
    day = dayText(date);
    return [makeElement('li', 'day', day), item];
  });
  byId('story').replaceChildren(...items);
}

/** Fetches the overview and redraws the page, unless the tab is hidden. */
async function refreshOverview(): Promise<void> {
  if (document.hidden) return;
  const sentAtMs = performance.now();
  try {
    overview = await fetchJson<OverviewJson>('/v1/overview');
    overviewRequestedAtMs = sentAtMs;
    showVoters(overview.status);
    showWork(overview);
    showTimeline(overview.timeline);
    showHosts(overview);
  } catch {
    // Keep the old overview. Once it is stale, `showHeader` says that the agent isn't answering.
  }
  showHeader();
}

/** Keeps fetching the member list and redrawing the hosts, except while the tab is hidden. */
async function pollMembers(): Promise<void> {
  if (!document.hidden) {
    const before = memberList;
    // On failure we keep the old list. The header already reports an agent that doesn't answer.
    memberList = await fetchJson<MembersJson>('/v1/members').catch(() => before);
    // A new cluster event has probably changed the overview, so fetch that now.
    if (memberList.eventId !== before.eventId) refreshOverview();
    showHosts(overview);
  }
  setTimeout(
    pollMembers,
    Math.max(MEMBER_POLL_MS_MIN, MEMBER_POLL_MS_PER_HOST * memberList.members.length),
  );
}

byId('zones').addEventListener('click', ({ target }) => {
  if (target instanceof HTMLElement && target.dataset.id) showHostDialog(target.dataset.id);
});
searchBox.addEventListener('input', () => showHosts(overview));
byId('hosts').addEventListener('keydown', moveTileFocus);
document.addEventListener('visibilitychange', refreshOverview);
setInterval(showHeader, 500);
setInterval(refreshOverview, 2000);
refreshOverview();
pollMembers();
