/** The sums over a service's hosts, from which its alerts and its metrics follow. */
import { groupBy, sum } from '../../../core/primitives/lists.ts';
import type { Service } from '../../../core/state/applications/service.ts';
import { type ResourceReading, ruledResources } from './host-counts.ts';
import { SERVICE_LIMITS } from './limits.ts';

/** What the leader knows of one host. Both `resources` and `problem` are null until its first check has ended. */
export type HostReading = {
  readonly address: string;
  readonly resources: readonly ResourceReading[] | null;
  readonly problem: string | null;
  /** The host has registered while this node led, and has not been read since. */
  readonly wasNeverRead: boolean;
};

export type ResourceFigures = {
  readonly resource: string;
  /** The calls of the last minute. */
  readonly passed: number;
  readonly blocked: number;
  readonly failed: number;
  readonly isBlocking: boolean;
  /** The addresses of the hosts whose breaker is open. */
  readonly openAt: readonly string[];
};

export type ServiceFigures = {
  readonly readHosts: number;
  readonly unread: readonly HostReading[];
  /** The resources that have a rule or blocked calls, the most blocked first. It is empty if no host is read. */
  readonly resources: readonly ResourceFigures[];
};

export function figuresOf(service: Service, hosts: readonly HostReading[]): ServiceFigures {
  const readHosts = hosts.filter(({ resources }) => resources !== null).length;
  const readings = groupBy(
    hosts.flatMap(({ address, resources }) => resources?.map((reading) => ({ address, reading })) ?? []),
    ({ reading }) => reading.resource,
  );
  const ruled = new Set(readHosts === 0 ? [] : ruledResources(service));
  const resources = [...new Set([...ruled, ...readings.keys()])].map((resource): ResourceFigures => {
    const atHosts = readings.get(resource) ?? [];
    return {
      resource,
      passed: sum(atHosts.map(({ reading }) => reading.lastMinute.passed)),
      blocked: sum(atHosts.map(({ reading }) => reading.lastMinute.blocked)),
      failed: sum(atHosts.map(({ reading }) => reading.lastMinute.failed)),
      isBlocking: atHosts.some(({ reading }) => reading.isBlocking),
      openAt: atHosts.flatMap(({ address, reading }) => (reading.isBreakerOpen ? address : [])),
    };
  });
  resources.sort((one, other) => other.blocked - one.blocked);
  const unruled = resources.filter(({ resource, blocked }) => blocked > 0 && !ruled.has(resource));
  const keptUnruled = new Set(unruled.slice(0, SERVICE_LIMITS.unruledPerService));
  return {
    readHosts,
    unread: hosts.filter(({ problem }) => problem !== null),
    resources: resources.filter((one) => ruled.has(one.resource) || keptUnruled.has(one)),
  };
}

/** One service's figures for `/metrics`. `application` is its `cluster/name`. */
export type ServiceMeasures = {
  readonly application: string;
  readonly owner: string;
  readonly readHosts: number;
  readonly unreadHosts: number;
  readonly resources: readonly ResourceFigures[];
};

/** `limit` is the most resources of all services together. They share it, and each keeps its most blocked ones. */
export type ServiceMeasureViews = { serviceMeasures(query: { readonly limit: number }): ServiceMeasures[] };
