/** This node's part of `pollux doctor`. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { NodeApi } from '../../core/node/node-api.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import type { BrokerSet } from '../../core/state/rocketmq/broker-set-state.ts';
import type { BrokerGroup } from '../../core/state/state.ts';
import { inSlices, mapInSteps } from '../../platform/turns.ts';
import { serve } from '../endpoint.ts';

const EXAMPLES = 5;

type Reach = { readonly text: string; readonly isReached: boolean };

function serversOf(nodeApi: NodeApi, { key, kind, replicas }: BrokerGroup): Reach[] {
  // A broker that reports by heartbeat talks to one node of its choice.
  if (kind !== 'redis') return [];
  const own = nodeApi.evidence(key).filter(({ observer }) => observer === nodeApi.status().node);
  return replicas.map(({ id, endpoints }) => ({
    text: `${id} (${endpoints.client})`,
    isReached: own.some(({ replica, standing }) => replica === id && standing === 'alive'),
  }));
}

function brokersOf(nodeApi: NodeApi, { cluster, name, brokers }: BrokerSet): Reach[] {
  return [...brokers.values()].map(({ id, address }) => ({
    text: `broker ${id} of ${name} (${address})`,
    isReached: nodeApi
      .brokerEvidence([{ cluster, name, address }])
      .some(({ observer, isClosed }) => observer === nodeApi.status().node && !isClosed),
  }));
}

export const checks = serve(
  ENDPOINTS.checks,
  async ({ ports: { nodeApi, machine, nodeAlerts, securityGaps } }) => {
    const { groups, brokerSets } = nodeApi.state();
    const [ofGroups, ofSets] = [[...groups.values()], [...brokerSets.values()]];
    const all = [
      ...(await inSlices(mapInSteps(ofGroups, (group) => serversOf(nodeApi, group)))),
      ...(await inSlices(mapInSteps(ofSets, (set) => brokersOf(nodeApi, set)))),
    ].flat();
    const unreached = all.filter(({ isReached }) => !isReached);
    return accepted({
      node: nodeApi.status().node,
      machine: (await machine?.()) ?? null,
      brokers: all.length,
      unreached: unreached.length,
      examples: unreached.slice(0, EXAMPLES).map(({ text }) => text),
      securityGaps: securityGaps?.() ?? [],
      expiringCertificates: nodeAlerts().flatMap(({ name, message }) =>
        name === 'certificateExpires' ? message : [],
      ),
    });
  },
);
