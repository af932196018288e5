/** What other programs do at a cluster, such as Strimzi's operators, which delete the ACLs and settings that they do not know. */
import {
  AclOperations,
  AclPermissionTypes,
  Admin,
  Producer,
  ResourcePatternTypes,
  ResourceTypes,
} from '@platformatic/kafka';
import { WAIT_LIMIT_MS } from '../../../support/eventually.ts';
import type { KafkaGround } from '../ground.ts';

type Kafka = KafkaGround['kafka'];

const TOPIC_RESOURCE = 2;
const DELETE = 1;

async function asSuperUser(kafka: Kafka, work: (admin: Admin) => Promise<unknown>): Promise<void> {
  const admin = new Admin(kafka.stock);
  await work(admin).finally(() => admin.close());
}

/** Deletes the topic's denials for one principal, or for all. */
export function deleteDenials(kafka: Kafka, topic: string, principal: string | null = null): Promise<void> {
  const filter = {
    resourceType: ResourceTypes.TOPIC,
    resourceName: topic,
    resourcePatternType: ResourcePatternTypes.LITERAL,
    principal,
    host: null,
    operation: AclOperations.ANY,
    permissionType: AclPermissionTypes.DENY,
  };
  return asSuperUser(kafka, (admin) => admin.deleteAcls({ filters: [filter] }));
}

export function deleteSizeLimit(kafka: Kafka, resourceName: string): Promise<void> {
  const configs = ['max.message.bytes', 'compression.type'].map(
    (name) => ({ name, configOperation: DELETE }) as const,
  );
  return asSuperUser(kafka, (admin) =>
    admin.incrementalAlterConfigs({ resources: [{ resourceType: TOPIC_RESOURCE, resourceName, configs }] }),
  );
}

/** Sends the messages of each topic as one gzip batch. */
export async function sendAsSuperUser(
  kafka: Kafka,
  messages: Parameters<Producer['send']>[0]['messages'],
): Promise<void> {
  const producer = new Producer({ ...kafka.stock, timeout: WAIT_LIMIT_MS, requestTimeout: WAIT_LIMIT_MS });
  await producer.send({ messages, compression: 'gzip' }).finally(() => producer.close());
}
