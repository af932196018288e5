/** The one sentence that answers: is everything all right, and if not, what is being done? */
import type { PulseFrame, PulseGroup, PulseServer } from '../contract/pulse.ts';
import type { StopAnswer } from '../contract/stops.ts';
import { SEVERITIES } from '../core/alerts/catalogue.ts';
import { LAG_OF_TROUBLE_MS } from '../core/primitives/console-limits.ts';
import { counted } from '../core/primitives/figure-text.ts';
import { groupLink, linkTo, storyLink } from '../reports/places.ts';
import {
  byName,
  groupKeyOf,
  isFailingOver,
  masterOf,
  shapeOf,
  sitesOf,
  troubleFirst,
  troublesText,
} from './groups.ts';
import { PAGE_LIMITS } from './limits.ts';
import { isNews, type Story } from './story.ts';
import {
  alertTitle,
  capitalized,
  listed,
  numberText,
  spanText,
  stopScopeText,
  type Tone,
  toneOfLevel,
} from './words.ts';

export type Headline = {
  readonly tone: Tone;
  /**
   * The headline itself. It must hold no constantly changing figure, because a screen reader announces every change.
   */
  readonly text: string;
  readonly detail: string;
  readonly link?: { readonly text: string; readonly href: string };
};

export type Situation = {
  readonly frame: PulseFrame | null;
  readonly silentMs: number | null;
  /** The records of failovers and other moves of masters, newest first. */
  readonly stories: readonly Story[];
  /** Whether the viewer's token is a team's. Everybody else gets the operators' headline. */
  readonly isForTeam?: boolean;
};

const ALERTS_LINK = { text: 'See what helps', href: linkTo(['alerts']) };
const DRILLS_LINK = { text: 'Watch the drill', href: linkTo(['drills']) };

const namesOf = (groups: readonly PulseGroup[]): string[] => groups.map(({ name }) => name);
const openLink = (group: PulseGroup) => ({ text: `Open ${group.name}`, href: groupLink(group) });

function withoutLeader({ stale, leader, node, nodes }: PulseFrame): Headline | null {
  if (!stale && leader !== null) return null;
  const majority = Math.floor(nodes.length / 2) + 1;
  return {
    tone: 'critical',
    text: `${node} hears no leader. What you see may be out of date.`,
    detail: `Nothing fails over until ${majority} of the ${nodes.length} nodes reach each other. A master that lacks a slave may take no writes until then.`,
  };
}

/** The headline for groups that are critical, but have neither a failover nor an alert yet. */
function inDoubt(first: PulseGroup, names: string, count: number): Headline {
  const master = masterOf(first);
  const found = { tone: 'critical', link: openLink(first) } as const;
  if (first.steering !== 'managed' || master === null || shapeOf(master) !== 'gone')
    return {
      ...found,
      text: `${names} ${count > 1 ? 'are' : 'is'} in trouble.`,
      detail: `${capitalized(troublesText(first))}.`,
    };
  return {
    ...found,
    text: count > 1 ? `The masters of ${names} do not answer.` : `The master of ${names} does not answer.`,
    detail: 'Each site checks that for itself. If they agree, pollux promotes a slave.',
  };
}

function critical(frame: PulseFrame, stories: readonly Story[]): Headline | null {
  const newest = (group: PulseGroup) => stories.find(({ groupKey }) => groupKey === groupKeyOf(group));
  const groups = troubleFirst(frame.groups).filter(
    (group) => group.level === 'critical' || isFailingOver(group),
  );
  const standing = groups.filter(
    (group) => newest(group)?.state === 'standing' || (group.move === null && group.alerts > 0),
  );
  const moving = groups.filter((group) => isFailingOver(group) && !standing.includes(group));
  if (moving[0] !== undefined) {
    const count = frame.sums.groups > frame.groups.length ? frame.sums.moving : moving.length;
    const waiting = standing.length === 0 ? '' : ` An operator is needed for ${listed(namesOf(standing))}.`;
    return {
      tone: 'critical',
      text: `${count > 1 ? `${numberText(count)} groups are` : `${moving[0].name} is`} failing over.`,
      detail: `pollux fences the old master and promotes the slave that holds the most.${waiting}`,
    };
  }
  const [first] = standing.length > 0 ? standing : groups.filter(({ move }) => move === null);
  if (first === undefined) return null;
  const count = frame.sums.byLevel.critical;
  if (standing.length === 0) return inDoubt(first, listed(namesOf(groups), count), count);
  const story = newest(first);
  // The node's update lists only some groups. If all of those need an operator, assume that the unlisted critical
  // groups do too.
  const total = standing.length === frame.groups.length ? count : standing.length;
  return {
    tone: 'critical',
    text: `${listed(namesOf(standing), total)} ${total > 1 ? 'need' : 'needs'} an operator.`,
    detail: story?.state === 'standing' ? story.conclusion.text : `${capitalized(troublesText(first))}.`,
    link: ALERTS_LINK,
  };
}

/** A lost IDC is the cause of whatever else is amiss, so it is named before the state of the groups. */
function lostIdc(frame: PulseFrame, stories: readonly Story[]): Headline | null {
  const lost = frame.idcs.filter((idc) => idc.lost === true).map(({ name }) => name);
  if (lost.length === 0) return null;
  const headline: Headline = {
    tone: 'critical',
    text: `${listed(lost)} ${lost.length > 1 ? 'are' : 'is'} lost.`,
    detail: nodesAway(frame)?.detail ?? '',
    link: ALERTS_LINK,
  };
  const groups = critical(frame, stories) ?? recentFailover(frame, stories, headline);
  return groups === null ? headline : { ...headline, text: `${headline.text} ${groups.text}` };
}

function recentFailover(frame: PulseFrame, stories: readonly Story[], rest: Headline): Headline | null {
  const recent = stories.filter(
    (story) =>
      isNews(story) && story.state === 'moved' && frame.wallMs - story.startWallMs < PAGE_LIMITS.newsMs,
  );
  // A loss is never hidden behind a later failover that lost nothing.
  const told = recent.find(({ conclusion }) => conclusion.tone !== 'ok') ?? recent[0];
  if (told === undefined) return null;
  const groups = new Set(recent.map(({ groupKey }) => groupKey)).size;
  const isLossless = told.conclusion.tone === 'ok';
  const outcome = told.tookMs === null ? 'has a new master' : `failed over in ${spanText(told.tookMs)}`;
  const subject =
    groups > 1 && isLossless ? `${numberText(groups)} groups failed over.` : `${told.group} ${outcome}.`;
  return {
    tone: isLossless ? rest.tone : 'warning',
    text: `${subject} ${told.conclusion.text}`,
    detail: rest.text,
    link:
      groups > 1
        ? { text: 'See all failovers', href: linkTo(['failovers']) }
        : { text: 'See the record', href: storyLink(told) },
  };
}

function drill({ rotation, drill: move }: PulseFrame): Headline | null {
  if (rotation?.endedWallMs === null) {
    const words = { paused: 'is paused', goingBack: 'is going back' } as const;
    const { state } = rotation;
    return {
      tone: state === 'paused' ? 'warning' : 'busy',
      text: `A rotation ${state === 'paused' || state === 'goingBack' ? words[state] : 'is running'}.`,
      detail: rotation.headline,
      link: DRILLS_LINK,
    };
  }
  if (move?.outcome !== 'running') return null;
  const all = Object.values(move.counts).reduce((sum, count) => sum + count, 0);
  return {
    tone: 'busy',
    text:
      move.kind === 'evacuation'
        ? `${move.idc} is being evacuated.`
        : `Masters are returning to ${move.idc}.`,
    detail: `${numberText(move.counts.moved)} of ${counted(all, 'master')} moved.`,
    link: DRILLS_LINK,
  };
}

const NODE_TROUBLES: ReadonlyMap<string | undefined, string> = new Map([
  ['silent', 'is silent'],
  ['partlyCut', 'cannot reach every other node'],
  ['unknown', 'has not been heard yet'],
]);

function nodesAway({ nodes }: PulseFrame): Headline | null {
  const away = nodes.filter(({ health }) => health !== undefined && health.state !== 'up');
  const [first] = away;
  if (first === undefined) return null;
  const spare = nodes.length - away.length - (Math.floor(nodes.length / 2) + 1);
  const names = listed(away.map(({ name }) => name));
  const trouble = NODE_TROUBLES.get(first.health?.state) ?? 'is not well';
  return {
    tone: 'warning',
    text: away.length > 1 ? `Nodes ${names} are not well.` : `Node ${names} ${trouble}.`,
    detail:
      spare > 0 ? 'The other nodes go on.' : 'Failovers still work. They stop if one more node is lost.',
    link: ALERTS_LINK,
  };
}

const isTroubled = ({ state, role, lagMs }: PulseServer): boolean =>
  state !== 'up' || role === 'outside' || (lagMs ?? 0) >= LAG_OF_TROUBLE_MS;

/**
 * Whether a group's only problem is that its slaves in an evacuated IDC have left the sync set. The page shows that as
 * part of the drill, not as a fault.
 */
function lacksOnlyClosedIdc({ servers, troubles }: PulseGroup, { idcs }: PulseFrame): boolean {
  const away = servers.filter(({ site }) =>
    idcs.some(({ name, state }) => name === site && state !== 'active'),
  );
  // The node lists one trouble for each troubled server, so any further one is about something else.
  const others = troubles.filter((name) => name !== 'degraded').length - away.filter(isTroubled).length;
  return away.length > 0 && others <= 0;
}

/**
 * What one more failure would cost the group, in the conditional. The forecast's own `detail` describes the time after
 * that failure in the present tense, so in a headline it would read as the state now.
 */
function riskText({ name, nextFailure }: PulseGroup): string {
  if (nextFailure === null) return '';
  if (nextFailure.cost === 'nothing') return `${name} would survive the loss of one more server or IDC.`;
  const cost = nextFailure.cost === 'stop' ? 'would stop taking writes' : 'could lose acknowledged writes';
  return `If ${nextFailure.of} were lost, ${name} ${cost}.`;
}

/** The headline for alerts that no group's row shows: those about nodes, applications and external clusters. */
function otherAlerts({ health, alerts, sums }: PulseFrame): Headline {
  const raised = alerts
    .filter(({ severity }) => severity !== 'notice')
    .sort((one, other) => SEVERITIES.indexOf(one.severity) - SEVERITIES.indexOf(other.severity));
  const found = { tone: toneOfLevel(health.level), link: ALERTS_LINK };
  if (raised.length === 0) return { ...found, text: 'The health check reports a problem.', detail: '' };
  // For an alert about a node or an application, `group` holds the name of that.
  const names = [...new Set(raised.map(({ group }) => group))].sort(byName);
  // The frame lists only the first alerts, and the others may be about anything.
  const isComplete = sums.alerts <= alerts.length;
  const isOfApplications = isComplete && raised.every(({ subject }) => subject.kind === 'application');
  const isOne = isComplete && names.length === 1;
  const kind = isOfApplications ? `Application${isOne ? '' : 's'} ` : '';
  const named = listed(isComplete ? names : [...names.slice(0, 2), 'others']);
  const text = `${kind}${named} ${isOne ? 'has' : 'have'} ${isOne && raised.length === 1 ? 'an alert' : 'alerts'}.`;
  const alertNames = [...new Set(raised.map(({ name }) => name))];
  const sentences = alertNames.slice(0, PAGE_LIMITS.headlineAlerts).map((name) => {
    const about = new Set(raised.flatMap((alert) => (alert.name === name ? alert.group : [])));
    return `${alertTitle(name)}${isOne ? '' : ` (${listed([...about])})`}.`;
  });
  if (alertNames.length > sentences.length) sentences.push('There are further alerts.');
  if (!isOfApplications) return { ...found, text, detail: sentences.join(' ') };
  const link = { text: 'See the applications', href: linkTo(['applications']) };
  return { ...found, text, detail: `${sentences.join(' ')} The nodes and brokers are well.`, link };
}

function stopped({ scope, by, reason }: StopAnswer): Headline {
  const detail = `${by} has stopped it${reason === '' ? '.' : `: ${reason}`}`;
  return {
    tone: 'warning',
    text: `Automatic failover is stopped ${stopScopeText(scope)}.`,
    detail,
    link: ALERTS_LINK,
  };
}

function warning(frame: PulseFrame): Headline | null {
  const { sums, stops, health } = frame;
  const wide = stops.find(({ scope }) => scope.kind !== 'group');
  if (wide !== undefined) return stopped(wide);
  const all = troubleFirst(frame.groups).filter(
    ({ level, move }) => toneOfLevel(level) === 'warning' && move === null,
  );
  const groups = all.filter((group) => !lacksOnlyClosedIdc(group, frame));
  const [first] = groups;
  if (first === undefined && all.length > 0 && health.level !== 'critical') {
    const closed = frame.idcs.filter(({ state }) => state !== 'active').map(({ name }) => name);
    const count = sums.byLevel.warning;
    const text = `${counted(count, 'group')} ${count > 1 ? 'do' : 'does'} without ${listed(closed)}.`;
    return { tone: 'busy', text, detail: 'Writes have fewer copies until the return.', link: DRILLS_LINK };
  }
  if (first !== undefined) {
    const count = groups.length === all.length ? sums.byLevel.warning : groups.length;
    const isAllSaid = count === 1 && first.troubles.length === 1;
    return {
      tone: 'warning',
      text:
        count > 1
          ? `${listed(namesOf(groups), count)} need a look.`
          : `${first.name} needs a look (${troublesText(first, 1)}).`,
      detail: `${isAllSaid ? '' : `${first.name}: ${troublesText(first)}. `}${riskText(first)}`.trim(),
      link:
        count > 1 ? { text: 'See them', href: linkTo(['groups'], { level: 'warning' }) } : openLink(first),
    };
  }
  if (health.level === 'ok' || sums.moving > 0) return null;
  return stops[0] !== undefined && health.level === 'warning' ? stopped(stops[0]) : otherAlerts(frame);
}

/** Whether the nodes outside of any one site are a majority. */
const outlivesAnySite = (frame: PulseFrame): boolean =>
  sitesOf(frame).every(
    (lost) => frame.nodes.filter(({ site }) => site !== lost).length > frame.nodes.length / 2,
  );

function well(frame: PulseFrame): Headline {
  const { sums, idcs } = frame;
  if (sums.groups === 0)
    return { tone: 'quiet', text: 'The tier is ready. It has no broker groups yet.', detail: '' };
  const moved = frame.groups.find(({ move }) => move !== null);
  if (moved !== undefined) {
    const master = masterOf(moved);
    const text = master === null ? `${moved.name} gets its first master.` : `${moved.name} moves its master.`;
    return { tone: 'busy', text, detail: 'An operator has asked for that.', link: openLink(moved) };
  }
  const ofTeams =
    frame.teamAlerts === undefined
      ? ''
      : ` Teams have ${counted(frame.teamAlerts.count, 'alert')} of their own.`;
  const sizes = `${counted(sums.groups, 'group')}, ${counted(sums.servers, 'server')}, ${counted(sums.topics, 'topic')}.${ofTeams}`;
  const closed = idcs.find(({ state }) => state !== 'active');
  if (closed !== undefined) {
    const link = { text: 'Return into it', href: linkTo(['drills']) };
    return {
      tone: 'busy',
      text: `${closed.name} is ${closed.state}. All groups are well.`,
      detail: sizes,
      link,
    };
  }
  const { stop, loss } = sums.byNextFailure;
  const [risky] = troubleFirst(frame.groups);
  if (stop + loss > 0 && risky?.nextFailure != null) {
    const cost =
      loss > 0 ? `could lose writes of ${counted(loss, 'group')}` : `would stop ${counted(stop, 'group')}`;
    const detail = riskText(risky);
    return { tone: 'ok', text: `All well, but one more failure ${cost}.`, detail, link: openLink(risky) };
  }
  const costsNothing = Object.entries(sums.byNextFailure).every(
    ([cost, groups]) => cost === 'nothing' || groups === 0,
  );
  const isProven = costsNothing && outlivesAnySite(frame);
  return { tone: 'ok', text: isProven ? 'All well. Any one site may be lost.' : 'All well.', detail: sizes };
}

function withoutTeamAlerts(frame: PulseFrame): PulseFrame {
  const { teamAlerts, alerts, health, sums } = frame;
  if (teamAlerts === undefined) return frame;
  return {
    ...frame,
    health: { ...health, level: teamAlerts.levelWithout },
    alerts: alerts.filter(({ id = '' }) => !teamAlerts.listedIds.includes(id)),
    sums: { ...sums, alerts: sums.alerts - teamAlerts.count },
  };
}

export function headlineOf({ frame, silentMs, stories, isForTeam = false }: Situation): Headline {
  if (frame === null && silentMs === null) return { tone: 'quiet', text: 'Asking the tier…', detail: '' };
  if (frame === null || silentMs !== null) {
    const age = frame === null ? '' : `What you see is ${spanText(silentMs)} old. `;
    return { tone: 'critical', text: 'No node answers.', detail: `${age}The page keeps trying all nodes.` };
  }
  const urgent = withoutLeader(frame) ?? lostIdc(frame, stories) ?? critical(frame, stories);
  if (urgent !== null) return urgent;
  const amiss = nodesAway(frame) ?? warning(isForTeam ? frame : withoutTeamAlerts(frame));
  const planned = drill(frame);
  const both: Headline | null =
    planned === null || amiss === null
      ? null
      : {
          ...planned,
          tone: amiss.tone === 'busy' ? planned.tone : amiss.tone,
          text: `${planned.text} ${amiss.text}`,
        };
  const rest = both ?? planned ?? amiss ?? well(frame);
  return recentFailover(frame, stories, rest) ?? rest;
}
