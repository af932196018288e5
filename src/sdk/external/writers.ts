/** A producer's writers, one for each topic and external cluster in use. */
import type { RouteAnswer } from '../../contract/routes.ts';
import { SDK_LIMITS } from '../limits.ts';
import { KafkaWriter } from './kafka/writer.ts';
import type { ExternalOptions, ExternalWriter, RouteCluster } from './port.ts';
import { RocketmqWriter } from './rocketmq-writer.ts';

const WRITERS = { kafka: KafkaWriter, rocketmq: RocketmqWriter } as const;

export class ExternalWriters {
  readonly #options: ExternalOptions;
  readonly #byTopic = new Map<string, { readonly terms: string; readonly writer: ExternalWriter }>();

  constructor(options: ExternalOptions) {
    this.#options = options;
  }

  of(cluster: RouteCluster, { topic, order: isOrdered }: RouteAnswer): ExternalWriter {
    const terms = `${cluster.name} ${cluster.addresses}`;
    const known = this.#byTopic.get(topic);
    if (known?.terms === terms) return known.writer;
    const [oldest = topic] = this.#byTopic.keys();
    const replaced = known !== undefined || this.#byTopic.size < SDK_LIMITS.topicsPerClient ? topic : oldest;
    this.#byTopic.get(replaced)?.writer.close();
    this.#byTopic.delete(replaced);
    const writer = new WRITERS[cluster.kind]({ cluster, topic, isOrdered }, this.#options);
    this.#byTopic.set(topic, { terms, writer });
    return writer;
  }

  close(): void {
    for (const { writer } of this.#byTopic.values()) writer.close();
    this.#byTopic.clear();
  }
}
