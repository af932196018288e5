/**
 * A fake Kafka cluster with one topic of one partition. Its client answers, from memory, the requests that close and
 * reopen a topic.
 */

import type { KafkaNote } from '../../../../src/core/state/tier/kafka-notes.ts';
import type { AtPlace } from '../../../../src/governance/brokers/kafka/access.ts';
import { KafkaClient } from '../../../../src/governance/brokers/kafka/client/kafka-client.ts';
import { type KafkaLibrary, loadKafka } from '../../../../src/governance/brokers/kafka/client/library.ts';
import type { Notes } from '../../../../src/governance/brokers/kafka/notes.ts';

export const TOPIC = 'clicks';
export const TOPIC_ID = 'id-of-clicks';
const INHERITED = { 'max.message.bytes': '1048588', 'compression.type': 'producer' };
const ERRORS = { tooLarge: 10, topicDenied: 29, clusterDenied: 31, noAuthorizer: 54, invalidRecord: 87 };

type Producer = {
  producerId: bigint;
  currentTxnStartOffset: bigint;
  coordinatorEpoch: number;
  lastTimestamp: bigint;
};

export class FakeCluster {
  settings: Record<string, string> = {};
  /** The principals to which `Write` on the topic is denied. */
  denied: string[] = [];
  producers: Producer[] = [];
  hasAuthorizer = true;
  hasOtherAcls = true;
  clusterRight: 'Alter' | 'Describe' | null = 'Alter';
  topicId = TOPIC_ID;
  probes = 0;
  /** What the tier has stored about the topic in its replicated state. */
  facts: { batchBytes?: number; kafkaNote?: Partial<KafkaNote> } = {};
  readonly notes: Notes = {
    write: async (fields) => {
      this.facts = { ...this.facts, kafkaNote: { ...this.facts.kafkaNote, ...fields } };
    },
  };

  async at(): Promise<AtPlace> {
    const library = await loadKafka();
    if (!library.ok) throw new Error(library.refusal.message);
    const answers = this.#answers(library.value);
    const client = new KafkaClient(library.value, ['broker:9092'], { clientId: 'test', requestTimeout: 1 });
    Object.assign(client, {
      ask: async (_target: unknown, api: unknown, first: never) => answers.get(api)?.(first),
    });
    return { client, place: { topic: TOPIC, group: 'events' }, facts: this.facts } as unknown as AtPlace;
  }

  #answers(library: KafkaLibrary) {
    return new Map<unknown, (first: never) => unknown>([
      [library.metadataV12, () => this.#metadata()],
      [library.describeConfigsV4, () => this.#describeConfigs()],
      [library.incrementalAlterConfigsV1, (resources) => this.#alterConfigs(resources)],
      [library.describeAclsV3, () => this.#describeAcls(library)],
      [library.createAclsV3, (acls) => this.#createAcls(acls)],
      [library.deleteAclsV3, (acls) => this.#deleteAcls(acls)],
      [
        library.describeClusterV0,
        () => ({ errorCode: 0, clusterAuthorizedOperations: this.clusterRight === 'Alter' ? -1 : 0 }),
      ],
      [
        library.describeProducersV0,
        () => ({
          topics: [{ partitions: [{ partitionIndex: 0, errorCode: 0, activeProducers: this.producers }] }],
        }),
      ],
      [library.produceV9, () => this.#produce()],
    ]);
  }

  #metadata() {
    const partitions = [{ partitionIndex: 0, leaderId: 1 }];
    const topicAuthorizedOperations = this.denied.includes('User:*') ? 0 : -1;
    return {
      brokers: [{ nodeId: 1, host: 'broker', port: 9_092 }],
      topics: [{ name: TOPIC, topicId: this.topicId, errorCode: 0, partitions, topicAuthorizedOperations }],
    };
  }

  #describeConfigs() {
    const configs = Object.entries({ ...INHERITED, ...this.settings }).map(([name, value]) => ({
      name,
      value,
      configSource: name in this.settings ? 1 : 5,
    }));
    return { results: [{ resourceName: TOPIC, errorCode: 0, configs }] };
  }

  #alterConfigs(resources: { configs: { name: string; value?: string }[] }[]) {
    for (const { name, value } of resources.flatMap(({ configs }) => configs)) {
      if (value === undefined) delete this.settings[name];
      else this.settings[name] = value;
    }
    return { responses: [] };
  }

  #describeAcls({ AclOperations, AclPermissionTypes, ResourcePatternTypes }: KafkaLibrary) {
    if (!this.hasAuthorizer) return { errorCode: ERRORS.noAuthorizer };
    if (this.clusterRight === null) return { errorCode: ERRORS.clusterDenied };
    const resources = this.denied.map((principal) => ({
      resourceName: TOPIC,
      resourcePatternType: ResourcePatternTypes.LITERAL,
      acls: [
        { principal, host: '*', operation: AclOperations.WRITE, permissionType: AclPermissionTypes.DENY },
      ],
    }));
    return {
      errorCode: 0,
      resources: this.hasOtherAcls ? [...resources, { resourceName: '*', acls: [] }] : resources,
    };
  }

  #createAcls(acls: { principal: string }[]) {
    this.denied.push(...acls.map(({ principal }) => principal));
    return { results: [] };
  }

  #deleteAcls(acls: { principal: string }[]) {
    this.denied = this.denied.filter((one) => !acls.some(({ principal }) => principal === one));
    return { filterResults: [] };
  }

  #produce() {
    this.probes += 1;
    const ofLog = Number(this.settings['max.message.bytes']) < 100 ? ERRORS.tooLarge : ERRORS.invalidRecord;
    const errorCode = this.denied.includes('User:*') ? ERRORS.topicDenied : ofLog;
    return { responses: [{ partitionResponses: [{ index: 0, errorCode }] }] };
  }
}
