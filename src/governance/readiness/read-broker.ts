/** Reads what a broker needs to be the master, beside its messages: ACL users, topics, consumer groups and room on its disk. */

import { accepted, type Refusal, type Result } from '../../core/primitives/refusal.ts';
import type { AdminConnection } from '../../rocketmq/client/admin-connection.ts';
import { saysAccountIsUnknown } from '../../rocketmq/client/broker-access.ts';
import { readBrokerConfig } from '../brokers/rocketmq/details/config.ts';
import { readRuntimeInfo } from '../brokers/rocketmq/master-status.ts';
import { type Connect, readGroups, readTopics } from '../brokers/rocketmq/requests.ts';
import type { BrokerContent, BrokerReading } from './compare-brokers.ts';
import { unprotectedAt } from './unprotected-alert.ts';

/** `diskShare` is the last figure of a broker whose disk need not be read now, because that request is costly. */
export type DiskOrder = 'read' | Pick<BrokerContent, 'diskShare'>;

async function readContent(broker: AdminConnection, disk: DiskOrder): Promise<Result<BrokerContent>> {
  const config = await readBrokerConfig(broker);
  if (!config.ok) return config;
  const topics = await readTopics(broker);
  const groups = await readGroups(broker);
  const failures = [topics, groups].flatMap((read) => (read.ok ? [] : read.refusal));
  const unanswered = failures.find(({ code }) => code === 'brokerUnreachable');
  if (unanswered !== undefined) return { ok: false, refusal: unanswered };
  const { acl, settings } = config.value;
  const aclRefusal = acl.kind === 'unread' && acl.isRefused ? acl.why : null;
  return accepted({
    acl,
    topics: topics.ok ? new Map([...topics.value].map(([name, topic]) => [name, topic.readQueueNums])) : null,
    groups: groups.ok ? new Set(groups.value.keys()) : null,
    diskShare:
      disk === 'read' ? ((await readRuntimeInfo(broker)).usage?.disk?.usedShare ?? null) : disk.diskShare,
    unprotected: unprotectedAt(settings, topics.ok ? topics.value : new Map()),
    refusal: aclRefusal ?? failures[0]?.message ?? null,
  });
}

function readingOfFailure({ code, message }: Refusal): BrokerReading {
  if (code === 'brokerUnreachable') return { kind: 'unanswered' };
  return saysAccountIsUnknown(message) ? { kind: 'lacksAccount' } : { kind: 'refused', why: message };
}

export async function readReadiness(
  connect: Connect,
  address: string,
  disk: DiskOrder,
): Promise<BrokerReading> {
  const content = await connect(address, (broker) => readContent(broker, disk));
  return content.ok ? { kind: 'read', ...content.value } : readingOfFailure(content.refusal);
}
