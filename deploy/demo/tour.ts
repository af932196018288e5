/** Around the failover: what operators and developers do with consumers, through the real command line and the SDK. */
import { join, relative } from 'node:path';
import { z } from 'zod';
import { Consumer, Producer } from '../../src/sdk/index.ts';
import { eventually } from '../../test/support/eventually.ts';
import { type GroundAccess, operate, TOPIC } from '../../test/support/ground.ts';
import { readBack } from '../../test/support/read-back.ts';
import { repositoryRoot } from '../../test/support/repository.ts';
import { PARCELS } from './light-traffic.ts';
import type { LiveView } from './live-view.ts';
import { CONSUMER_GROUP, type Traffic } from './traffic.ts';

const DELAY_MS = 1_500;
const ATTEMPTS = 3;
/** So many deliveries show that an IDC reads. */
const ENOUGH = 500;
const refundSchema = z.object({ customer: z.string(), cents: z.int().positive() });

/** Applies the files of both applications, and returns each command with what it printed. */
export async function applyApplications(
  ground: GroundAccess,
): Promise<readonly (readonly [string, string])[]> {
  const applied: [string, string][] = [];
  for (const name of ['shop', 'shipping']) {
    const file = relative('.', join(repositoryRoot, 'deploy/demo', `${name}.yaml`));
    applied.push([`pollux apply ${file}`, await operate(ground, 'apply', file)]);
  }
  return applied;
}

export class Tour {
  readonly #ground: GroundAccess;
  readonly #view: LiveView;

  constructor(ground: GroundAccess, view: LiveView) {
    this.#ground = ground;
    this.#view = view;
  }

  async #pollux(line: string): Promise<void> {
    this.#view.tell(`$ pollux ${line}`);
    this.#view.quote(await operate(this.#ground, line));
  }

  async deployment({ handledIn }: Traffic): Promise<void> {
    this.#view.chapter('Four consumers share the queues; those of idc-a are paused for a deployment');
    await eventually('both IDCs read', () => Object.values(handledIn).every((count) => count >= ENOUGH));
    await this.#pollux('topic clients');
    await this.#pollux(`consumer-group pause ${CONSUMER_GROUP} --idc idc-a --wait`);
    const before = { ...handledIn };
    const since = (idc: keyof typeof handledIn): number => handledIn[idc] - before[idc];
    await eventually('idc-b reads on', () => since('idc-b') >= ENOUGH);
    this.#view.tell(`handled since then: ${since('idc-a')} in idc-a, ${since('idc-b')} in idc-b`);
    await this.#pollux(`consumer-group resume ${CONSUMER_GROUP} --idc idc-a`);
    await eventually('idc-a reads again', () => since('idc-a') >= ENOUGH);
    this.#view.tell('idc-a reads its own queues again');
  }

  async refunds(): Promise<void> {
    const { tell, chapter } = this.#view;
    chapter('Typed messages: one is refused, one is delayed, one becomes a dead letter');
    await this.#pollux('topic add refunds --queues orders-a=1');
    await this.#pollux(
      `consumer-group add bank --owner payments --max-attempts ${ATTEMPTS} --first-retry 100ms`,
    );
    const options = { nodes: this.#ground.tier.urls, idc: 'idc-a' };
    const locked = new Set(['Grace']);
    const paid = new Set<string>();
    let isPutAside = false;
    await using producer = new Producer({
      ...options,
      schemas: { refunds: refundSchema },
      onEvent: () => undefined,
    });
    await using consumer = new Consumer({
      ...options,
      topic: 'refunds',
      consumerGroup: 'bank',
      schema: refundSchema,
      onEvent: ({ type }) => {
        isPutAside ||= type === 'deadLetter';
      },
      handler: ({ value: { customer, cents }, attempt }) => {
        tell(
          `${cents} cents for ${customer}, attempt ${attempt}: ${locked.has(customer) ? 'fails' : 'paid'}`,
        );
        if (locked.has(customer)) throw new Error('the account is locked');
        paid.add(customer);
      },
    });
    consumer.start();
    const refused = await producer.send('refunds', { body: { customer: 'Alan', cents: -5 } });
    if (refused.kind !== 'refused') throw new Error('the schema let a negative refund pass');
    tell(`-5 cents for Alan: ${refused.code}. ${refused.message}`);
    await producer.send('refunds', { body: { customer: 'Ada', cents: 1_200 }, delayMs: DELAY_MS });
    tell(`1200 cents for Ada are sent with a delay of ${DELAY_MS / 1_000} s`);
    await producer.send('refunds', { body: { customer: 'Grace', cents: 700 } });
    await eventually('one refund is paid, and one put aside', () => paid.has('Ada') && isPutAside);
    await this.#pollux('topic dead-letters list refunds bank');
    locked.clear();
    await this.#pollux('topic dead-letters resend refunds bank --all');
    await eventually('the resent refund is paid', () => paid.has('Grace'));
  }

  async backlog(): Promise<void> {
    this.#view.chapter('The consumers of another team have fallen behind, and the tier says why');
    const query = { topic: PARCELS.topic, consumerGroup: PARCELS.consumerGroup };
    await eventually('the backlog has a cause', async () => {
      const answer = await this.#ground.admin.call('flowGet', { query });
      return answer.ok && ['slow', 'catchingUp'].includes(answer.value.cause);
    });
    await this.#pollux('flows');
  }

  async trimming(held: number): Promise<void> {
    this.#view.chapter('What every consumer group has acknowledged is trimmed');
    await this.#pollux(`topic set ${TOPIC} --keep-acknowledged 1s`);
    await eventually('the Streams are empty', async () => (await readBack(this.#ground)).size === 0);
    this.#view.tell(`the masters held ${held} messages of ${TOPIC}, and now hold none`);
  }
}
