/** What `pollux member recover` does to the data directory of a stopped node. `backup/recovery.ts` decides the content. */
import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path';
import { checkNotRecovered, planRecovery } from '../backup/recovery.ts';
import { judgeServers, judgeVoters, type ServerFinding, type VoterFinding } from '../backup/recovery-guard.ts';
import { serversToAsk } from '../backup/server-tests.ts';
import type { RecoverNode } from '../cli/local-node.ts';
import { messageOf } from '../core/primitives/error-message.ts';
import { nodeName } from '../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import type { MetadataState } from '../core/state/state.ts';
import { type DiskLog, diskLogIsEmpty, openDiskLog } from '../platform/disk-log/disk-log.ts';
import { createLogger } from '../platform/logger.ts';
import { callPeer } from '../platform/peers/roll-call.ts';
import { watchForProbes } from '../redis/probing-nodes.ts';
import { settingsFrom } from '../redis/redis-driver.ts';
import { type Configuration, readConfiguration } from './config.ts';
import { hostAndPort } from './config-schema.ts';
import { ownEntryOf } from './loop-options.ts';
import { secretOf } from './operator-token.ts';
import { nodeTlsOf } from './security/settings.ts';
import { redisSettingsOf } from './settings.ts';

function callVoters(
  configuration: Configuration,
  tierId: string | null,
  { members }: MetadataState,
): Promise<VoterFinding[]> {
  const self = nodeName(configuration.node);
  const caller = {
    self,
    secret: secretOf(configuration, configuration.peerSecret, 'peerSecret'),
    tls: nodeTlsOf(configuration).peer,
    logger: createLogger({ level: 'silent', node: self, to: { kind: 'stderr' } }),
  };
  const voters = [...members.values()].filter(({ isLearner }) => !isLearner);
  return Promise.all(
    voters.map(async ({ name: node, addresses }): Promise<VoterFinding> => {
      if (node === self) return { node, kind: 'self' };
      const address = addresses?.peer ?? configuration.nodes.find(({ name }) => name === node)?.peer;
      if (address === undefined) return { node, kind: 'lost' };
      const answer = await callPeer(node, hostAndPort(address), caller);
      if (answer.kind === 'refusing') return { node, ...answer };
      return { node, kind: answer.kind === 'proven' && answer.tierId === tierId ? 'running' : 'lost' };
    }),
  );
}

async function askServers(configuration: Configuration, state: MetadataState): Promise<ServerFinding[]> {
  const redis = redisSettingsOf(configuration, (source, what) => secretOf(configuration, source, what));
  if (redis === null) return [];
  const settings = settingsFrom(redis);
  return Promise.all(
    serversToAsk(state).map(async (target) => ({
      server: `${target.replica} of ${target.group}`,
      ...(await watchForProbes(settings, target)),
    })),
  );
}

/** What shows that the tier has lost its majority, as lines for the plan. */
async function checkMajorityLost(
  configuration: Configuration,
  tierId: string | null,
  state: MetadataState,
  assumesLost: boolean,
): Promise<Result<readonly string[]>> {
  const voters = judgeVoters(await callVoters(configuration, tierId, state), assumesLost);
  if (!voters.ok) return voters;
  const servers = assumesLost
    ? accepted('The Redis servers were not asked whether other nodes still manage them (--assume-lost).')
    : judgeServers(await askServers(configuration, state));
  return servers.ok ? accepted([voters.value, servers.value]) : servers;
}

export const recoverNode: RecoverNode = async ({ config, epoch, isApplied, assumesLost = false }) => {
  let log: DiskLog | null = null;
  try {
    const configuration = readConfiguration(config);
    const directory = resolve(configuration.directory, configuration.dataDirectory);
    if (diskLogIsEmpty(directory)) return refused('invalidRequest', `${directory} holds no log.`);
    const { name, site: _, http: httpUrl, ...addresses } = ownEntryOf(configuration);
    const self = nodeName(name);
    // Opening the log fails while the node runs, because the node holds the lock.
    log = await openDiskLog({ directory, node: self });
    const terms = {
      self,
      configured: { httpUrl, addresses },
      newTierId: randomUUID(),
      wallMs: Date.now(),
      epoch,
    };
    const recovery = planRecovery(await log.load(), terms);
    if (!recovery.ok) return recovery;
    const isNew = checkNotRecovered(recovery.value, terms);
    if (!isNew.ok) return isNew;
    const checked = await checkMajorityLost(
      configuration,
      log.identity().tierId,
      recovery.value.formerState,
 assumesLost,
    );
    if (!checked.ok) return checked;
    if (isApplied) await log.refound(terms.newTierId, recovery.value.snapshot);
    return accepted({ ...recovery.value, checked: checked.value });
  } catch (error) {
    return refused('invalidRequest', messageOf(error));
  } finally {
    await log?.close();
  }
};
