/** This node's part of `pollux doctor`. */
import { type AnswerOf, ENDPOINTS } from '../../contract/endpoints.ts';
import type { NodeApi } from '../../core/node/node-api.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import type { BrokerSet } from '../../core/state/rocketmq/broker-set-state.ts';
import { limitedTopicsOn } from '../../core/state/rocketmq/kind-queries.ts';
import type { BrokerGroup } from '../../core/state/state.ts';
import { inSlices, mapInSteps } from '../../platform/turns.ts';
import { serve } from '../endpoint.ts';
import { checkBrokerConfigs } from './broker-configs.ts';

const EXAMPLES = 5;
/** A broker's hook asks every 1.5 s, and waits 3 s for a node that is down. */
const HOOK_HEARD_WITHIN_MS = 10_000;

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

async function rateLimitHooks(nodeApi: NodeApi): Promise<AnswerOf<'checks'>['rateLimitHooks']> {
  const reply = nodeApi.isCurrent() ? await nodeApi.submit({ type: 'javaCallers', of: 'brokers' }) : null;
  if (!reply?.ok || reply.value.kind !== 'javaCallers' || !reply.value.isComplete) return null;
  const heard = new Set(
    reply.value.callers.flatMap((one) =>
      one.role === 'broker' && one.heardMsAgo < HOOK_HEARD_WITHIN_MS ? one.address : [],
    ),
  );
  const brokers = [...nodeApi.state().registrations.values()];
  const absent = brokers.filter(({ address }) => !heard.has(address));
  const namesOf = (some: typeof brokers): string[] =>
    some.map(({ name, address }) => `${name} (${address})`).sort();
  return {
    present: namesOf(brokers.filter(({ address }) => heard.has(address))),
    absent: namesOf(absent),
    isNeeded: [...new Set(absent.map(({ name }) => name))].some(
      (set) => limitedTopicsOn(nodeApi.state(), set).size > 0,
    ),
  };
}

export const checks = serve(ENDPOINTS.checks, async ({ caller, ports }) => {
  const { nodeApi, machine, nodeAlerts, securityGaps, governance } = ports;
  const { groups, brokerSets, registrations } = nodeApi.state();
  const ofGroups = [...groups.values()];
  const ofSets = [...brokerSets.values()];
  const all = [
    ...(await inSlices(mapInSteps(ofGroups, (group) => serversOf(nodeApi, group)))),
    ...(await inSlices(mapInSteps(ofSets, (set) => brokersOf(nodeApi, set)))),
  ].flat();
  const unreached = all.filter(({ isReached }) => !isReached);
  const isLeader = nodeApi.status().role === 'leader';
  const [serverCertificates, brokerSettings] = await Promise.all([
    isLeader ? governance.serverCertificates() : undefined,
    isLeader && registrations.size > 0 ? checkBrokerConfigs(ports, caller) : undefined,
  ]);
  return accepted({
    node: nodeApi.status().node,
    machine: (await machine?.()) ?? null,
    brokers: all.length,
    unreached: unreached.length,
    examples: unreached.slice(0, EXAMPLES).map(({ text }) => text),
    ...(registrations.size > 0 && { rateLimitHooks: await rateLimitHooks(nodeApi) }),
    securityGaps: securityGaps?.() ?? [],
    ...(serverCertificates !== undefined && { serverCertificates }),
    ...(brokerSettings !== undefined && { brokerSettings }),
    expiringCertificates: nodeAlerts().flatMap(({ name, message, subject }) =>
      name === 'certificateExpires' && subject.node === nodeApi.status().node ? message : [],
    ),
  });
});
