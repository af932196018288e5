/** What the leader learns from one reading of a host's counters. */
import type { Service } from '../../../core/state/applications/service.ts';
import { SERVICE_LIMITS } from './limits.ts';

/** Sentinel's counters of one resource at one host. */
export type ResourceCounts = {
  readonly resource: string;
  readonly lastSecond: { readonly passed: number; readonly blocked: number };
  readonly lastMinute: { readonly passed: number; readonly blocked: number; readonly failed: number };
};

export type ResourceReading = ResourceCounts & {
  /** Calls were blocked since the previous reading. The minute's count alone may come from one old burst. */
  readonly isBlocking: boolean;
  readonly isBreakerOpen: boolean;
};

/** A resource may have the name of a property of every object, such as `constructor`. */
export const ruleOf = <Rule>(
  rules: Readonly<Record<string, Rule>> | undefined,
  resource: string,
): Rule | undefined => (rules !== undefined && Object.hasOwn(rules, resource) ? rules[resource] : undefined);

export const ruledResources = ({ flowRules = {}, breakers = {} }: Service): string[] =>
  [...new Set([...Object.keys(flowRules), ...Object.keys(breakers)])].sort();

/**
 * A command port reports neither a breaker's state nor which rule has blocked a call. But a flow rule lets some calls
 * pass in each second, unless its rate is below 1, and an open breaker lets only its trial calls pass.
 */
function isBlockedByBreaker(service: Service, now: ResourceCounts, before: ResourceCounts): boolean {
  if (ruleOf(service.breakers, now.resource) === undefined) return false;
  const flowRule = ruleOf(service.flowRules, now.resource);
  if (flowRule === undefined) return true;
  const trialCalls = 1;
  const hasPassed =
    now.lastSecond.passed > 0 || now.lastMinute.passed > before.lastMinute.passed + trialCalls;
  return flowRule.perSecond >= 1 && now.lastSecond.blocked > 0 && !hasPassed;
}

/**
 * Selects the counters that the leader keeps of one host: those of all resources that have a rule, and a limited number
 * of others. `blockedInService` are the resources that any host has blocked lately. They go first, because a resource's
 * share of blocked calls is right only with the passed calls of all hosts.
 */
export function countsToKeep(
  service: Service,
  counts: readonly ResourceCounts[],
  blockedInService: ReadonlySet<string>,
): ResourceCounts[] {
  const ruled = new Set(ruledResources(service));
  const distinct = [...new Map(counts.map((one) => [one.resource, one])).values()];
  const isBlocked = ({ resource, lastMinute }: ResourceCounts): boolean =>
    lastMinute.blocked > 0 || blockedInService.has(resource);
  const unruled = distinct
    .filter(({ resource }) => !ruled.has(resource))
    .sort(
      (one, other) =>
        Number(isBlocked(other)) - Number(isBlocked(one)) ||
        other.lastMinute.blocked - one.lastMinute.blocked ||
        other.lastMinute.passed - one.lastMinute.passed,
    );
  return [
    ...distinct.filter(({ resource }) => ruled.has(resource)),
    ...unruled.slice(0, SERVICE_LIMITS.unruledPerHost),
  ];
}

/** `previous` is the host's previous reading, or null at its first. */
export function readingsOf(
  service: Service,
  counts: readonly ResourceCounts[],
  previous: readonly ResourceCounts[] | null,
): ResourceReading[] {
  const byResource = new Map(previous?.map((one) => [one.resource, one]));
  return counts.map((now) => {
    // A host does not list a resource that has had no call for a minute.
    const idle = { ...now, lastMinute: { passed: 0, blocked: 0, failed: 0 } };
    const before = previous === null ? now : (byResource.get(now.resource) ?? idle);
    const isBlocking = now.lastSecond.blocked > 0 || now.lastMinute.blocked > before.lastMinute.blocked;
    return { ...now, isBlocking, isBreakerOpen: isBlocking && isBlockedByBreaker(service, now, before) };
  });
}
