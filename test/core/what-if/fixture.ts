/** A tier at rest, as a forecast gets it: m and a2 stand in idc-a, b1 and b2 in idc-b, and pollux-a leads. */
import assert from 'node:assert/strict';
import type { ServerReport } from '../../../src/core/detection/evidence.ts';
import { must } from '../../../src/core/primitives/assert.ts';
import {
  groupKey,
  groupName,
  nodeName,
  type ReplicaId,
  siteName,
} from '../../../src/core/primitives/identifiers.ts';
import { finish } from '../../../src/core/primitives/steps.ts';
import { ruleOfMembers } from '../../../src/core/promotion/write-rule.ts';
import type { AutomaticStop, BrokerGroup, StopScope } from '../../../src/core/state/state.ts';
import type { Capacity } from '../../../src/core/what-if/capacity.ts';
import { type Forecast, type ForecastRow, forecast } from '../../../src/core/what-if/forecast.ts';
import type { ForecastGroupView, Present, ServerView, View } from '../../../src/core/what-if/present.ts';
import { type Asked, understand } from '../../../src/core/what-if/question.ts';
import { addressOf, group, M, report, SITE_A, SITE_B, syncSet } from '../promotion/group-fixture.ts';
import { NO_CAPACITY } from './asking.ts';

const SITES = [SITE_A, SITE_B, siteName('witness')];
export const NODES = ['pollux-a', 'pollux-b', 'pollux-w'].map(nodeName);
export const WALL_MS = 1_700_000_000_000;

export const present = (change: Partial<Present> = {}, silent: readonly string[] = []): Present => ({
  electionTimeoutMs: 500,
  probeIntervalMs: 100,
  stops: [],
  history: [],
  brokerSetHistory: [],
  sites: new Map(SITES.map((name) => [name, { name, kind: name === 'witness' ? 'witness' : 'idc' }])),
  avoided: new Set(),
  nodes: NODES.map((node, at) => ({
    node,
    site: must(SITES[at], 'a site'),
    isUp: !silent.includes(node),
    unheard: [],
  })),
  leader: nodeName('pollux-a'),
  wallMs: WALL_MS,
  ...change,
});

export const stopOf = (scope: StopScope): AutomaticStop => ({
  scope,
  by: 'eve',
  reason: '',
  sinceWallMs: WALL_MS,
  untilWallMs: null,
});

type Seen = Partial<Omit<ServerView, 'report'>> & { readonly report?: Partial<ServerReport> };

/** A whole group with these slaves. `seen` says what is different about its servers. */
export function view(
  slaves: readonly ReplicaId[],
  change: Partial<BrokerGroup> = {},
  seen: Readonly<Record<string, Seen>> = {},
): ForecastGroupView {
  const all = group(change);
  const name = groupName(change.name ?? all.name);
  const declared = {
    ...all,
    key: groupKey(all.cluster, name),
    replicas: all.replicas.filter(({ id }) => id === M || slaves.includes(id)),
  };
  const { rule, degraded } = ruleOfMembers(
    declared,
    SITE_A,
    slaves.map((replica) => ({ replica })),
  );
  const follows = { address: addressOf(M), linkUp: true, syncing: false, lastReceivedSecondsAgo: 0 };
  return {
    kind: 'group',
    group: { ...declared, syncSets: change.syncSets ?? [syncSet(slaves, rule.k, { degraded })] },
    bytesPerSecond: 1_024,
    servers: declared.replicas.map(({ id, site, endpoints }) => ({
      id,
      site,
      address: endpoints.client,
      isUp: true,
      reachedBy: NODES,
      heartbeat: null,
      ...seen[id],
      report: report(id, 100_000_000n, {
        ...(id === M ? { role: 'master', follows: null } : { follows }),
        ...seen[id]?.report,
      }),
    })),
  };
}

export function foresee(
  views: readonly View[],
  asked: Asked | string,
  tier = present(),
  capacity: Capacity = NO_CAPACITY,
): Forecast {
  const question = understand(
    tier,
    views,
    typeof asked === 'string' ? { failure: 'lost', target: asked } : asked,
  );
  assert.ok(question.ok, JSON.stringify(question));
  return finish(forecast(tier, views, question.value, () => capacity));
}

export const rowOf = (one: View, asked: Asked | string, tier = present()): ForecastRow =>
  must(foresee([one], asked, tier).rows[0], 'a row');

/** Outcome, cause, masters and command in one line. */
export const brief = ({ outcome, cause, nextMaster, otherCandidates, command }: ForecastRow): string =>
  [
    outcome,
    cause,
    [nextMaster ?? [], otherCandidates]
      .flat()
      .map(({ id }) => id)
      .join('|'),
    command,
  ]
    .filter(Boolean)
    .join(' ');
