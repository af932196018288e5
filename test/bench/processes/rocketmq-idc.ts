/** The stand-in brokers of one IDC, for `bench rocketmq-mass` and `bench pulses`. Every broker has all topics. */
import { z } from 'zod';
import { CLUSTER, StandInBroker } from '../distance/stand-in-broker.ts';
import { answerQuestions } from './forked.ts';
import { type Body, bodyOf, topicName, topicText } from './rocketmq-registrations.ts';

const FIRST_PORT = 10_911;
const PORTS_APART = 10;

const startSchema = z.strictObject({
  ask: z.literal('start'),
  idc: z.enum(['idc-a', 'idc-b']),
  host: z.string(),
  nameServers: z.array(z.string()),
  controllers: z.array(z.string()),
  sets: z.int().min(1),
  topics: z.int().min(2),
});
const question = z.discriminatedUnion('ask', [
  startSchema,
  /** The answer tells whether all sets have their master in idc-a, and their slave in sync. */
  z.strictObject({ ask: z.literal('arrange') }),
  /** The answer has the wall time at which each master among these brokers took its role. */
  z.strictObject({ ask: z.literal('masters') }),
  z.strictObject({ ask: z.literal('pulse'), isOn: z.boolean() }),
]);

const brokers: StandInBroker[] = [];

async function start({ sets, topics, ...place }: z.infer<typeof startSchema>): Promise<true> {
  const startedAtMs = Date.now();
  const table = Array.from({ length: topics }, (_, number) => topicText(topicName(CLUSTER, number)));
  // Real brokers encode their tables on machines of their own, so these share one body for each epoch.
  const bodies = new Map<number, Body>();
  const registrationBody = (masterEpoch: number): Body => {
    const body = bodies.get(masterEpoch) ?? bodyOf(table, startedAtMs, masterEpoch, masterEpoch);
    bodies.set(masterEpoch, body);
    return body;
  };
  for (let number = 0; number < sets; number += 1) {
    const broker = new StandInBroker({
      ...place,
      set: `set-${number}`,
      port: FIRST_PORT + number * PORTS_APART,
      registrationBody,
    });
    brokers.push(broker);
    await broker.start();
  }
  return true;
}

answerQuestions(question, async (asked) => {
  switch (asked.ask) {
    case 'start':
      return start(asked);
    case 'arrange':
      return (await Promise.all(brokers.map((broker) => broker.arrange()))).every(Boolean);
    case 'pulse':
      for (const broker of brokers) broker.setPulses(asked.isOn);
      return true;
    case 'masters':
      return brokers.flatMap(({ masterSinceWallMs }) => masterSinceWallMs ?? []);
  }
});
