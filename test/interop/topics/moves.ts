/** Moves topics between the kinds of broker while a program runs, and kills brokers meanwhile. */
import Table from 'cli-table3';
import { eventually } from '../../support/eventually.ts';
import { taken } from '../../support/ground.ts';
import { settles } from '../governance/checks.ts';
import type { Check } from '../governance/results.ts';
import { masterOf } from '../governance/streams.ts';
import type { Progress } from '../progress.ts';
import { type Ground, PLACES } from './ground.ts';
import { Program } from './program.ts';

const STEP_MS = 240_000;
const MESSAGES_PER_STEP = 500;
const UNREAD_MESSAGES = 100;

class Journey {
  readonly program: Program;
  readonly #ground: Ground;
  readonly #topic: string;
  readonly #progress: Progress;

  constructor(ground: Ground, topic: string, progress: Progress) {
    this.#ground = ground;
    this.#topic = topic;
    this.#progress = progress;
    this.program = new Program(ground.redis.tier.urls, ground.kafka.login, topic);
  }

  async flowsOn(place: string): Promise<void> {
    const account = this.program.accountOf(place);
    const { delivered, acknowledged } = account;
    await this.#await(
      `messages flow on ${place}`,
      () => Math.min(account.delivered - delivered, account.acknowledged - acknowledged) >= MESSAGES_PER_STEP,
    );
    this.#progress(`${this.#topic}: ${account.delivered} messages have come from ${place}`);
  }

  async begin(to: string, more = ''): Promise<void> {
    const line = `topic move ${this.#topic} --to ${to} ${more || '--no-wait'}`;
    this.#progress(`pollux ${line}`);
    await this.#ground.pollux(line);
  }

  async arrives(at: string): Promise<void> {
    let said = '';
    await this.#await(`the move to ${at} ends`, async () => {
      const answer = await this.#ground.redis.admin.call('queueChangeGet', {
        parameters: { topic: this.#topic },
      });
      const change = answer.ok ? answer.value.change : undefined;
      const line = change ? `${this.#topic}: ${change.phase}: ${change.waitsFor.join('; ')}` : said;
      if (line !== said) this.#progress(line);
      said = line;
      return change === null;
    });
    await this.flowsOn(at);
  }

  /** Begins a move while the group is paused, so that both sides hold unread messages at the abort. */
  async turnsBack(from: string, to: string): Promise<void> {
    const isWrittenTo = async (place: string): Promise<void> => {
      const account = this.program.accountOf(place);
      const { acknowledged } = account;
      await this.#await(
        `messages go to ${place}`,
        () => account.acknowledged >= acknowledged + UNREAD_MESSAGES,
      );
    };
    await this.#ground.pollux(`consumer-group pause ${this.#topic} --reason backlog --wait`);
    await isWrittenTo(from);
    await this.begin(to);
    await isWrittenTo(to);
    this.#progress(await this.#ground.pollux(`topic abort ${this.#topic} --no-wait`));
    await isWrittenTo(to);
    await this.#ground.pollux(`consumer-group resume ${this.#topic}`);
    await this.arrives(from);
  }

  async judge(what: string, keepsOrder: boolean): Promise<Check> {
    const { program } = this;
    await program.stopSending();
    // What stays open is reported as lost.
    await eventually('all is delivered', () => program.open.size === 0, STEP_MS / 2).catch(() => undefined);
    const table = new Table({
      head: ['on', 'acknowledged', 'first deliveries', 'repeats', 'longest wait of a send'],
      colAligns: ['left', 'right', 'right', 'right', 'right'],
      style: { head: [], border: [], compact: true },
    });
    for (const [place, one] of program.accounts)
      table.push([
        place,
        one.acknowledged,
        one.delivered,
        one.repeats,
        `${(one.longestWaitMs / 1_000).toFixed(1)} s`,
      ]);
    return {
      what,
      wrong: [
        ...[...program.open].slice(0, 5).map((id) => `${id} was acknowledged and is lost`),
        ...(keepsOrder ? program.disorders.slice(0, 5) : []),
      ],
      shown: `${table.toString()}\n${program.open.size} acknowledged messages lost${keepsOrder ? `, ${program.disorders.length} first deliveries out of order` : ''}`,
    };
  }

  async #await(what: string, isTrue: () => boolean | Promise<boolean>): Promise<void> {
    await eventually(what, isTrue, STEP_MS).catch((error: unknown) => {
      throw new Error(
        `${String(error)}; the program says: ${[...this.program.problems].slice(-6).join(' | ')}`,
      );
    });
  }
}

async function travel(
  ground: Ground,
  topic: string,
  isOrdered: boolean,
  progress: Progress,
  work: (journey: Journey) => Promise<Check[]>,
): Promise<Check[]> {
  await ground.apply(topic, {
    topics: { [topic]: { queues: { [PLACES.streams]: 4 }, order: isOrdered } },
    consumerGroups: { [topic]: { topics: [topic] } },
  });
  const journey = new Journey(ground, topic, progress);
  try {
    await journey.flowsOn(PLACES.streams);
    return await work(journey);
  } finally {
    await journey.program.close();
  }
}

export const moveWithAbort = (ground: Ground, progress: Progress): Promise<Check[]> =>
  travel(ground, 'invoices', true, progress, async (journey) => {
    await journey.begin(PLACES.kafka);
    await journey.arrives(PLACES.kafka);
    await journey.turnsBack(PLACES.kafka, PLACES.streams);
    await journey.begin(PLACES.rocketmq);
    await journey.arrives(PLACES.rocketmq);
    return [
      await journey.judge(
        'an ordered topic moves from Redis to Kafka to RocketMQ, with an aborted move between',
        true,
      ),
    ];
  });

/** Each move begins, and at once the broker that the topic leaves is killed. At the end, one of Kafka's is. */
export const moveWithKills = (ground: Ground, progress: Progress): Promise<Check[]> =>
  travel(ground, 'payments', true, progress, async (journey) => {
    const redis = await masterOf(ground.redis, PLACES.streams);
    await journey.begin(PLACES.rocketmq);
    await redis.redis.kill();
    progress(`killed the Redis master ${redis.id}`);
    await journey.arrives(PLACES.rocketmq);
    await redis.redis.start();

    const rocketmq = await ground.rocketmq.master('set-a');
    await journey.begin(PLACES.kafka);
    await rocketmq.kill();
    progress(`killed the RocketMQ master ${rocketmq.name}`);
    await journey.arrives(PLACES.kafka);

    await ground.kafka.brokers[0]?.process.kill();
    progress('killed the first Kafka broker');
    const alerted = await settles(
      "Kafka's missing broker and replicas are an alert",
      () => unlessDegraded(ground),
      60_000,
    );
    await journey.flowsOn(PLACES.kafka);
    return [
      await journey.judge(
        'an ordered topic moves from Redis to RocketMQ to Kafka, with a broker killed in each step',
        true,
      ),
      alerted,
    ];
  });

async function unlessDegraded({ redis }: Ground): Promise<string[]> {
  const { alerts } = taken(await redis.admin.call('alertList', { query: {} }), 'the alerts');
  const { message = 'no alert' } =
    alerts.find(
      ({ name, message }) => name === 'externalClusterDegraded' && message.includes(PLACES.kafka),
    ) ?? {};
  return /takes no connection.*lack replicas/.test(message) ? [] : [message];
}

/** Also the ways back, which open a side that an earlier move has closed. */
export const roundTrip = (ground: Ground, progress: Progress): Promise<Check[]> =>
  travel(ground, 'clicks', false, progress, async (journey) => {
    for (const place of [PLACES.kafka, PLACES.rocketmq, PLACES.streams, PLACES.kafka]) {
      await journey.begin(place);
      await journey.arrives(place);
    }
    await ground.pollux('consumer-group pause clicks --reason backlog --wait');
    const { acknowledged } = journey.program.accountOf(PLACES.kafka);
    await eventually(
      'Kafka has unread messages',
      () => journey.program.accountOf(PLACES.kafka).acknowledged > acknowledged + UNREAD_MESSAGES,
      STEP_MS,
    );
    await ground.kafka.kill();
    progress('killed all Kafka brokers, with unread messages');
    await journey.begin(PLACES.streams, '--unsafe');
    await ground.pollux('consumer-group resume clicks');
    await journey.flowsOn(PLACES.streams);
    await ground.kafka.start();
    await journey.arrives(PLACES.streams);
    return [
      await journey.judge(
        'an unordered topic visits every kind, and leaves a dead Kafka cluster with --unsafe',
        false,
      ),
    ];
  });
