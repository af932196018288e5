/** Places topics on the broker groups of their application's lane, and says where a plan mixes core and other topics. */
import type { ApplicationDeclaration, PlacedTopic, TopicOfApplication } from '../../contract/applications.ts';
import { laneOf } from '../../core/primitives/applications.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { keyParts } from '../../core/primitives/identifiers.ts';
import { groupsOf } from '../../core/primitives/queue-counts.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { Application } from '../../core/state/applications/application.ts';
import { lanesInUse } from '../../core/state/applications/lanes.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { keyOf } from '../endpoint.ts';
import { brokerSetsOf } from '../endpoints/rocketmq-groups.ts';
import { heldTopic } from './declarations.ts';

type Head = Pick<ApplicationDeclaration, 'name' | 'class' | 'businessLine'>;

/** The groups of the application's own business line have precedence over those that serve all. */
export function placed(
  state: MetadataState,
  cluster: string,
  head: Head,
  topic: TopicOfApplication,
): Result<PlacedTopic> {
  const { queues } = topic;
  if (typeof queues !== 'number') return accepted({ ...topic, queues });
  const lane = laneOf(head.class);
  const inLane = lanesInUse(state).filter(
    (one) => one.lane === lane && keyParts(one.group).cluster === cluster,
  );
  const own = inLane.filter(({ businessLine }) => businessLine === head.businessLine);
  const chosen = own.length > 0 ? own : inLane.filter(({ businessLine }) => businessLine === '');
  const names = chosen.map(({ group }) => keyParts(group).group).sort();
  if (names.length > 0)
    return accepted({ ...topic, queues: Object.fromEntries(names.map((name) => [name, queues])) });
  const command = commandLine('lane set', ['GROUP', lane], { cluster });
  const why = `Cluster ${cluster} has no broker group in the lane ${lane} for the business line ${head.businessLine || '(none)'}. Name the groups under queues, or run: ${command}`;
  return refused('unknownGroup', why, { field: 'queues' });
}

export type Tenant = { readonly topic: string; readonly application: Application };

/** The topics of applications, by the name of each broker group or broker set that has their queues. */
export function tenantsOf(state: MetadataState, cluster: string): ReadonlyMap<string, readonly Tenant[]> {
  const sets = brokerSetsOf(state, cluster);
  const tenants = new Map<string, Tenant[]>();
  for (const application of state.applications.values()) {
    for (const { name: topic } of application.cluster === cluster ? application.topics : []) {
      for (const group of groupsOf(heldTopic(state, cluster, sets, topic)?.layout ?? [])) {
        const list = tenants.get(group) ?? [];
        tenants.set(group, list);
        list.push({ topic, application });
      }
    }
  }
  return tenants;
}

/** Returns a function that gives the warnings about one topic of the application. */
export function placementNotes(
  state: MetadataState,
  cluster: string,
  head: Head,
): (topic: PlacedTopic) => string[] {
  const lane = laneOf(head.class);
  const tenants = tenantsOf(state, cluster);
  const notesAt = (topic: string, group: string): (string | false)[] => {
    const record = state.lanes.get(keyOf({ cluster }, group));
    const others = (tenants.get(group) ?? []).filter(
      ({ application }) => application.name !== head.name && laneOf(application.class) !== lane,
    );
    const [first] = others;
    return [
      record !== undefined &&
        record.lane !== lane &&
        `${group} is in the lane ${record.lane}, but class ${head.class} belongs in ${lane}.`,
      record !== undefined &&
        ![head.businessLine, ''].includes(record.businessLine) &&
        `${group} serves the business line ${record.businessLine}.`,
      first !== undefined &&
        `On ${group}, the ${head.class} topic ${topic} shares a master with the ${first.application.class} topic ${first.topic} of ${first.application.name}${others.length > 1 ? ` and ${others.length - 1} more` : ''}. A burst in one slows the other down.`,
    ];
  };
  return ({ name, queues }) =>
    Object.keys(queues)
      .flatMap((group) => notesAt(name, group))
      .filter((note) => note !== false);
}
