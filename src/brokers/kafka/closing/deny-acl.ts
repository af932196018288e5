/**
 * Closes a topic with an ACL that denies `Write` to everybody. Producers get an error that they do not retry, and the
 * markers that end transactions need no right on the topic. ACLs do not apply to super users, who can still write.
 */
import { type KafkaClient, KafkaError, orThrow, type Target } from '../client/kafka-client.ts';
import { leadersOf, untilApplied } from './applied.ts';

const EVERYBODY = 'User:*';
/**
 * Kafka does not record who created an ACL. So the tier signs its denial with a second ACL for this nonexistent user,
 * and removes only a signed denial. The signature is stored in Kafka, so even a tier that was restored from an older
 * backup recognises it.
 */
const SIGNATURE = 'User:closed-by-pollux';

type TopicAcls = {
  /** Whether `Write` is denied to everybody, by the tier or by an administrator. */
  readonly isDenied: boolean;
  readonly isSigned: boolean;
  /** Whether any ACL covers the topic: by its name, a prefix or the wildcard. */
  readonly isCovered: boolean;
};

const denialOf = ({ library }: KafkaClient, topic: string, principal: string) => ({
  resourceType: library.ResourceTypes.TOPIC,
  resourceName: topic,
  resourcePatternType: library.ResourcePatternTypes.LITERAL,
  principal,
  host: '*',
  operation: library.AclOperations.WRITE,
  permissionType: library.AclPermissionTypes.DENY,
});

/** Kafka reports a client's own rights on a resource with one bit for each operation. */
const allows = (rights: number, operation: number): boolean => (rights & (1 << operation)) !== 0;

async function aclsAt(client: KafkaClient, broker: Target, topic: string): Promise<TopicAcls | KafkaError> {
  const { describeAclsV3, ResourceTypes, ResourcePatternTypes, AclOperations, AclPermissionTypes } =
    client.library;
  const answer = await client.ask(broker, describeAclsV3, {
    resourceType: ResourceTypes.TOPIC,
    resourceName: topic,
    resourcePatternType: ResourcePatternTypes.MATCH,
    principal: null,
    host: null,
    operation: AclOperations.ANY,
    permissionType: AclPermissionTypes.ANY,
  });
  const error = client.errorIn(answer, 'Describe', 'the cluster');
  if (error?.id === 'SECURITY_DISABLED' || error?.id === 'CLUSTER_AUTHORIZATION_FAILED') return error;
  if (error !== null) throw error;
  const denied = answer.resources
    .filter((one) => one.resourceName === topic && one.resourcePatternType === ResourcePatternTypes.LITERAL)
    .flatMap(({ acls }) => acls)
    .filter(
      ({ host, operation, permissionType }) =>
        host === '*' && operation === AclOperations.WRITE && permissionType === AclPermissionTypes.DENY,
    )
    .map(({ principal }) => principal);
  return {
    isDenied: denied.includes(EVERYBODY),
    isSigned: denied.includes(SIGNATURE),
    isCovered: answer.resources.length > 0,
  };
}

/** Returns an error if the cluster has no authorizer, or the nodes may not read its ACLs. */
const readAcls = (client: KafkaClient, topic: string): Promise<TopicAcls | KafkaError> =>
  client.askAny((broker) => aclsAt(client, broker, topic));

/** Why an ACL cannot close this topic safely, or null if it can. */
export async function whyNoAcl(client: KafkaClient, topic: string): Promise<string | null> {
  const acls = await readAcls(client, topic);
  if (acls instanceof KafkaError)
    return acls.id === 'SECURITY_DISABLED'
      ? 'the cluster has no authorizer'
      : "the nodes' user lacks the ACL Describe on the cluster";
  if (acls.isDenied) return null;
  // The clients of a topic without any ACL are super users, or rely on `allow.everyone.if.no.acl.found`. That setting
  // stops applying once the topic has its first ACL.
  if (!acls.isCovered) return 'the topic has no ACL yet, and a first one could lock its readers out';
  const { describeClusterV0, AclOperations } = client.library;
  const answer = await client.askAny((broker) => client.ask(broker, describeClusterV0, true, 0));
  client.check(answer, 'Describe', 'the cluster');
  return allows(answer.clusterAuthorizedOperations, AclOperations.ALTER)
    ? null
    : "the nodes' user lacks the ACL Alter on the cluster";
}

async function leadersAgree(client: KafkaClient, topic: string, isDenied: boolean): Promise<boolean> {
  const leaders = leadersOf(await client.partitionsOf(topic));
  const found = await Promise.all(leaders.map((leader) => aclsAt(client, leader, topic)));
  return found.every((acls) => orThrow<TopicAcls>(acls).isDenied === isDenied);
}

export async function denyWrites(client: KafkaClient, topic: string): Promise<void> {
  if (!orThrow<TopicAcls>(await readAcls(client, topic)).isDenied) {
    const denials = [SIGNATURE, EVERYBODY].map((principal) => denialOf(client, topic, principal));
    const { results } = await client.askAny((broker) =>
      client.ask(broker, client.library.createAclsV3, denials),
    );
    for (const result of results) client.check(result, 'Alter', 'the cluster');
  }
  await untilApplied(`the ACL that closes ${topic}`, () => leadersAgree(client, topic, true));
}

async function mayWrite(client: KafkaClient, topic: string): Promise<boolean> {
  const { metadataV12, AclOperations } = client.library;
  const { topics } = await client.askAny((broker) => client.ask(broker, metadataV12, [topic], false, true));
  return allows(orThrow(topics[0]).topicAuthorizedOperations, AclOperations.WRITE);
}

/** Removes the ACL with which the tier has denied writes. A denial that an administrator has created stays. */
export async function removeDenial(client: KafkaClient, topic: string): Promise<void> {
  const acls = await readAcls(client, topic);
  if (acls instanceof KafkaError) {
    // The nodes may have lost the right to read ACLs while the topic was closed. The denial applies to the nodes too,
    // so if they may write to the topic, there is none to remove.
    if (acls.id === 'SECURITY_DISABLED' || (await mayWrite(client, topic))) return;
    throw acls;
  }
  if (!acls.isSigned) return;
  const denials = [EVERYBODY, SIGNATURE].map((principal) => denialOf(client, topic, principal));
  const { filterResults } = await client.askAny((broker) =>
    client.ask(broker, client.library.deleteAclsV3, denials),
  );
  for (const result of filterResults) client.check(result, 'Alter', 'the cluster');
  await untilApplied(`the removal of the ACL that closed ${topic}`, () => leadersAgree(client, topic, false));
}
