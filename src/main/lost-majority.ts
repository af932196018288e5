/** Asks the other nodes and the brokers whether a tier has lost its majority. `backup/recovery-guard.ts` judges the answers. */
import {
  type BrokerFinding,
  judgeBrokers,
  judgeVoters,
  type ServerFinding,
  type VoterFinding,
} from '../backup/recovery-guard.ts';
import { brokersToAsk, serversToAsk } from '../backup/server-tests.ts';
import { hasAnswered } from '../core/leader/rocketmq-port.ts';
import { nodeName } from '../core/primitives/identifiers.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { accepted, type Result } from '../core/primitives/refusal.ts';
import type { MetadataState } from '../core/state/state.ts';
import { systemClock, systemTimers } from '../platform/clock.ts';
import { PEER_TIMING } from '../platform/peers/connection.ts';
import { callPeer } from '../platform/peers/roll-call.ts';
import { watchForProbes } from '../redis/probing-nodes.ts';
import { settingsFrom } from '../redis/redis-driver.ts';
import { BrokerClient } from '../rocketmq/client/broker-client.ts';
import type { Configuration } from './config.ts';
import { hostAndPort } from './config-schema.ts';
import { rocketmqFilterOf } from './guards.ts';
import { type SecretReader, secretOf } from './operator-token.ts';
import { brokerAccessOf } from './rocketmq-access.ts';
import { rollCallerOf } from './roll-caller.ts';
import { redisSettingsOf } from './settings.ts';

/** The stopped node on this machine, and the state that its log holds. */
type Survivor = {
  readonly configuration: Configuration;
  readonly tierId: string | null;
  readonly state: MetadataState;
};

const secretsOf =
  (configuration: Configuration): SecretReader =>
  (source, what) =>
    secretOf(configuration, source, what);

function callVoters({ configuration, tierId, state }: Survivor): Promise<VoterFinding[]> {
  const self = nodeName(configuration.node);
  const caller = rollCallerOf(configuration, self);
  const voters = [...state.members.values()].filter(({ isLearner }) => !isLearner);
  return Promise.all(
    voters.map(async ({ name: node, site, addresses }): Promise<VoterFinding> => {
      if (node === self) return { node, site, kind: 'self' };
      const address = addresses?.peer ?? configuration.nodes.find(({ name }) => name === node)?.peer;
      if (address === undefined) return { node, site, kind: 'silent' };
      const answer = await callPeer(node, hostAndPort(address), caller);
      if (answer.kind !== 'proven') return { node, site, ...answer };
      return { node, site, kind: answer.tierId === tierId ? 'running' : 'absent' };
    }),
  );
}

async function askServers({ configuration, state }: Survivor): Promise<ServerFinding[]> {
  const redis = redisSettingsOf(configuration, secretsOf(configuration));
  if (redis === null) return [];
  const settings = settingsFrom(redis);
  return Promise.all(
    serversToAsk(state).map(async (target) => ({
      server: `${target.replica} of ${target.group}`,
      ...(await watchForProbes(settings, target)),
    })),
  );
}

async function askBrokers({ configuration, state }: Survivor): Promise<BrokerFinding[]> {
  const accessOf = brokerAccessOf(configuration, secretsOf(configuration));
  const client = new BrokerClient({
    timers: systemTimers,
    clock: systemClock(),
    accessOf: (address) => accessOf(state, address),
    dialGuard: {
      mayDial: rocketmqFilterOf(configuration, 'brokerRanges'),
      mostRequests: LIMITS.brokerAsksOut,
      onWithheld: () => undefined,
    },
  });
  const findings = brokersToAsk(state).map(async ({ address, site }) => ({
    broker: `broker ${address}`,
    site,
    // A broker gets as long as a node, or a slow site would look lost.
    answers: hasAnswered(await client.ask(address, { kind: 'probe' }, PEER_TIMING.handshakeMs)),
  }));
  return Promise.all(findings).finally(() => client.close());
}

/** What shows that the tier has lost its majority, as lines for the plan. */
export async function checkMajorityLost(
  survivor: Survivor,
  assumesLost: boolean,
): Promise<Result<readonly string[]>> {
  const voters = await callVoters(survivor);
  const ofVoters = judgeVoters(voters, assumesLost);
  if (!ofVoters.ok) return ofVoters;
  if (assumesLost)
    return accepted([
      ofVoters.value,
      'The brokers were not asked whether other nodes still manage them (--assume-lost).',
    ]);
  const [servers, brokers] = await Promise.all([askServers(survivor), askBrokers(survivor)]);
  const ofBrokers = judgeBrokers({ voters, servers, brokers });
  return ofBrokers.ok ? accepted([ofVoters.value, ofBrokers.value]) : ofBrokers;
}
