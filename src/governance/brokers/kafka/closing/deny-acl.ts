/**
 * Closes a topic with an ACL that denies `Write` to everybody. Producers get an error that they do not retry, and the
 * markers that end transactions need no right on the topic. ACLs do not apply to super users, who can still write.
 */

import type { AtPlace } from '../access.ts';
import { type KafkaClient, KafkaError, orThrow, type RequestTarget } from '../client/kafka-client.ts';
import type { Notes } from '../notes.ts';
import { leadersOf, untilApplied } from './applied.ts';

const EVERYBODY = 'User:*';
/**
 * Kafka does not record who created an ACL. So the tier notes its denial in its own state, and also signs it with a
 * second ACL for this nonexistent user. Either is enough, because each can be lost: the note by a restore from an older
 * backup, and the signature to a tool that deletes the ACLs of unknown users.
 */
const SIGNATURE = 'User:closed-by-pollux';

type TopicAcls = {
  /** Whether `Write` is denied to everybody, by the tier or by an administrator. */
  readonly isDenied: boolean;
  readonly isSigned: boolean;
  /** Whether any ACL covers the topic: by its name, a prefix or the wildcard. */
  readonly isCovered: boolean;
  /** The topic names and prefixes of all ACLs that deny everybody's writes to the topic, also by the operation `All`. */
  readonly deniedOn: readonly string[];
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

async function aclsAt(
  client: KafkaClient,
  broker: RequestTarget,
  topic: string,
): Promise<TopicAcls | KafkaError> {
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
  const deniedOn = answer.resources
    .filter(({ acls }) =>
      acls.some(
        ({ principal, host, operation, permissionType }) =>
          principal === EVERYBODY &&
          host === '*' &&
          permissionType === AclPermissionTypes.DENY &&
          (operation === AclOperations.WRITE || operation === AclOperations.ALL),
      ),
    )
    .map(({ resourceName }) => resourceName);
  return {
    deniedOn,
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

/** Returns whether the denial was missing. */
export async function denyWrites(
  { client, place: { topic }, facts }: AtPlace,
  notes: Notes,
): Promise<boolean> {
  const { isDenied, isSigned } = orThrow<TopicAcls>(await readAcls(client, topic));
  const isOwn = isSigned || !isDenied;
  if (isOwn && !facts.kafkaNote?.isDenied) await notes.write({ isDenied: true });
  if (!isDenied) {
    const denials = [SIGNATURE, EVERYBODY].map((principal) => denialOf(client, topic, principal));
    const { results } = await client.askAny((broker) =>
      client.ask(broker, client.library.createAclsV3, denials),
    );
    for (const result of results) client.check(result, 'Alter', 'the cluster');
  }
  await untilApplied(`the ACL that closes ${topic}`, () => leadersAgree(client, topic, true));
  return !isDenied;
}

async function mayWrite(client: KafkaClient, topic: string): Promise<boolean> {
  const { metadataV12, AclOperations } = client.library;
  const { topics } = await client.askAny((broker) => client.ask(broker, metadataV12, [topic], false, true));
  return allows(orThrow(topics[0]).topicAuthorizedOperations, AclOperations.WRITE);
}

async function deleteDenial(client: KafkaClient, topic: string): Promise<void> {
  const denials = [EVERYBODY, SIGNATURE].map((principal) => denialOf(client, topic, principal));
  const { filterResults } = await client.askAny((broker) =>
    client.ask(broker, client.library.deleteAclsV3, denials),
  );
  for (const result of filterResults) client.check(result, 'Alter', 'the cluster');
  await untilApplied(`the removal of the ACL that closed ${topic}`, () => leadersAgree(client, topic, false));
}

/**
 * Removes the ACL with which the tier has denied writes. A denial that an administrator has created stays. Returns the
 * topic names and prefixes of such denials.
 */
export async function removeDenial(
  { client, place: { topic }, facts }: AtPlace,
  notes: Notes,
): Promise<readonly string[]> {
  const isNoted = facts.kafkaNote?.isDenied === true;
  let acls = await readAcls(client, topic);
  if (acls instanceof KafkaError) {
    // The nodes may have lost the right to read ACLs while the topic was closed. The denial applies to the nodes too,
    // so if they may write to the topic, there is none to remove.
    if (acls.id !== 'SECURITY_DISABLED' && !(await mayWrite(client, topic))) throw acls;
  } else if (acls.isSigned || (isNoted && acls.isDenied)) {
    await deleteDenial(client, topic);
    // Ask a leader, because another broker may not have applied the removal yet.
    const [leader] = leadersOf(await client.partitionsOf(topic));
    acls = await (leader === undefined ? readAcls(client, topic) : aclsAt(client, leader, topic));
  }
  if (isNoted) await notes.write({ isDenied: false });
  return acls instanceof KafkaError ? [] : acls.deniedOn;
}
