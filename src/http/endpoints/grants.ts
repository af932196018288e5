/**
 * The endpoint that switches the enforcement of grants on or off. Its plan lists the applications that would
 * lose access to a topic, and the grants that they need.
 */

import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { TopicGrantsAnswer } from '../../contract/grants.ts';
import { nameSchema } from '../../contract/scalars.ts';
import type { ClientRow } from '../../core/leader/session-requests.ts';
import type { TopicUse } from '../../core/primitives/applications.ts';
import { accepted, refused } from '../../core/primitives/refusal.ts';
import { applicationKey } from '../../core/state/applications/application.ts';
import { withGrantee } from '../../core/state/applications/approved-grants.ts';
import { isGranted, ownerOfTopic } from '../../core/state/applications/grants.ts';
import { accessOfName, ownerOfGroup } from '../../core/state/applications/topic-access.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { inSlices, mapInSteps } from '../../platform/turns.ts';
import { propose, serveBody } from '../endpoint.ts';
import { listClients } from './sessions.ts';

type Use = {
  readonly cluster: string;
  readonly topic: string;
  readonly use: TopicUse;
  readonly application: string;
};

/** Returns, for each topic in `uses`, its current grants extended by the grants that these uses need. */
function grantsAllowing(state: MetadataState, uses: readonly Use[]): TopicGrantsAnswer[] {
  const byTopic = new Map<string, TopicGrantsAnswer>();
  for (const { cluster, topic, use, application } of uses) {
    const found = ownerOfTopic(state, cluster, topic);
    if (found === null) continue;
    const owner = applicationKey(found.application);
    const before = byTopic.get(`${owner} ${topic}`)?.grants ?? found.grants;
    const canBeNamed = found.application.cluster === cluster && nameSchema.safeParse(application).success;
    byTopic.set(`${owner} ${topic}`, {
      owner,
      topic,
      grants: canBeNamed ? withGrantee(before, use, application) : { ...before, [use]: 'all' },
    });
  }
  return [...byTopic.values()];
}

/**
 * Yields the applications that read or write topics, according to their declarations and to the running
 * clients. `by` names the source of each finding.
 */
function* usersOf(state: MetadataState, clients: readonly ClientRow[]) {
  for (const { cluster, name: application, writesTo = [], consumerGroups } of state.applications.values()) {
    yield { cluster, application, use: 'write', topics: writesTo, by: 'its file' } as const;
    for (const { name } of consumerGroups) {
      const { topics = [] } = state.consumerGroups.get(`${cluster}/${name}`) ?? {};
      yield { cluster, application, use: 'read', topics, by: `consumer group ${name}` } as const;
    }
  }
  for (const { cluster, topics, consumer, application: named } of clients) {
    const application =
      (consumer && ownerOfGroup(state, cluster, consumer.consumerGroup)?.name) ?? named ?? '';
    const use: TopicUse = consumer === null ? 'write' : 'read';
    const by = consumer === null ? 'a running producer' : `consumer group ${consumer.consumerGroup}`;
    yield { cluster, application, use, topics, by };
  }
}

export const grantPolicySet = serveBody(
  ENDPOINTS.grantPolicySet,
  async ({ body: { isEnforced, plan, force }, by, ports }) => {
    const list = isEnforced ? await listClients(ports, {}) : accepted(null);
    if (!list.ok) return list;
    const { clients = [], isComplete = true, leftOff = 0 } = list.value ?? {};
    if ((!isComplete || leftOff > 0) && !force)
      return refused(
        'noLeader',
        'The leader cannot list all running clients. Try again in a few seconds, or go by the declarations with --force.',
      );
    const state = ports.nodeApi.state();
    const ungranted = mapInSteps(isEnforced ? [...usersOf(state, clients)] : [], ({ topics, ...user }) =>
      topics.flatMap((topic) => {
        const access = accessOfName(state, user.cluster, topic);
        if (access === null || isGranted(access, user.use, [`${user.cluster}/${user.application}`]))
          return [];
        return {
          ...user,
          topic,
          owner: access.kind === 'owned' ? applicationKey(access.application) : 'the operators',
        };
      }),
    );
    const uses = [
      ...new Map((await inSlices(ungranted)).flat().map((use) => [JSON.stringify(use), use])).values(),
    ];
    const value = {
      isEnforced: state.enforcesGrants,
      uses: uses.map(({ cluster: _, ...use }) => use),
      grants: grantsAllowing(state, uses),
    };
    if (plan || (uses.length > 0 && !force)) return { ok: true, value, lookedOnly: true };
    const committed = await propose(ports, {
      type: 'application.enforceGrants',
      isEnforced,
      by,
      wallMs: ports.clock.now().wallMs,
    });
    return committed.ok ? accepted({ ...value, isEnforced }) : committed;
  },
);
