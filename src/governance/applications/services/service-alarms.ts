/**
 * Decides when the alerts about services are raised and cleared. It runs at the leader. A service has at most one alert
 * of each name, which lists the resources or hosts concerned.
 */
import { type AlertFinding, alertId } from '../../../core/alerts/board.ts';
import { SERVICE_ALERTS, type ServiceAlertName } from '../../../core/alerts/service-alerts.ts';
import { abridged } from '../../../core/primitives/bounded-text.ts';
import { commandLine } from '../../../core/primitives/command-line.ts';
import { takeFairly } from '../../../core/primitives/fair-limits.ts';
import { counted, durationText } from '../../../core/primitives/figure-text.ts';
import { firstNames } from '../../../core/primitives/lists.ts';
import { visibleText } from '../../../core/primitives/visible-text.ts';
import { type Application, applicationKey } from '../../../core/state/applications/application.ts';
import {
  type ServiceBoundsInForce,
  serviceBoundsOf,
} from '../../../core/state/applications/service-bounds.ts';
import { FLOW_LIMITS } from '../../topics/flows/limits.ts';
import type { ResourceFigures, ServiceFigures } from './figures.ts';
import { ruleOf } from './host-counts.ts';
import { SERVICE_LIMITS } from './limits.ts';

export const SERVICE_ALERT_NAMES = Object.keys(SERVICE_ALERTS) as ServiceAlertName[];

export type WatchedService = { readonly application: Application; readonly figures: ServiceFigures };

/** A condition that lasts. Only readings lengthen it, so one burst never grows into an alert by the passing of time. */
type Streak = {
  readonly firstMs: number;
  readonly lastMs: number;
  /** Describes the condition as of its last reading. */
  readonly text: string;
  readonly isRaised: boolean;
};

/** The streaks of one service by resource. The one about its hosts has the empty name. */
type Streaks = Readonly<Record<ServiceAlertName, ReadonlyMap<string, Streak>>>;

const NO_STREAKS: Streaks = { breakerOpen: new Map(), callsBlocked: new Map(), hostsUnreadable: new Map() };

/** What one evaluation of a service's alerts needs: its latest readings, its bounds, and the earlier streaks. */
type Look = WatchedService & {
  readonly bounds: ServiceBoundsInForce;
  readonly before: Streaks;
  readonly nowMs: number;
  /** The alerts that an earlier leader has raised. Their condition need not last for the bound again. */
  readonly inherited: ReadonlySet<ServiceAlertName>;
};

function lengthened(
  look: Look,
  name: ServiceAlertName,
  key: string,
  boundMs: number,
  describe: (duration: string) => string,
): Streak {
  const { before, nowMs, inherited } = look;
  const known = before[name].get(key);
  const firstMs = known?.firstMs ?? (inherited.has(name) ? nowMs - boundMs : nowMs);
  const isRaised = known?.isRaised === true || nowMs - firstMs >= boundMs;
  const duration = `${durationText(nowMs - firstMs)}; the alert's bound is ${durationText(boundMs)}`;
  return { firstMs, lastMs: nowMs, text: describe(duration), isRaised };
}

const shown = (resource: string): string => abridged(resource, FLOW_LIMITS.named.characters);

const blockedText = ({ passed, blocked }: ResourceFigures): string =>
  `${blocked} of ${counted(passed + blocked, 'call')} were blocked`;

const isBlind = ({ figures }: Look): boolean => figures.readHosts === 0 && figures.unread.length > 0;

/** While no host can be read, nothing shows that the condition of a raised alert has ended. */
const lasts = ({ lastMs, isRaised }: Streak, look: Look): boolean =>
  look.nowMs - lastMs < SERVICE_LIMITS.countedMs || (isRaised && isBlind(look));

/** A breaker closes for its trial calls, and may open again at once, so a streak outlasts such gaps. */
function openBreakers(look: Look): Map<string, Streak> {
  const { application, figures, bounds, before } = look;
  const streaks = new Map<string, Streak>();
  if (bounds.breakerOpenMs === null) return streaks;
  for (const [resource, streak] of before.breakerOpen) {
    if (lasts(streak, look) && ruleOf(application.service?.breakers, resource) !== undefined)
      streaks.set(resource, streak);
  }
  for (const one of figures.resources) {
    if (one.openAt.length === 0) continue;
    const hosts = `${one.openAt.length} of ${counted(figures.readHosts, 'host')} (${firstNames(one.openAt, FLOW_LIMITS.named.items)})`;
    const describe = (duration: string): string =>
      `The breaker of ${shown(one.resource)} has been open, or has kept opening, for ${duration}. It is open at ${hosts}. In the last minute, ${blockedText(one)}.`;
    streaks.set(one.resource, lengthened(look, 'breakerOpen', one.resource, bounds.breakerOpenMs, describe));
  }
  return streaks;
}

function blockingRuleText({ service }: Application, resource: string): string {
  const flowRule = ruleOf(service?.flowRules, resource);
  const hasBreaker = ruleOf(service?.breakers, resource) !== undefined;
  if (flowRule !== undefined)
    return `Its flow rule allows each host ${flowRule.perSecond} a second${hasBreaker ? ', and it has a breaker' : ''}.`;
  return hasBreaker
    ? 'It has a breaker.'
    : "The file has no rule for it, so a rule of the program's own blocks them.";
}

/** The calls that an open breaker blocks are left to that breaker's alert, so that one incident raises one alert. */
function blockedCalls(look: Look, breakers: ReadonlyMap<string, Streak>): Map<string, Streak> {
  const { application, figures, bounds, before } = look;
  if (bounds.callsBlockedMs === null) return new Map();
  // A raised alert outlasts a lull, and the restart of a host, which resets its counters.
  const streaks = new Map(
    [...before.callsBlocked].filter(([, streak]) => streak.isRaised && lasts(streak, look)),
  );
  for (const one of figures.resources) {
    const { resource, passed, blocked, isBlocking } = one;
    const known = before.callsBlocked.get(resource);
    const isWithinBound = blocked <= bounds.blockedShare * (passed + blocked);
    if (isWithinBound || (breakers.has(resource) && !known?.isRaised)) continue;
    const describe = (duration: string): string =>
      `Calls of ${shown(resource)} have been blocked for ${duration}. In the last minute, ${blockedText(one)}. ${blockingRuleText(application, resource)}`;
    const streak = isBlocking
      ? lengthened(look, 'callsBlocked', resource, bounds.callsBlockedMs, describe)
      : known;
    if (streak !== undefined) streaks.set(resource, streak);
  }
  return streaks;
}

/**
 * A host that has ended looks like one that cannot be reached, and every deployment ends hosts. So an unread host counts
 * only if no host is read, or if it has never answered.
 */
function unreadHosts(look: Look): Map<string, Streak> {
  const { figures, bounds, before, nowMs } = look;
  if (bounds.hostsUnreadableMs === null) return new Map();
  const unread = figures.unread.filter(({ wasNeverRead }) => wasNeverRead || isBlind(look));
  if (unread.length === 0) {
    // The tier forgets a silent host, and its next heartbeat brings it back. That gap must not clear the alert.
    const isRecent = ({ isRaised, lastMs }: Streak): boolean =>
      isRaised && nowMs - lastMs < SERVICE_LIMITS.readAgainMs;
    return new Map([...before.hostsUnreadable].filter(([, streak]) => isRecent(streak)));
  }
  const hosts = `${unread.length} of ${counted(figures.readHosts + figures.unread.length, 'host')}`;
  const problems = unread.slice(0, FLOW_LIMITS.named.items).map(({ problem }) => problem);
  const describe = (duration: string): string =>
    `The leader has been unable to read ${hosts} for ${duration}. ${problems.join(' ')}`;
  return new Map([['', lengthened(look, 'hostsUnreadable', '', bounds.hostsUnreadableMs, describe)]]);
}

function streaksOf(look: Look): Streaks {
  const breakerOpen = openBreakers(look);
  return { breakerOpen, callsBlocked: blockedCalls(look, breakerOpen), hostsUnreadable: unreadHosts(look) };
}

const subjectOf = (application: string) => ({ kind: 'application', application }) as const;

function findingOf(name: ServiceAlertName, application: string, texts: readonly string[]): AlertFinding {
  const [cluster = '', own = ''] = application.split('/');
  const named = texts.slice(0, SERVICE_LIMITS.resourcesNamed);
  const others = texts.length - named.length;
  const more = others === 0 ? [] : [`The same holds for ${counted(others, 'further resource')}.`];
  const command = `See: ${commandLine('service show', [own], { cluster })}`;
  return {
    name,
    subject: subjectOf(application),
    message: visibleText([...named, ...more, command].join(' ')),
  };
}

const inheritedText = (name: ServiceAlertName): string =>
  `${SERVICE_ALERTS[name].meaning}. This node has no current figures for this alert yet.`;

export class ServiceAlarms {
  readonly #startedMs: number;
  /** The inherited alerts that this leader has not yet found again, by id. */
  readonly #inherited = new Map<string, { readonly name: ServiceAlertName; readonly application: string }>();
  #streaks: ReadonlyMap<string, Streaks> = new Map();

  /** `raisedIds` are the alerts on the board. They count as confirmed, so that an election does not clear them. */
  constructor(raisedIds: Iterable<string>, nowMs: number) {
    this.#startedMs = nowMs;
    for (const id of raisedIds) {
      const [prefix, , ...key] = id.split('/');
      const name = SERVICE_ALERT_NAMES.find((one) => one === prefix);
      if (name !== undefined) this.#inherited.set(id, { name, application: key.join('/') });
    }
  }

  /** Returns all alerts that are raised now. `services` are all declared services. */
  find(services: readonly WatchedService[], nowMs: number): AlertFinding[] {
    if (nowMs - this.#startedMs >= SERVICE_LIMITS.countedMs) this.#inherited.clear();
    const findings: AlertFinding[] = [];
    const all = new Map<string, Streaks>();
    for (const service of services) {
      const key = applicationKey(service.application);
      const idOf = (name: ServiceAlertName): string => alertId(name, subjectOf(key));
      const streaks = streaksOf({
        ...service,
        bounds: serviceBoundsOf(service.application),
        before: this.#streaks.get(key) ?? NO_STREAKS,
        inherited: new Set(SERVICE_ALERT_NAMES.filter((name) => this.#inherited.has(idOf(name)))),
        nowMs,
      });
      all.set(key, streaks);
      for (const name of SERVICE_ALERT_NAMES) {
        const texts = [...streaks[name].values()].flatMap(({ isRaised, text }) => (isRaised ? text : []));
        if (texts.length === 0) continue;
        this.#inherited.delete(idOf(name));
        findings.push(findingOf(name, key, texts));
      }
    }
    this.#streaks = all;
    for (const [id, { name, application }] of this.#inherited) {
      // The board clears an inherited alert early only after this leader has raised it, so even the alert of a removed
      // service is listed once.
      findings.push(findingOf(name, application, [inheritedText(name)]));
      if (!all.has(application)) this.#inherited.delete(id);
    }
    return takeFairly(findings, FLOW_LIMITS.alerts.all, ({ subject }) => subject.application ?? '');
  }
}
