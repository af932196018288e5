/** What `pollux member recover` does to the data directory of a stopped node. `backup/recovery.ts` decides the content. */
import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path';
import { checkNotRecovered, planRecovery } from '../backup/recovery.ts';
import type { RecoverNode } from '../cli/local-node.ts';
import { messageOf } from '../core/primitives/error-message.ts';
import { nodeName } from '../core/primitives/identifiers.ts';
import { accepted, refused } from '../core/primitives/refusal.ts';
import { type DiskLog, diskLogIsEmpty, openDiskLog } from '../platform/disk-log/disk-log.ts';
import { readConfiguration } from './config.ts';
import { ownEntryOf } from './loop-options.ts';
import { checkMajorityLost } from './lost-majority.ts';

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
    const survivor = { configuration, tierId: log.identity().tierId, state: recovery.value.formerState };
    const checked = await checkMajorityLost(survivor, assumesLost);
    if (!checked.ok) return checked;
    if (isApplied) await log.refound(terms.newTierId, recovery.value.snapshot);
    return accepted({ ...recovery.value, checked: checked.value });
  } catch (error) {
    return refused('invalidRequest', messageOf(error));
  } finally {
    await log?.close();
  }
};
