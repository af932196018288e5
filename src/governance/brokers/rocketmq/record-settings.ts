/** Reads the settings that predictions depend on from the brokers of a set, and commits those that have changed. */

import { isDeepStrictEqual } from 'node:util';
import type { Result } from '../../../core/primitives/refusal.ts';
import type { Command } from '../../../core/state/command.ts';
import { DEFAULT_CHANNEL_EXPIRED_MS } from '../../../core/state/rocketmq/predictions.ts';
import { ADMIN_REQUEST } from '../../../rocketmq/wire/codes.ts';
import type { SetTask } from '../../topics/tasks.ts';
import type { Connect } from './requests.ts';

type Ports = {
  readonly connect: Connect;
  readonly propose: (command: Command) => Promise<Result<unknown>>;
};

function numberIn(config: string, key: string): number | null {
  const digits = new RegExp(`^${key}=(\\d{1,15})$`, 'm').exec(config)?.[1];
  return digits === undefined ? null : Number(digits);
}

/** Parses a broker's answer to request 26. Null if the answer lacks the settings of replication. */
function parseConfig(config: string) {
  const minInSyncReplicas = numberIn(config, 'minInSyncReplicas');
  if (minInSyncReplicas === null) return null;
  const countsCopies = /^allAckInSyncStateSet=false$/m.test(config);
  const settings = {
    fixedCopies: countsCopies ? (numberIn(config, 'inSyncReplicas') ?? 1) : null,
    channelExpiredMs: numberIn(config, 'channelExpiredTimeout') ?? DEFAULT_CHANNEL_EXPIRED_MS,
  };
  return { minInSyncReplicas, settings };
}

/** Records the master's settings with the set. They stand for those of a broker that has not been read. */
async function recordForSet({ set: name, election }: SetTask, config: string, ports: Ports): Promise<void> {
  const read = parseConfig(config);
  if (election === null || read === null) return;
  const { minInSyncReplicas, settings } = read;
  if (minInSyncReplicas !== election.minInSyncReplicas)
    await ports.propose({ type: 'brokerSet.noteWrites', name, minInSyncReplicas });
  const fixedCopies = (settings.fixedCopies ?? 1) > 1 ? settings.fixedCopies : null;
  if (fixedCopies !== election.fixedCopies)
    await ports.propose({ type: 'brokerSet.noteWrites', name, fixedCopies });
}

async function readConfig({ connect }: Ports, address: string): Promise<string> {
  const answer = await connect(address, (broker) => broker.ask({ code: ADMIN_REQUEST.getBrokerConfig }));
  return answer.ok ? answer.value.toString() : '';
}

/** The slaves are read too, because after a failover the successor's settings decide whether the set takes writes. */
export async function recordSettings(task: SetTask, masterConfig: string, ports: Ports): Promise<void> {
  await recordForSet(task, masterConfig, ports);
  await Promise.all(
    (task.election?.brokers ?? []).map(async ({ id, address, minInSyncReplicas, settings }) => {
      const read = parseConfig(
        address === task.masterAddress ? masterConfig : await readConfig(ports, address),
      );
      if (read === null || isDeepStrictEqual(read, { minInSyncReplicas, settings })) return;
      await ports.propose({ type: 'brokerSet.noteBroker', name: task.set, brokerId: id, ...read });
    }),
  );
}
