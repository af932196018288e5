/**
 * The request of pollux's Java library (`sdk/java`): which member reads which queue. It is text, so that the
 * library needs no JSON parser. The body has a line `q QUEUE-ID BROKER-NAME` for each queue, and
 * `m CLIENT-ID` for each member. The answer has two lines of comma-separated numbers: for each queue the
 * position of its member or -1, then the positions of the paused members.
 */
import { idcLossesIn, survivingMembers } from '../../../core/alerts/idc-losses.ts';
import { clusterName, consumerGroupName, groupName } from '../../../core/primitives/identifiers.ts';
import { LIMITS } from '../../../core/primitives/limits.ts';
import {
  assignByIdc,
  isPausedMember,
  queueKey,
  type RocketmqMember,
  type RocketmqQueue,
} from '../../../core/routing/library-assignment.ts';
import { findConsumerGroup } from '../../../core/state/queries.ts';
import { idcOfSet } from '../../../core/state/rocketmq/broker-set-queries.ts';
import { markOf } from '../../../core/streams/client-ids.ts';
import { REQUEST, RESPONSE } from '../../wire/codes.ts';
import { failure, type RemotingAnswer, successBody } from '../answer.ts';
import { whileCurrent } from '../asking.ts';
import type { ListenerCommand, RemotingCall } from '../command.ts';
import { requesterSite, textIn } from '../names.ts';

/** The largest request body. It has room for the maximum numbers of queues and members, with long names. */
const MOST_BODY_BYTES = 1024 * 1024;

type Question = { readonly queues: readonly RocketmqQueue[]; readonly clientIds: readonly string[] };

/** Parses the request body. Returns null if it is not in the format above, or exceeds the limits. */
function questionIn(body: Buffer): Question | null {
  if (body.length > MOST_BODY_BYTES) return null;
  const { queuesPerAllocationPlan: mostQueues, consumersPerAllocationPlan: mostMembers } = LIMITS;
  const queues: RocketmqQueue[] = [];
  const clientIds: string[] = [];
  for (const line of body.toString('utf8').split('\n', mostQueues + mostMembers + 1)) {
    const [, queue, set, clientId] = /^(?:q (\d{1,9}) (.+)|m (.+))$/.exec(line) ?? [];
    if (set !== undefined) queues.push({ set: groupName(set), queue: Number(queue) });
    else if (clientId !== undefined && clientId.length <= LIMITS.opaqueCharacters) clientIds.push(clientId);
    else return null;
  }
  return queues.length > mostQueues || clientIds.length > mostMembers ? null : { queues, clientIds };
}

function assign({ listener, request }: RemotingCall): RemotingAnswer {
  const state = listener.nodeApi.state();
  const question = questionIn(request.body);
  if (question === null) {
    const limits = `at most ${LIMITS.queuesPerAllocationPlan} queues and ${LIMITS.consumersPerAllocationPlan} members`;
    return failure(RESPONSE.requestCodeNotSupported, ` expected a line for each of ${limits}`);
  }
  const { queues, clientIds } = question;
  const members = clientIds.map((clientId): RocketmqMember => {
    const mark = markOf(clientId);
    return { clientId, idc: mark && requesterSite(state, mark.zone, listener.idcOfAddress(mark.host)) };
  });
  const name = consumerGroupName(textIn(request.fields, 'consumerGroup'));
  const clusters = new Set(queues.flatMap(({ set }) => state.namedSets.get(set)?.cluster ?? []));
  const declared = [...clusters].flatMap(
    (cluster) => findConsumerGroup(state, clusterName(cluster), name) ?? [],
  );
  const isPaused = members.map((member) => declared.some((group) => isPausedMember(group, member)));
  const active = members.filter((_, position) => !isPaused[position]);
  const alerts = listener.nodeApi.alerts();
  const readers = survivingMembers(active, idcLossesIn(alerts, listener.clock.now().wallMs));
  const assignment = assignByIdc(queues, readers, (set) => idcOfSet(state, set));
  const owners = new Map(
    clientIds.flatMap((id, position) =>
      (assignment.get(id) ?? []).map((queue) => [queueKey(queue), position] as const),
    ),
  );
  const paused = isPaused.flatMap((is, position) => (is ? position : []));
  return successBody(
    Buffer.from(`${queues.map((queue) => owners.get(queueKey(queue)) ?? -1).join()}\n${paused.join()}`),
  );
}

export const assignQueues: ListenerCommand = { code: REQUEST.assignQueues, run: whileCurrent(assign) };
