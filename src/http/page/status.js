// The status page: asks its own server once a second, and shows the answer.
//
// Any role that may create a database chooses its name.  So we never parse text as HTML: all that comes
// from the server goes into text nodes, by element().

'use strict';

const INTERVAL_MS = 1000;
const TIMEOUT_MS = 3000;

// The server refreshes its results only while somebody asks, so the first ones can be very old.
const MAX_MEMBERS_AGE_S = 15;
const MAX_FINDINGS_AGE_S = 90;

// The most and the fewest seconds of commits that the chart shows, and the width of its viewBox.
const CHART_S = 120;
const MIN_CHART_S = 15;
const CHART_WIDTH = 120;

const HEALTHY_STATES = ['running', 'streaming'];
const PASSING_STATES = ['lagging', 'starting', 'waiting', 'copying', 'no leader'];

let previous = null;        // the last answer
let answeredAt = null;      // when that arrived
let rates = [];             // {clock, rate} for each answer

// --- helpers ---

const $ = selector => document.querySelector(selector);

// Returns a new element with these classes and children.  A child can be a string, or null for none.
function element(tag, classes, ...children) {
  const result = document.createElement(tag);

  result.className = classes;
  result.append(...children.filter(child => child !== null));
  return result;
}

// Replaces the children of an element.  If they are the same we keep them, so that a remedy can be selected and copied.
function fill(selector, ...children) {
  const parent = $(selector);
  const fresh = parent.cloneNode(false);

  fresh.append(...children);
  if (!fresh.isEqualNode(parent))
    parent.replaceChildren(...fresh.childNodes);
}

function duration(seconds) {
  const units = [[2 * 86400, 86400, 'days'], [2 * 3600, 3600, 'h'], [120, 60, 'min'], [1, 1, 's']];
  const [, size, name] = units.find(([least]) => seconds >= least) ?? [0, 0.001, 'ms'];

  return `${Math.round(seconds / size)} ${name}`;
}

function timeOf(date) {
  const isToday = date.toDateString() === new Date().toDateString();

  return date.toLocaleString([], { dateStyle: isToday ? undefined : 'medium', timeStyle: 'medium' });
}

const count = (n, noun) => `${n} ${noun}${n === 1 ? '' : 's'}`;
const isHealthy = member => HEALTHY_STATES.includes(member.state);
const stateOf = member => isHealthy(member) ? 'running' : member.state;
const toneOf = member => isHealthy(member) ? 'good' : PASSING_STATES.includes(member.state) ? 'busy' : 'bad';

// --- the summary ---

function showSummary(tone, headline, detail) {
  $('#summary').className = tone;
  fill('#summary h1', headline);
  fill('#summary p', detail);
  document.title = `${headline} · raft_pg`;
}

function summarize(members, findings) {
  const leader = members.find(member => member.role === 'leader');
  const troubled = members.filter(member => !isHealthy(member));
  const states = troubled.filter(member => member.state !== 'no leader')
    .map(member => `${member.name}: ${member.state}`).join(' · ');

  if (!leader)
    showSummary('bad', 'No server leads', states || 'An election is needed before clients can write.');
  else if (troubled.length > 0)
    showSummary('busy', `${leader.name} leads, and ${members.length - troubled.length} of ${members.length} servers are running`, states);
  else
    showSummary(findings?.some(finding => finding.severity === 'error') ? 'busy' : 'good',
      `${leader.name} leads, and ${members.length === 1 ? 'is the only server' : `all ${members.length} servers are running`}`,
      findings?.length > 0 ? `${count(findings.length, 'finding')} below.` : '');
}

// --- servers ---

// Returns the terms and values of a server's card.
function factsOf(member) {
  const lag = member.replay_lag_seconds;
  const facts = [];

  if (member.percent_copied !== undefined) {
    facts.push(['Copied', `${Math.floor(member.percent_copied)} %`]);
    if (member.seconds_left !== undefined)
      facts.push(['Time left', `about ${duration(Math.max(member.seconds_left, 1))}`]);
  } else if (member.role !== 'witness') {
    facts.push(['Lag', lag === undefined || (lag === 0 && toneOf(member) === 'bad') ? 'unknown' : lag === 0 ? 'none' : duration(lag)]);
  }
  if (member.database !== undefined && !isHealthy(member))
    facts.push(['Database', member.database]);
  if (member.pending_restart)
    facts.push(['Settings', 'need a restart']);
  return facts.flatMap(([term, value]) => [element('dt', '', term), element('dd', '', value)]);
}

function cardOf(member) {
  const role = member.role !== 'replica' ? member.role :
    member.kind === 'learner' ? 'learner' : member.timeline === undefined ? null : 'follower';
  const host = member.host?.includes(':') ? `[${member.host}]` : member.host;
  let bar = null;

  if (member.percent_copied !== undefined)
    bar = Object.assign(element('progress', ''), { max: 100, value: member.percent_copied, title: 'Copied' });
  return element('article', `server ${member.role} ${toneOf(member)}`,
    element('div', 'title', element('h3', '', member.name), role && element('span', 'role', role)),
    element('p', 'faint', host === undefined ? '' : `${host}:${member.port}`),
    element('p', `state ${toneOf(member)}`, element('span', 'mark'), stateOf(member)),
    bar,
    element('dl', '', ...factsOf(member)));
}

// --- findings ---

function itemOfFinding(finding) {
  const subjects = [finding.severity, finding.node && `server ${finding.node}`,
    finding.database && `database ${finding.database}`, finding.count > 1 && `${finding.count} times`];

  return element('li', finding.severity === 'error' ? 'bad' : 'busy',
    element('span', 'mark'),
    element('div', '',
      element('p', '', element('strong', '', finding.problem), ' ', element('span', 'faint', subjects.filter(Boolean).join(' · '))),
      element('p', '', finding.remedy),
      element('p', 'faint', `Manual: doc/${finding.page}`)));
}

function showFindings(findings) {
  fill('#findings ul', ...(findings ?? []).map(itemOfFinding));
  fill('#findings .note', !findings ? 'Not known at present.' :
    findings.length === 0 ? 'None: raft_check() has nothing to report.' :
    'For the details, call raft_check() in the main database.');
}

// --- commits ---

// Adds the rate since the previous answer, and draws the chart.  The counter falls when a database is dropped.
function showCommits(status) {
  const elapsed = status.clock - previous?.clock;

  if (elapsed > 0)
    rates.push({ clock: status.clock, rate: Math.max(status.commits - previous.commits, 0) / elapsed });
  rates = rates.filter(({ clock }) => clock <= status.clock && clock >= status.clock - CHART_S);
  if (rates.length === 0)
    return;

  const peak = Math.max(...rates.map(({ rate }) => rate));
  const span = Math.max(status.clock - rates[0].clock, MIN_CHART_S);
  const x = clock => (CHART_WIDTH * (1 - (status.clock - clock) / span)).toFixed(1);
  const points = rates.map(({ clock, rate }) => `${x(clock)},${(40 - 40 * rate / Math.max(peak, 1)).toFixed(1)}`).join(' ');

  fill('#commits output', Math.round(rates.at(-1).rate).toLocaleString());
  fill('#commits .note', `On this server, in the last ${Math.round(span)} s. Peak: ${Math.round(peak).toLocaleString()}.`);
  $('#commits polyline').setAttribute('points', points);
  $('#commits polygon').setAttribute('points', `${x(rates[0].clock)},40 ${points} ${CHART_WIDTH},40`);
}

// --- leaders ---

function itemOfLeader(entry, leader) {
  const elected = new Date(entry.elected_at);
  const isCurrent = entry.replaced_at === undefined && entry.node === leader?.name;
  const length = entry.replaced_at === undefined ? '' :
    `, for ${duration(Math.max((new Date(entry.replaced_at) - elected) / 1000, 0))}`;

  return element('li', isCurrent ? 'current' : '',
    element('p', '', element('strong', '', entry.node ?? 'unknown'), ' ',
      element('span', 'faint', `${isCurrent ? 'since' : 'from'} ${timeOf(elected)}${length} · term ${entry.term}`)),
    element('p', '', entry.reason ?? ''));
}

function showLeaders(history, members) {
  const leader = members.find(member => member.role === 'leader');

  fill('#leaders ol', ...history.map(entry => itemOfLeader(entry, leader)).reverse());
  fill('#leaders .note', history.length === 0 ? 'This server has no history of leaders.' : '');
}

// --- the main loop ---

function show(status) {
  const isKnown = status.members?.length > 0 && status.members_age <= MAX_MEMBERS_AGE_S;
  const members = isKnown ? status.members.sort((a, b) => a.name.localeCompare(b.name, [], { numeric: true })) : [];
  const findings = status.findings_age <= MAX_FINDINGS_AGE_S ? status.findings : null;

  if (isKnown)
    summarize(members, findings);
  else if (previous === null)
    showSummary('', 'Asking the other servers …', '');
  else
    showSummary('busy', 'This server does not know the state of its group',
      'It may be starting, recovering or hanging. If this lasts, look at its log, or ask another server.');
  fill('#viewpoint', status.name ? `as seen by ${status.name}` : '');
  fill('#servers', ...members.map(cardOf));
  showFindings(findings);
  showCommits(status);
  showLeaders(isKnown ? status.history : [], members);
}

function showSilence() {
  showSummary('bad', `${previous?.name ? `Server ${previous.name}` : 'This server'} does not answer`,
    (answeredAt ? `Below is what it said at ${timeOf(answeredAt)}. ` : '') +
    'The group may be working without it: open this page on another server.');
}

async function update() {
  let status = null;

  try {
    status = await (await fetch('/ui/status.json', { signal: AbortSignal.timeout(TIMEOUT_MS) })).json();
  } catch {
    showSilence();
  }
  setTimeout(update, INTERVAL_MS);
  document.body.classList.toggle('silent', status === null);
  if (status !== null) {
    show(status);
    previous = status;
    answeredAt = new Date();
  }
}

update();
