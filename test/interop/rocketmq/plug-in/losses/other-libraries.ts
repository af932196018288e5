/**
 * The Go and C++ clients are not run. This row sends their requests under their names, and expects the answers that their source
 * reads correctly. The plug-in's README has that reading.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { RESPONSE } from '../../../../../src/rocketmq/wire/codes.ts';
import { encodeFrame, FrameReader } from '../../../../../src/rocketmq/wire/frames.ts';
import {
  type FieldValue,
  fieldsOf,
  type Language,
  type RemotingCommand,
  VERSION,
} from '../../../../../src/rocketmq/wire/remoting-command.ts';
import { eventually } from '../../../../support/eventually.ts';
import { BROKER_PORT, type Broker } from '../../broker.ts';
import { awaitQueueEnd, commitOneWay, pullAt, queryOffset, reportOf, send } from './requests.ts';
import type { Stage, StagedRow } from './stage.ts';

const TOPIC = 'other-libraries';
const MESSAGES = 10;
const FINISHED = 3;
const CODE = { pull: 11, queryOffset: 14, commit: 15, maxOffset: 30, retry: 36 } as const;
const QUEUE = { consumerGroup: TOPIC, topic: TOPIC, queueId: 0 } as const;
const PULL_FLAG = { hasCommit: 1, hasSubscription: 4 } as const;
/** The timeout of Go's requests. An answer that the master holds for its slave comes earlier. */
const SILENCE_MS = 3_000;

type Fields = Readonly<Record<string, FieldValue>>;

function firstAnswerOn(socket: Socket): () => RemotingCommand | null {
  const reader = new FrameReader();
  let answer: RemotingCommand | null = null;
  socket.on('data', (piece: Buffer) => {
    reader.push(piece);
    const outcome = reader.next();
    if (outcome.kind === 'command') answer ??= outcome.command;
  });
  return () => answer;
}

/** Sends one request with the version 4.9.0. Returns null if no answer has come within the limit. */
async function askAs(
  language: Language,
  broker: Broker,
  code: number,
  fields: Fields,
  limitMs?: number,
): Promise<RemotingCommand | null> {
  const header = { code, language, version: VERSION.v4_9_0, opaque: 1, isResponse: false, isOneWay: false };
  const content = { remark: null, fields: fieldsOf(fields), body: Buffer.alloc(0) };
  const frame = encodeFrame({ ...header, ...content, serializeType: 'json' });
  if (frame === 'tooLarge') throw new Error('the request does not fit into a frame');
  const socket = connect({ host: broker.host.address, port: BROKER_PORT });
  await once(socket, 'connect');
  const answer = firstAnswerOn(socket);
  socket.write(frame);
  return eventually('the broker answers', answer, limitMs)
    .catch(() => null)
    .finally(() => socket.destroy());
}

/** The slave has its master's offsets, but none of this group. */
async function queriesAtSlave({ second, findings }: Stage): Promise<void> {
  const unknown = { ...QUEUE, consumerGroup: 'unknown' };
  const [java, go, cpp, end] = await Promise.all([
    askAs('JAVA', second, CODE.queryOffset, unknown, SILENCE_MS),
    askAs('GO', second, CODE.queryOffset, unknown, SILENCE_MS),
    askAs('CPP', second, CODE.queryOffset, unknown),
    askAs('CPP', second, CODE.maxOffset, QUEUE),
  ]);
  findings.expect(java === null, `a slave without the offset answers Java 4.9 with ${java?.code}`);
  findings.expect(go === null, `a slave without the offset answers Go with ${go?.code}`);
  const offset = cpp?.fields.get('offset');
  findings.expect(
    cpp?.code === RESPONSE.success && offset === '-2',
    `a slave without the offset answers C++ with ${cpp?.code} and the offset ${offset}`,
  );
  findings.expect(end?.code === RESPONSE.systemError, "a slave tells C++ the queue's end");
}

async function commitsAtMaster({ first, findings }: Stage): Promise<void> {
  const expectUnchanged = async (what: string): Promise<void> => {
    const committed = Number((await queryOffset(first, TOPIC)).fields.get('offset'));
    findings.expect(committed === FINISHED, `the group's offset is ${committed} after ${what}`);
    await commitOneWay(first, TOPIC, FINISHED);
  };
  await askAs('GO', first, CODE.commit, { ...QUEUE, commitOffset: MESSAGES + 1 }, SILENCE_MS);
  await expectUnchanged("a commit of Go beyond the queue's end");

  const subscription = { subscription: '*', subVersion: 0, expressionType: 'TAG' };
  const limits = { maxMsgNums: 1, suspendTimeoutMillis: 0 };
  const sysFlag = PULL_FLAG.hasCommit | PULL_FLAG.hasSubscription;
  const pull = { ...QUEUE, ...subscription, ...limits, sysFlag, queueOffset: FINISHED };
  const served = await askAs('CPP', first, CODE.pull, { ...pull, commitOffset: MESSAGES });
  findings.expect(served?.code === RESPONSE.success, `a pull of C++ is answered with ${served?.code}`);
  await expectUnchanged('a pull of C++ that commits more than its position');

  const movedTo = Number((await pullAt(first, TOPIC, -1)).fields.get('nextBeginOffset'));
  findings.expect(movedTo === FINISHED, `an orderly consumer whose query has failed is moved to ${movedTo}`);
}

async function retries(stage: Stage, logOffset: number): Promise<void> {
  const { first, second, findings } = stage;
  const retry = { offset: logOffset, group: TOPIC, delayLevel: 1, maxReconsumeTimes: 16 };
  const stored = await askAs('GO', first, CODE.retry, retry);
  findings.expect(stored?.code === RESPONSE.success, `a whole set answers Go's retry with ${stored?.code}`);
  await stage.onShortage('block');
  const cut = await stage.stallReplication();
  const [unconfirmed, atSlave, javaAtSlave] = await Promise.all([
    askAs('GO', first, CODE.retry, retry, SILENCE_MS),
    askAs('GO', second, CODE.retry, retry, SILENCE_MS),
    askAs('JAVA', second, CODE.retry, retry),
  ]);
  await cut.heal();
  findings.expect(unconfirmed === null, `Go's unconfirmed retry is answered with ${unconfirmed?.code}`);
  findings.expect(atSlave === null, `a slave answers Go's retry with ${atSlave?.code}`);
  // A slave that has just handed over forwards the retry, and returns the error of the unconfirmed one.
  findings.expect(
    javaAtSlave?.code === RESPONSE.systemBusy || javaAtSlave?.code === RESPONSE.systemError,
    `a slave answers Java's retry with ${javaAtSlave?.code}`,
  );
}

async function otherLibraries(stage: Stage): Promise<void> {
  const { first } = stage;
  await stage.createTopic(TOPIC);
  const { logEnd: firstMessage } = await reportOf(first);
  await send(first, { topic: TOPIC, name: 'message', count: MESSAGES });
  await awaitQueueEnd(first, TOPIC, MESSAGES);
  // The pull creates the group.
  await pullAt(first, TOPIC, 0);
  await commitOneWay(first, TOPIC, FINISHED);
  await queriesAtSlave(stage);
  await commitsAtMaster(stage);
  await retries(stage, firstMessage);
}

export const OTHER_LIBRARIES: StagedRow = {
  name: 'answers-by-library',
  what: 'Java 4.9, Go and C++ get no answer that they would take for "no offset" or for a stored retry, and their stale commits are ignored',
  run: otherLibraries,
};
