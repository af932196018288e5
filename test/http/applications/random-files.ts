/**
 * Generates random files of three applications for the tier of `tier-fixture.ts`. The files draw on only a
 * few names, so that they often refer to the same topics and consumer groups.
 */
import { type SeededRandom, seededRandom } from '../../../src/core/primitives/seeded-random.ts';
import type { MetadataState } from '../../../src/core/state/state.ts';
import type { File } from './tier-fixture.ts';

export const APPLICATIONS = ['pay', 'shop', 'stock'] as const;
export const CLUSTERS = ['default', 'test', 'live'] as const;
type Cluster = (typeof CLUSTERS)[number];

/** Strings that are easily misread as another type or as YAML syntax, or mishandled in a comparison. */
const TEXTS = ['plain', 'off', '007', 'a, b', '#channel', 'key: value', '支付', ' padded '];

export class RandomFiles {
  readonly #random: SeededRandom;
  readonly #state: MetadataState;

  constructor(seed: number, state: MetadataState) {
    this.#random = seededRandom(seed);
    this.#state = state;
  }

  chance(probability: number): boolean {
    return this.#random.next() < probability;
  }

  pick<const Value>(values: readonly Value[]): Value {
    return values[this.#random.integer(0, values.length)] as Value;
  }

  some<Value>(values: readonly Value[], probability: number): Value[] {
    return values.filter(() => this.chance(probability));
  }

  #maybe<Value>(value: Value, probability = 0.3): Value | undefined {
    return this.chance(probability) ? value : undefined;
  }

  #commonSettings() {
    return {
      labels: this.#maybe({ [this.pick(['tier', 'cost.centre'])]: this.pick([...TEXTS, '']) }),
      bounds: this.#maybe({
        backlog: this.#maybe(this.pick([0, 500, 'off'])),
        age: this.#maybe(this.pick(['90s', '1500ms'])),
      }),
      limits: this.#maybe({ perSecond: this.pick([10, 2.5]) }),
    };
  }

  #topic(cluster: Cluster) {
    const isStreams = cluster === 'default';
    const grantees = () => this.#maybe(this.pick(['all', ['all'], this.some(APPLICATIONS, 0.5)]), 0.5);
    return {
      ...this.#commonSettings(),
      queues: { [isStreams ? 'orders-a' : `${cluster}-a`]: this.chance(0.1) ? 8 : 4 },
      retention: this.#maybe(
        { maxAge: this.pick(['3d', '36h']), maxBytes: this.#maybe('512MiB') },
        isStreams ? 0.3 : 0.01,
      ),
      permission: this.#maybe(this.pick(['readWrite', 'read']), isStreams ? 0.02 : 0.2),
      near: this.#maybe(this.pick(['prefer', 'strict']), isStreams ? 0.02 : 0.2),
      order: this.#maybe(true, 0.03),
      grants: this.#maybe({ read: grantees(), write: grantees() }),
    };
  }

  #consumerGroup(cluster: Cluster, topics: readonly string[]) {
    const isStreams = cluster === 'default';
    return {
      ...this.#commonSettings(),
      topics: this.some(topics, 0.4),
      maxInFlight: this.#maybe(this.pick([1, 64]), isStreams ? 0.3 : 0.01),
      retry: this.#maybe({ maxAttempts: this.#maybe(3), firstRetry: this.#maybe('2s') }, isStreams ? 0.3 : 0),
      broadcasting: this.#maybe(this.chance(0.7), isStreams ? 0.01 : 0.4),
    };
  }

  #environment(name: string, cluster: Cluster) {
    const topics = [
      ...this.some([`${name}-${cluster}-1`, `${name}-${cluster}-2`], 0.6),
      ...this.some([`${name}-anywhere`], 0.3),
      ...this.some(['orders', `old-${cluster}`], 0.05),
    ];
    const groups = [...this.some([`${name}-1`, `${name}-2`], 0.5), ...this.some(['shared'], 0.05)];
    const ofOthers = [...this.#state.applications.values()]
      .filter((other) => other.name !== name && (other.cluster === cluster || this.chance(0.05)))
      .flatMap((other) => other.topics.map((topic) => topic.name));
    return {
      cluster,
      topics: Object.fromEntries(topics.map((topic) => [topic, this.#topic(cluster)])),
      consumerGroups: Object.fromEntries(
        groups.map((group) => [group, this.#consumerGroup(cluster, [...topics, ...ofOthers])]),
      ),
      writesTo: this.#maybe(this.some(ofOthers, 0.4)),
    };
  }

  file(name: string): File {
    const clusters = new Set([this.pick(CLUSTERS), ...this.some(CLUSTERS, 0.4)]);
    return {
      name,
      owner: this.pick(TEXTS),
      class: this.pick(['S1', 'S3']),
      businessLine: this.#maybe(this.pick(TEXTS)),
      webhook: this.#maybe(`https://chat.example.com/${this.pick(['a', 'b'])}`),
      service: this.#maybe({ flowRules: this.#maybe({ 'GET:/cart': { perSecond: 50 } }, 0.5) }, 0.2),
      environments: Object.fromEntries(
        [...clusters].map((cluster) => [cluster, this.#environment(name, cluster)]),
      ),
    };
  }

  /**
   * Returns a random operator's command that makes the tier drift from the files. The tier may refuse the
   * command.
   */
  commandByHand(): string[] {
    const name = this.pick(APPLICATIONS);
    const cluster = this.pick(CLUSTERS);
    const topic = `${name}-${cluster}-1`;
    const line = this.pick([
      `topic add ${name}-default-1 --queues orders-b=2`,
      `topic set ${topic} --owner somebody --cluster ${cluster}`,
      `topic remove ${topic} --cluster ${cluster}`,
      `consumer-group add ${name}-1 --cluster ${cluster}`,
      `consumer-group pause ${name}-1 --cluster ${cluster}`,
      `consumer-group remove ${name}-2 --cluster ${cluster}`,
      `application remove ${name} --cluster ${cluster}`,
      'application require --approval --force',
      'application allow',
    ]);
    return line.split(' ');
  }
}
