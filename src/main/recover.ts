/** What `pollux member recover` does to the data directory of a stopped node. `backup/recovery.ts` decides the content. */
import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path';
import { planRecovery } from '../backup/recovery.ts';
import type { RecoverNode } from '../cli/local-node.ts';
import { messageOf } from '../core/primitives/error-message.ts';
import { nodeName } from '../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { majorityOf } from '../core/raft/quorum.ts';
import type { TierMember } from '../core/state/state.ts';
import { type DiskLog, diskLogIsEmpty, openDiskLog } from '../platform/disk-log/disk-log.ts';
import { createLogger } from '../platform/logger.ts';
import { tierAt } from '../platform/peers/roll-call.ts';
import { type Configuration, readConfiguration } from './config.ts';
import { hostAndPort } from './config-schema.ts';
import { ownEntryOf } from './loop-options.ts';
import { secretOf } from './operator-token.ts';
import { nodeTlsOf } from './security/settings.ts';

/** A recovery stops the old tier. So it is refused while that tier could go on, as in a rehearsal or after a short outage. */
async function checkMajorityLost(
  configuration: Configuration,
  tierId: string | null,
  members: readonly TierMember[],
): Promise<Result<null>> {
  const self = nodeName(configuration.node);
  const caller = {
    self,
    secret: secretOf(configuration, configuration.peerSecret, 'peerSecret'),
    tls: nodeTlsOf(configuration).peer,
    logger: createLogger({ level: 'silent', node: self, to: { kind: 'stderr' } }),
  };
  const voters = members.filter(({ isLearner }) => !isLearner);
  const answers = await Promise.all(
    voters.map(async ({ name, addresses }) => {
      if (name === self) return [name];
      const address = addresses?.peer ?? configuration.nodes.find((node) => node.name === name)?.peer;
      const found = address === undefined ? null : await tierAt(name, hostAndPort(address), caller);
      return found !== null && found === tierId ? [name] : [];
    }),
  );
  const left = answers.flat();
  const others = left.filter((name) => name !== self);
  if (others.length === 0 || left.length < majorityOf(voters.length)) return accepted(null);
  return refused(
    'preflightFailed',
    `Nothing was changed, because the tier has not lost its majority: this machine reaches ${others.join(' and ')}. Start this node again. To replace the tier all the same, stop those nodes first.`,
  );
}

export const recoverNode: RecoverNode = async ({ config, epoch, isApplied }) => {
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
    const isLost = await checkMajorityLost(
      configuration,
      log.identity().tierId,
      recovery.value.formerMembers,
    );
    if (!isLost.ok) return isLost;
    if (isApplied) await log.refound(terms.newTierId, recovery.value.snapshot);
    return recovery;
  } catch (error) {
    return refused('invalidRequest', messageOf(error));
  } finally {
    await log?.close();
  }
};
