/** Takes a fleet through steps. After each it waits until traffic has settled, and at the end it counts every message. */

import { setTimeout as pause } from 'node:timers/promises';
import { allocationPlanAnswerSchema } from '../../../../src/contract/allocation-plan.ts';
import { brokerSetListAnswerSchema } from '../../../../src/contract/broker-sets.ts';
import { eventually, WAIT_LIMIT_MS } from '../../../support/eventually.ts';
import { CLIENT_IDC, type RocketmqGround } from '../ground.ts';
import { type Fleet, isAcknowledged, type Message } from './fleet.ts';
import { pollux, polluxOf, QUEUES_PER_SET } from './ground.ts';
import type { Step } from './steps.ts';

/** So many messages in a row of each producer show that traffic has settled. They reach every queue twice. */
const SETTLED_MESSAGES = 4 * QUEUES_PER_SET;
/** Judging all messages takes a while, and the brokers need the processors. */
const JUDGE_EVERY_MS = 500;
/** A broker lists a silent member for up to 130 s. */
const SILENCE_MS = 130_000;

export type StepResult = {
  readonly step: string;
  readonly sent: number;
  /** From the change of the routes until the settled messages were read. */
  readonly settledMs: number;
  /** Of the settled messages. Reads are those of groups in which all members use the library. */
  readonly writtenNearPercent: number;
  readonly readNearPercent: number;
  readonly sendsFailed: number;
  /** Each group counts. */
  readonly unread: number;
  readonly readTwice: number;
  readonly lost: number;
};

/** What has to hold after a step. `owners`: by group, then by `set/queue`, the client id that `topic plan-allocation` names. */
type Expectation = {
  readonly step: Step;
  readonly masterIdcs: ReadonlyMap<string, string>;
  readonly owners: ReadonlyMap<string, ReadonlyMap<string, string>>;
};

async function expectationOf(ground: RocketmqGround, fleet: Fleet, step: Step): Promise<Expectation> {
  const tier = polluxOf(ground);
  const call = async (method: string, path: string, body?: unknown) =>
    (await tier.call(method, path, body, tier.nodes[2])).body;
  const elected = brokerSetListAnswerSchema.parse(await call('GET', '/v1/broker-sets')).brokerSets;
  const masterIdcs = new Map(elected.map(({ name, master }) => [name, master?.site ?? 'no IDC']));
  const owners = new Map<string, Map<string, string>>();
  for (const { name } of fleet.groups) {
    const consumers = fleet.membersOf(name).map(({ clientId, idc }) => ({ clientId, idc }));
    const plan = allocationPlanAnswerSchema.parse(
      await call('POST', '/v1/allocation-plans', { topic: fleet.topic, consumerGroup: name, consumers }),
    );
    if (!plan.sound) throw new Error(`the plan for ${name} is not sound: ${JSON.stringify(plan)}`);
    const owned = plan.consumers.flatMap(({ clientId, allocations }) =>
      allocations.flatMap(({ queues }) =>
        queues.map(({ set, queue }) => [`${set}/${queue}`, clientId] as const),
      ),
    );
    owners.set(name, new Map(owned));
  }
  return { step, masterIdcs, owners };
}

const usesLibrary = (fleet: Fleet, group: string): boolean =>
  fleet.membersOf(group).every(({ allocation }) => allocation === 'library');

/** Why a message shows that traffic has not settled; null if it is as expected. */
function faultOf(message: Message, fleet: Fleet, { step, masterIdcs, owners }: Expectation): string | null {
  const { from, set, queue, status, readers } = message;
  if (!isAcknowledged(message)) return `a send from ${from} failed: ${status}`;
  if (set === step.closes) return `${from} writes to ${set}, which is closed`;
  const hasNearSet = [...masterIdcs].some(([name, idc]) => idc === from && name !== step.closes);
  const idcOfSet = masterIdcs.get(set);
  if (step.isWithoutRule !== true && hasNearSet && idcOfSet !== from) return `${from} writes far, to ${set}`;
  for (const { name } of fleet.groups) {
    const [reader, ...others] = readers.filter(({ group }) => group === name);
    if (reader === undefined) return `${name} does not read ${set}/${queue}`;
    if (others.length > 0) return `${name} reads ${set}/${queue} twice`;
    const planned = owners.get(name)?.get(`${set}/${queue}`);
    if (reader.clientId !== planned)
      return `${reader.clientId} of ${name} reads ${set}/${queue}, and the plan names ${planned}`;
    const canReadNear = usesLibrary(fleet, name) && fleet.membersOf(name).some(({ idc }) => idc === idcOfSet);
    if (canReadNear && reader.idc !== idcOfSet) return `${name} reads ${set} from ${reader.idc}`;
  }
  return null;
}

/** Of each producer, the first `SETTLED_MESSAGES` in a row without a fault. Throws the last fault where there are none yet. */
function settledMessages(fleet: Fleet, expectation: Expectation, sinceMs: number): readonly Message[] {
  const messages = fleet.messages(sinceMs);
  return fleet.producingIdcs.flatMap((idc) => {
    const own = messages.filter(({ from }) => from === idc);
    let run: Message[] = [];
    let lastFault = 'too few messages';
    for (const message of own) {
      const fault = faultOf(message, fleet, expectation);
      if (fault !== null) lastFault = fault;
      run = fault === null ? [...run, message] : [];
      if (run.length === SETTLED_MESSAGES) return run;
    }
    throw new Error(lastFault);
  });
}

const unreadOf = (fleet: Fleet, messages: readonly Message[]): number =>
  messages
    .filter(isAcknowledged)
    .reduce(
      (sum, { readers }) => sum + fleet.groups.length - new Set(readers.map(({ group }) => group)).size,
      0,
    );

const percent = (flags: readonly boolean[]): number =>
  Math.round((100 * flags.filter(Boolean).length) / Math.max(1, flags.length));

type Settled = Pick<StepResult, 'step' | 'settledMs' | 'writtenNearPercent' | 'readNearPercent'> & {
  readonly beganMs: number;
};

async function takeStep(ground: RocketmqGround, fleet: Fleet, step: Step): Promise<Settled> {
  const beganMs = Date.now();
  await step.act(ground, fleet);
  const changedMs = Date.now();
  const judge = async () => {
    await pause(JUDGE_EVERY_MS);
    const expectation = await expectationOf(ground, fleet, step);
    const messages = settledMessages(fleet, expectation, changedMs);
    const unread = unreadOf(fleet, fleet.messages(0, changedMs));
    if (unread > 0) throw new Error(`${unread} earlier messages are unread`);
    return { messages, masterIdcs: expectation.masterIdcs };
  };
  const patienceMs = WAIT_LIMIT_MS + (step.isSilent === true ? SILENCE_MS : 0);
  const { messages, masterIdcs } = await eventually(
    `traffic settles after '${step.name}'`,
    judge,
    patienceMs,
  ).catch(async (error: unknown) => {
    throw new Error(
      `${String(error)}\n${await pollux(ground, 'topic', 'clients', '--queues').catch(String)}`,
    );
  });
  const reads = messages.flatMap(({ set, readers }) =>
    readers.filter(({ group }) => usesLibrary(fleet, group)).map(({ idc }) => idc === masterIdcs.get(set)),
  );
  return {
    step: step.name,
    beganMs,
    settledMs: Math.max(...messages.map(({ readMs }) => readMs)) - changedMs,
    writtenNearPercent: percent(messages.map(({ from, set }) => from === masterIdcs.get(set))),
    readNearPercent: percent(reads),
  };
}

/** Starts the fleet, and stops its producers at the end. Throws where traffic does not settle. */
export async function runStory(
  ground: RocketmqGround,
  fleet: Fleet,
  steps: readonly Step[],
  progress: (line: string) => void,
): Promise<readonly StepResult[]> {
  await fleet.start();
  const taken: Settled[] = [];
  for (const step of steps) {
    progress(`step ${taken.length + 1} of ${steps.length}: ${step.name}`);
    taken.push(await takeStep(ground, fleet, step));
  }
  await fleet.stopProducers();
  // What stays unread is counted below.
  await eventually('all is read', () => unreadOf(fleet, fleet.messages()) === 0).catch(() => undefined);
  // A new client may choose a name server that is cut off.
  const stored = await eventually('the topic is read whole', () =>
    ground.agents[CLIENT_IDC].read(fleet.topic),
  );
  return taken.map(({ beganMs, ...settled }, at) => {
    const messages = fleet.messages(at === 0 ? 0 : beganMs, taken[at + 1]?.beganMs);
    const acknowledged = messages.filter(isAcknowledged);
    return {
      ...settled,
      sent: messages.length,
      sendsFailed: messages.length - acknowledged.length,
      unread: unreadOf(fleet, messages),
      readTwice: messages.reduce(
        (sum, { readers }) => sum + readers.length - new Set(readers.map(({ group }) => group)).size,
        0,
      ),
      lost: acknowledged.filter(({ from, n }) => stored.get(fleet.producerOf(from))?.has(n) !== true).length,
    };
  });
}
