/** One message, and five consumer groups that each leave it in another state. Every way to search has to tell that. */
import { randomBytes } from 'node:crypto';
import { z } from 'zod';
import type { MessageLife } from '../../../../src/core/primitives/message-life.ts';
import { eventually } from '../../../support/eventually.ts';
import { settles } from '../checks.ts';
import type { Ground } from '../ground.ts';
import type { Check } from '../results.ts';
import { apply } from './files.ts';
import { find, unless } from './finding.ts';
import { tryStreamsFates } from './streams-fates.ts';
import type { Conduct, Letter, Tracker, Watcher } from './tracking.ts';

/** `absent` has no member. */
const STATES = {
  absent: 'waiting',
  acknowledges: 'acknowledged',
  dies: 'dead',
  holds: 'held',
  retries: 'retrying',
} as const;
const CONDUCTS: readonly Conduct[] = ['acknowledges', 'dies', 'holds', 'retries'];
const STREAMS_RETRY: Readonly<Record<string, unknown>> = {
  dies: { retry: { maxAttempts: 1 } },
  retries: { retry: { firstRetry: '1h', longestRetry: '1h' } },
};
/** RocketMQ's clients write their traces every few seconds, and find a new master within half a minute. */
const SETTLE_MS = 60_000;

type Sent = Letter & { readonly id: string; readonly traceId: string; readonly range: readonly string[] };

class Story {
  readonly topic: string;
  readonly watchers = new Map<Conduct, Watcher>();
  readonly #ground: Ground;
  readonly #tracker: Tracker;

  constructor(ground: Ground, tracker: Tracker, group: string) {
    this.#ground = ground;
    this.#tracker = tracker;
    this.topic = `tracked-${group}`;
  }

  groupOf(conduct: string): string {
    return `${this.topic}-${conduct}`;
  }

  async begin(group: string): Promise<void> {
    const { kind, cluster } = this.#tracker.brokers;
    const groups = Object.keys(STATES).map((conduct) => [
      this.groupOf(conduct),
      { topics: [this.topic], ...(kind === 'streams' ? (STREAMS_RETRY[conduct] ?? {}) : {}) },
    ]);
    const topics = { [this.topic]: { queues: { [group]: 2 } } };
    await apply(this.#ground, this.topic, { cluster, topics, consumerGroups: Object.fromEntries(groups) });
    for (const conduct of CONDUCTS)
      this.watchers.set(conduct, await this.#tracker.join(this.topic, this.groupOf(conduct), conduct));
  }

  async send(key: string, isDelayed = false): Promise<Sent> {
    const traceId = randomBytes(16).toString('hex');
    const letter = {
      key,
      body: `<b>${key}</b> für 5 €`,
      traceparent: `00-${traceId}-00f067aa0ba902b7-01`,
      isDelayed,
    };
    const from = new Date(Date.now() - 1).toISOString();
    const id = await this.#tracker.send(this.topic, letter);
    return {
      ...letter,
      id,
      traceId,
      range: ['--from', from, '--until', new Date(Date.now() + 1).toISOString()],
    };
  }

  async timesSeen(conduct: Conduct, id: string): Promise<number> {
    return ((await this.watchers.get(conduct)?.seen()) ?? []).filter((one) => one === id).length;
  }

  /** Finds the message in all four ways, and compares each answer with the consumers. */
  async wrongAbout(sent: Sent, fate: MessageLife['fate']): Promise<string[]> {
    const topic = ['--topic', this.topic];
    const ways = {
      id: [sent.id],
      key: [sent.key, ...topic],
      trace: [sent.traceId, ...topic],
      time: [...sent.range, ...topic],
    };
    const wrong: string[] = [];
    for (const conduct of CONDUCTS)
      if ((await this.timesSeen(conduct, sent.id)) === 0) wrong.push(`${conduct} has not seen it`);
    for (const [way, words] of Object.entries(ways)) {
      const lives = await find(this.#ground, ...words);
      wrong.push(
        ...unless(
          `by ${way}`,
          lives.map(({ id }) => id),
          [sent.id],
        ),
      );
      wrong.push(
        ...lives.flatMap((life) => this.#wrongIn(life, sent, fate)).map((one) => `by ${way}, ${one}`),
      );
    }
    return wrong;
  }

  #wrongIn(life: MessageLife, sent: Sent, fate: MessageLife['fate']): string[] {
    const of = (conduct: string) =>
      life.deliveries.find(({ consumerGroup }) => consumerGroup === this.groupOf(conduct));
    const states = Object.fromEntries(Object.keys(STATES).map((conduct) => [conduct, of(conduct)?.state]));
    const { reason = null, failures = 0 } = of('retries') ?? {};
    return [
      ...unless('the states', states, STATES),
      ...unless('the fate', life.fate, fate),
      ...unless('the application', life.application, this.#tracker.application),
      ...unless('the body', Buffer.from(life.content?.bodyBase64 ?? '', 'base64').toString(), sent.body),
      ...unless(
        'host, broker and epoch are known',
        [life.host, life.broker, life.epoch].includes(null),
        false,
      ),
      ...(failures && this.#tracker.reason.test(reason ?? '')
        ? []
        : [`${failures} failures for the reason ${reason}`]),
      ...(life.kind === 'streams' ? unless('the holder', of('holds')?.member, 'holds-1') : []),
    ];
  }
}

const lettersSchema = z.object({ deadLetters: z.array(z.object({ id: z.string(), messageId: z.string() })) });

/** Sends the message again to one group, and then its dead letter to another. */
async function wrongInResending(
  ground: Ground,
  story: Story,
  cluster: string,
  { id }: Sent,
): Promise<string[]> {
  const counts = () => Promise.all(CONDUCTS.map((conduct) => story.timesSeen(conduct, id)));
  const [acknowledges = 0, dies = 0, holds, retries] = await counts();
  await ground.pollux('message', 'resend', id, '--topic', story.topic, '--to', story.groupOf('acknowledges'));
  const letters = (verb: string, ...more: readonly string[]) =>
    ground.pollux(
      'topic',
      'dead-letters',
      verb,
      story.topic,
      story.groupOf('dies'),
      ...more,
      '--cluster',
      cluster,
      '--json',
    );
  const listed = async () => lettersSchema.parse(JSON.parse(await letters('list'))).deadLetters;
  const letter = (await listed()).find(({ messageId }) => messageId === id);
  if (letter === undefined) return ['its dead letter is not listed'];
  await letters('resend', letter.id);
  await eventually('both groups get it again', async () => {
    const now = await counts();
    return now[0] !== acknowledges && now[1] !== dies;
  });
  return [
    ...unless('the calls of each handler', await counts(), [acknowledges + 1, dies + 1, holds, retries]),
    ...unless(
      'the resent letter is listed',
      (await listed()).some((one) => one.id === letter.id),
      false,
    ),
  ];
}

export async function trySearch(ground: Ground, tracker: Tracker, isShort: boolean): Promise<Check[]> {
  const { kind, cluster, groups, killMaster } = tracker.brokers;
  const checks: Check[] = [];
  const check = async (what: string, look: () => Promise<readonly string[]>): Promise<void> => {
    checks.push(await settles(`${kind}: ${what}`, look, SETTLE_MS));
  };
  // The second broker set has an older release of RocketMQ.
  for (const group of groups.slice(0, isShort ? 1 : 2).toReversed()) {
    const story = new Story(ground, tracker, group);
    try {
      await story.begin(group);
      const first = await story.send('order-1');
      const delayed = await story.send('order-2', true);
      const isDelayed = async (): Promise<string[]> =>
        unless(
          'by id and by key',
          [
            ...(await find(ground, delayed.id)),
            ...(await find(ground, delayed.key, '--topic', story.topic)),
          ].map(({ fate }) => fate),
          ['delayed', 'delayed'],
        );
      await check(`on ${group}, a message in five states is found by id, key, trace and time`, () =>
        story.wrongAbout(first, 'stored'),
      );
      await check(`on ${group}, a delayed message is found`, isDelayed);
      if (group === groups[0] && !(isShort && kind === 'rocketmq')) {
        const repair = await killMaster();
        await check('after a failover it is found as before, and is called safe', () =>
          story.wrongAbout(first, 'survived'),
        );
        await check('after a failover the delayed message is found', isDelayed);
        await repair();
      }
      const wrong = await wrongInResending(ground, story, cluster, first);
      checks.push({
        what: `${kind}: on ${group}, a message and a dead letter are sent again to one group`,
        wrong,
      });
    } finally {
      await Promise.all([...story.watchers.values()].map((watcher) => watcher.leave()));
    }
  }
  return kind === 'streams' && ground.redis !== null && !isShort
    ? [...checks, ...(await tryStreamsFates(ground, ground.redis, tracker))]
    : checks;
}
