/**
 * Serves operators' requests about Streams, at any node. Each request opens its own connections and closes
 * them.
 */

import { commandFor, optionsText } from '../../../core/primitives/command-line.ts';
import type { GroupKey } from '../../../core/primitives/identifiers.ts';
import { sum } from '../../../core/primitives/lists.ts';
import { accepted, type Refusal, type Result, refused } from '../../../core/primitives/refusal.ts';
import type { Topic } from '../../../core/state/state.ts';
import { deadLettersKey, ownerKey, settledLettersKey } from '../../../core/streams/keys.ts';
import type { RedisCommand } from '../../../redis/connections.ts';
import type {
  DeadLetter,
  DeadLetterPage,
  DeadLetterQuery,
  SettleAction,
} from '../../topics/messages/dead-letters.ts';
import { partsOfId } from '../../topics/messages/dead-letters.ts';
import type { Counted } from '../../topics/messages/views.ts';
import type { Reposition, Repositioned } from '../../topics/reposition.ts';
import {
  consumerGroupsOn,
  countDeadLetters,
  type FoundStream,
  findStreams,
  managedGroupsOf,
  ownerOf,
} from './catalog.ts';
import type { StreamSubscription } from './dead-letters.ts';
import {
  findDeadLetter,
  inListOrder,
  listDeadLetters,
  noteSettledCommand,
  refuseUnknownDeadLetter,
  settleCommand,
} from './dead-letters.ts';
import { allOf, integerReply, type MasterAccessSettings, MasterSession } from './master-session.ts';
import type { RequestPorts, Visit } from './reposition.ts';
import { reposition } from './reposition.ts';

type Work<Value> = (session: MasterSession) => Promise<Result<Value>>;

function withOtherNodes({ nodeApi }: RequestPorts, refusal: Refusal): Result<never> {
  if (refusal.code !== 'brokerUnreachable') return { ok: false, refusal };
  const { sites, members } = nodeApi.state();
  const { node } = nodeApi.status();
  const inIdcs = [...members.values()].filter(({ site }) => sites.get(site)?.kind === 'idc');
  const other = inIdcs.find(({ name }) => name !== node);
  const why = inIdcs.some(({ name }) => name === node)
    ? ''
    : ' It is the witness, which may have no route to servers.';
  const next = other === undefined ? '' : ` Ask another node: ${optionsText({ node: other.httpUrl })}`;
  return refused(refusal.code, `${refusal.message}${why}${next}`);
}

async function enter(
  settings: MasterAccessSettings,
  ports: RequestPorts,
  key: GroupKey,
): Promise<Result<MasterSession>> {
  const opened = await MasterSession.open(settings, ports, key);
  if (!opened.ok) return withOtherNodes(ports, opened.refusal);
  const looked = await opened.value.look();
  if (looked.ok) return opened;
  opened.value.close();
  return looked;
}

/** Runs one request, and closes the connections that it has opened. */
async function visiting<Value>(
  settings: MasterAccessSettings,
  ports: RequestPorts,
  request: (visit: Visit) => Promise<Result<Value>>,
): Promise<Result<Value>> {
  const sessions = new Map<GroupKey, Promise<Result<MasterSession>>>();
  const atMaster: Visit['atMaster'] = async (key, work) => {
    const opening = sessions.get(key) ?? enter(settings, ports, key);
    sessions.set(key, opening);
    const session = await opening;
    return session.ok ? work(session.value) : session;
  };
  const declaredFor: Visit['declaredFor'] = ({ cluster, name }) =>
    [...ports.nodeApi.state().consumerGroups.values()].flatMap((group) =>
      group.cluster === cluster && group.topics?.includes(name) ? [group.name] : [],
    );
  try {
    return await request({ ...ports, declaredFor, atMaster });
  } finally {
    for (const session of await Promise.all(sessions.values())) if (session.ok) session.value.close();
  }
}

const atEachMaster = <Value>(visit: Visit, topic: Topic, work: Work<Value>): Promise<Result<Value>>[] =>
  managedGroupsOf(visit.nodeApi.state(), topic).map((key) => visit.atMaster(key, work));

const valuesOf = <Value>(results: readonly Result<Value>[]): Value[] =>
  results.flatMap((one) => (one.ok ? [one.value] : []));

const problemsOf = (results: readonly Result<unknown>[]): Refusal[] => [
  ...new Map(
    results.flatMap((one) => (one.ok ? [] : [[one.refusal.message, one.refusal] as const])),
  ).values(),
];

type Part = { readonly session: MasterSession; readonly streams: readonly FoundStream[] };

const partsOf = (visit: Visit, topic: Topic): Promise<Result<Part>>[] =>
  atEachMaster(visit, topic, async (session) => {
    const streams = await findStreams(session, topic);
    return streams.ok ? accepted({ session, streams: streams.value }) : streams;
  });

type Change = { readonly session: MasterSession; readonly command: RedisCommand };

/** Runs the commands, and returns the sum of their answers once enough slaves have confirmed them. */
async function change(changes: readonly Change[]): Promise<Result<number>> {
  const answers = await Promise.all(
    changes.map(({ session, command }) => session.ask(command, integerReply)),
  );
  const count = sum(valuesOf(answers));
  const problems = problemsOf(answers);
  const [refusal] = problems;
  if (refusal !== undefined)
    return count === 0 && problems.every(({ code }) => code !== 'brokerUnreachable')
      ? { ok: false, refusal }
      : refused(
          'timedOut',
          `${refusal.message} The change may be partly done. Check what is left, and repeat the command for that.`,
        );
  const sessions = [...new Set(changes.map(({ session }) => session))];
  const confirmed = await Promise.all(sessions.map((session) => session.isConfirmed()));
  return confirmed.includes(false)
    ? refused(
        'timedOut',
        'The master has made the change, but too few slaves have confirmed it. A failover may undo it.',
      )
    : accepted(count);
}

const refuseUnknownGroup = ({ topic, consumerGroup }: StreamSubscription): Result<never> =>
  refused(
    'unknownConsumerGroup',
    `No queue of topic ${topic.name} has a consumer group ${consumerGroup}; \`${commandFor(topic, 'topic retention')}\` shows all.`,
  );

async function forget(
  visit: Visit,
  { topic, consumerGroup }: StreamSubscription,
): Promise<Result<{ queues: number }>> {
  if (visit.declaredFor(topic).includes(consumerGroup))
    return refused(
      'invalidRequest',
      `${consumerGroup} is declared with topic ${topic.name}, and would still keep it from being trimmed. First change its topics with \`pollux consumer-group set\`, or run: ${commandFor({ ...topic, name: consumerGroup }, 'consumer-group remove')}`,
    );
  const parts = await allOf(partsOf(visit, topic));
  if (!parts.ok) return parts;
  const letters = await allOf(
    parts.value.map(({ session }) => countDeadLetters(session, topic, consumerGroup)),
  );
  if (!letters.ok) return letters;
  if (sum(letters.value) > 0)
    return refused(
      'invalidRequest',
      `${consumerGroup} still has dead letters of topic ${topic.name}. Look at them, and drop them first: ${commandFor(topic, 'topic dead-letters drop', consumerGroup, { all: true })}`,
    );
  const queues = parts.value.flatMap(({ session, streams }) =>
    streams
      .filter((stream) => consumerGroupsOn([stream]).includes(consumerGroup))
      .map(({ key }) => ({ session, key })),
  );
  if (queues.length === 0) return refuseUnknownGroup({ topic, consumerGroup });
  const deadLetters = deadLettersKey(topic.cluster, topic.name, consumerGroup);
  // Destroy the consumer group last, so that a retry still finds the queues of an interrupted attempt.
  const changed = await change(
    queues.flatMap(({ session, key }) => [
      {
        session,
        command: [
          'DEL',
          ownerKey(key, consumerGroup),
          deadLetters,
          settledLettersKey(topic.cluster, topic.name, consumerGroup),
        ],
      },
      { session, command: ['XGROUP', 'DESTROY', key, consumerGroup] },
    ]),
  );
  return changed.ok ? accepted({ queues: queues.length }) : changed;
}

async function deadLetters(
  visit: Visit,
  of: StreamSubscription,
  { after, limit }: DeadLetterQuery,
): Promise<Result<DeadLetterPage>> {
  const results = await Promise.all(
    atEachMaster(visit, of.topic, async (session) => {
      const total = await countDeadLetters(session, of.topic, of.consumerGroup);
      if (!total.ok) return total;
      const page = await listDeadLetters(session, of, after, Math.min(total.value, limit + 1));
      return page.ok ? accepted({ total: total.value, page: page.value }) : page;
    }),
  );
  const parts = valuesOf(results);
  const problems = problemsOf(results);
  if (parts.length === 0 && problems[0] !== undefined) return { ok: false, refusal: problems[0] };
  const total = sum(parts.map((part) => part.total));
  const isKnown = total > 0 || ownerOf(visit.nodeApi.state(), of.topic, of.consumerGroup) !== null;
  // Check that the consumer group exists: an empty list for a mistyped name would look like good news.
  const found = isKnown ? null : await allOf(partsOf(visit, of.topic));
  if (
    found?.ok &&
    !consumerGroupsOn(found.value.flatMap(({ streams }) => streams)).includes(of.consumerGroup)
  )
    return refuseUnknownGroup(of);
  const all = parts.flatMap(({ page }) => page).sort(inListOrder);
  const next = all.length > limit ? (all[limit - 1]?.id ?? null) : null;
  return accepted({ deadLetters: all.slice(0, limit), total, next, problems });
}

async function atMasterOf<Value>(
  visit: Visit,
  of: StreamSubscription,
  id: string,
  work: Work<Value>,
): Promise<Result<Value>> {
  const key = managedGroupsOf(visit.nodeApi.state(), of.topic).find(
    (one) => one === `${of.topic.cluster}/${partsOfId(id).group}`,
  );
  return key === undefined ? refuseUnknownDeadLetter(of, id) : visit.atMaster(key, work);
}

/** Resends or drops dead letters. It finds all of them before it changes any. */
async function settle(
  visit: Visit,
  of: StreamSubscription,
  action: SettleAction,
  ids: readonly string[],
): Promise<Result<{ count: number }>> {
  const changes = await allOf(
    [...new Set(ids)].map((id) =>
      atMasterOf(visit, of, id, async (session) => {
        const found = await findDeadLetter(session, of, id, { isWhole: false });
        return found.ok
          ? accepted(
              [
                noteSettledCommand(of, action, found.value),
                settleCommand(session, of, action, found.value),
              ].map((command) => ({ session, command })),
            )
          : found;
      }),
    ),
  );
  const count = changes.ok ? await change(changes.value.flat()) : changes;
  return count.ok ? accepted({ count: count.value }) : count;
}

export type StreamRequests = {
  forget(of: StreamSubscription): Promise<Result<{ readonly queues: number }>>;
  reposition(topics: readonly Topic[], order: Reposition): Promise<Result<Repositioned>>;
  deadLetters(of: StreamSubscription, query: DeadLetterQuery): Promise<Result<DeadLetterPage>>;
  deadLetter(of: StreamSubscription, id: string): Promise<Result<DeadLetter>>;
  settle(of: StreamSubscription, action: SettleAction, ids: readonly string[]): Promise<Result<Counted>>;
};

export const streamRequests = (settings: MasterAccessSettings, ports: RequestPorts): StreamRequests => ({
  forget: (of) => visiting(settings, ports, (visit) => forget(visit, of)),
  reposition: (topics, order) => visiting(settings, ports, (visit) => reposition(visit, topics, order)),
  deadLetters: (of, query) => visiting(settings, ports, (visit) => deadLetters(visit, of, query)),
  deadLetter: (of, id) =>
    visiting(settings, ports, (visit) =>
      atMasterOf(visit, of, id, (session) => findDeadLetter(session, of, id, { isWhole: true })),
    ),
  settle: (of, action, ids) => visiting(settings, ports, (visit) => settle(visit, of, action, ids)),
});
