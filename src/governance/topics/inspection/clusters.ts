/** Sums the health of broker groups by cluster, and selects the groups that a query asks for. */
import { pushTo } from '../../../core/routing/allocate.ts';
import { LIGHTS, worstLight } from './group-record.ts';
import type { ClusterHealth, GroupHealth, InspectionQuery, InspectionView, Rate } from './views.ts';

type Figure<Item> = (item: Item) => number | null | undefined;

/** Combines the figures that are known. Null if none is. */
const combined =
  (combine: (one: number, other: number) => number) =>
  <Item>(items: readonly Item[], figure: Figure<Item>): number | null => {
    const known = items.flatMap((item) => figure(item) ?? []);
    return known.length === 0 ? null : known.reduce((one, other) => combine(one, other));
  };
const sum = combined((one, other) => one + other);
const highest = combined(Math.max);

const sumOfRates = (rates: readonly Rate[]): Rate => ({
  perSecond: sum(rates, (rate) => rate.perSecond),
  // The sum of some groups would be compared with the traffic of all.
  provenPerSecond: rates.some(({ perSecond, provenPerSecond }) => perSecond && provenPerSecond === null)
    ? null
    : sum(rates, (rate) => rate.provenPerSecond),
  changePerMinute: sum(rates, (rate) => rate.changePerMinute),
});

function clusterOf(cluster: string, groups: readonly GroupHealth[]): ClusterHealth {
  const median = highest(groups, ({ answerMs }) => answerMs?.median);
  const worst = highest(groups, ({ answerMs }) => answerMs?.worst);
  const usedBytes = sum(groups, ({ memory }) => memory?.usedBytes);
  const isUnlimited = groups.some(({ memory }) => memory?.limitBytes === null);
  const limitBytes = isUnlimited ? null : sum(groups, ({ memory }) => memory?.limitBytes);
  const disks = groups.flatMap(({ disk }) => disk ?? []);
  return {
    cluster,
    groups: groups.length,
    light: worstLight(groups),
    brokers: {
      present: sum(groups, ({ brokers }) => brokers.present) ?? 0,
      expected: sum(groups, ({ brokers }) => brokers.expected) ?? 0,
    },
    written: sumOfRates(groups.map(({ written }) => written)),
    consumed: sumOfRates(groups.map(({ consumed }) => consumed)),
    answerMs: median === null || worst === null ? null : { median, worst },
    slowShare: highest(groups, ({ slowShare }) => slowShare),
    memory: usedBytes === null ? null : { usedBytes, limitBytes },
    disk:
      disks.length === 0
        ? null
        : {
            usedBytes: sum(disks, (disk) => disk.usedBytes),
            usedShare: highest(disks, (disk) => disk.usedShare),
          },
  };
}

const byName = (one: string, other: string): number => Number(one > other) - Number(one < other);

export function inspectionOf(
  all: readonly GroupHealth[],
  { cluster, limit }: InspectionQuery,
): Omit<InspectionView, 'probeEveryMs'> {
  const groups = all
    .filter((group) => cluster === undefined || group.cluster === cluster)
    .sort(
      (one, other) =>
        LIGHTS.indexOf(one.light) - LIGHTS.indexOf(other.light) ||
        byName(one.cluster, other.cluster) ||
        byName(one.group, other.group),
    );
  const byCluster = new Map<string, GroupHealth[]>();
  for (const group of groups) pushTo(byCluster, group.cluster, group);
  return {
    clusters: [...byCluster].map(([name, members]) => clusterOf(name, members)),
    groups: groups.slice(0, limit),
    leftOff: Math.max(0, groups.length - limit),
  };
}
