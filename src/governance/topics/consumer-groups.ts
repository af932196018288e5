/** Joins what the masters of a cluster know of each RocketMQ consumer group. */
import type { ClusterName, GroupName } from '../../core/primitives/identifiers.ts';
import { byText } from '../../core/primitives/lists.ts';
import { pushTo } from '../../core/routing/allocate.ts';
import { isPausedMember } from '../../core/routing/library-assignment.ts';
import type { ConsumerGroup } from '../../core/state/state.ts';
import type { Aged, SampledGroup, SampledMember, SetSample } from './samples.ts';

export type Declaration = Pick<
  ConsumerGroup,
  'cluster' | 'name' | 'owner' | 'pauses' | 'topics' | 'isBroadcasting'
>;

/** The group as one master knows it. */
export type GroupPart = SampledGroup & Pick<SetSample, 'set' | 'idc'> & { readonly ageMs: number };

export type JoinedMember = SampledMember & { readonly isPaused: boolean; readonly ageMs: number };

export type JoinedGroup = {
  readonly cluster: ClusterName;
  readonly name: string;
  readonly declaration: Declaration | null;
  readonly parts: readonly GroupPart[];
  /** The group's members, sorted by client id, each with its newest report. */
  readonly members: readonly JoinedMember[];
  /** The members that are known to hold a queue. */
  holdersOf(topic: string, set: GroupName, queue: number): readonly JoinedMember[];
  /** Every member has said which queues it holds. */
  readonly areHoldersKnown: boolean;
};

function membersOf(parts: readonly GroupPart[], declaration: Declaration | null): JoinedMember[] {
  const members = new Map<string, JoinedMember>();
  for (const { members: listed, ageMs } of parts.toSorted((one, other) => one.ageMs - other.ageMs)) {
    for (const member of listed) {
      if ((members.get(member.clientId)?.report ?? null) !== null) continue;
      members.set(member.clientId, { ...member, ageMs, isPaused: isPausedMember(declaration ?? {}, member) });
    }
  }
  return [...members.values()].sort(byText(({ clientId }) => clientId));
}

function holdersIndex(members: readonly JoinedMember[]): JoinedGroup['holdersOf'] {
  const holders = new Map<string, JoinedMember[]>();
  for (const member of members)
    for (const { topic, group, queues } of member.report?.held ?? [])
      for (const queue of queues) pushTo(holders, `${group}/${queue}/${topic}`, member);
  return (topic, set, queue) => holders.get(`${set}/${queue}/${topic}`) ?? [];
}

export function joinGroups(
  samples: readonly Aged<SetSample>[],
  declarations: readonly Declaration[],
  onlyName?: string,
): JoinedGroup[] {
  const declared = new Map(declarations.map((one) => [`${one.cluster}/${one.name}`, one]));
  const found = new Map<string, { cluster: ClusterName; name: string; parts: GroupPart[] }>();
  for (const {
    value: { cluster, set, idc, groups },
    ageMs,
  } of samples) {
    for (const group of groups) {
      if ((onlyName ?? group.name) !== group.name) continue;
      const key = `${cluster}/${group.name}`;
      const joined = found.get(key) ?? { cluster, name: group.name, parts: [] };
      found.set(key, joined);
      joined.parts.push({ ...group, set, idc, ageMs });
    }
  }
  return [...found].map(([key, joined]) => {
    const declaration = declared.get(key) ?? null;
    const members = membersOf(joined.parts, declaration);
    const areHoldersKnown = members.every(({ report }) => (report?.held ?? null) !== null);
    return { ...joined, declaration, members, holdersOf: holdersIndex(members), areHoldersKnown };
  });
}
