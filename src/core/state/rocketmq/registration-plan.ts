/**
 * Turns a broker's registration (request 103) into commands. Only the differences from the replicated state
 * are proposed, split into parts that fit into a command. An unchanged registration costs no command.
 *
 * The data version does not show whether anything changed: RocketMQ 5 brokers send single topics and parts of
 * their table, and several such bodies may carry the same version. So topics are always compared.
 */
import type { GroupName } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result } from '../../primitives/refusal.ts';
import type { Command } from '../command.ts';
import type { MetadataState } from '../state.ts';
import type { BrokerSetCommand } from './broker-set-command.ts';
import {
  type AlikeTopics,
  type LeftOutTopic,
  type SetQueues,
  type StaticQueues,
  type StaticTopic,
  staticTopicSchema,
} from './broker-set-state.ts';
import {
  headOf,
  isHeadKnown,
  isSameVersion,
  isTopicAuthor,
  judgeRegistration,
  type RegistrationHead,
  topicAuthorOf,
} from './registration-rules.ts';
import { isSameKind, placeOf } from './topic-places.ts';

/** A topic as a broker reports it. */
export type ReportedTopic = Omit<SetQueues, 'name'> & { readonly topic: string };

export type Reported = {
  readonly topics: readonly ReportedTopic[];
  readonly staticTopics: readonly StaticTopic[];
};

type Standing = {
  /** True if the state already has this broker with the same data version and header fields. */
  readonly isHeadKnown: boolean;
  /** True if this broker's topic list counts for its whole set, as the master's does. */
  readonly isAuthor: boolean;
};

/** Validates a registration's header fields, before its topics are parsed. */
export function registrationStanding(
  state: MetadataState,
  head: RegistrationHead,
  topicCount: number | null = null,
): Result<Standing> {
  const judged = judgeRegistration(state, head, topicCount);
  if (!judged.ok) return judged;
  const id = judged.value;
  return accepted({
    isHeadKnown: isHeadKnown(state, head, id),
    isAuthor: isTopicAuthor(state, head, id),
  });
}

/**
 * Filters out topics with invalid names or settings, so that the others can still be registered. A static topic is
 * filtered out together with its queue mapping.
 */
export function screenTopics(
  { topics, staticTopics }: Reported,
  unreadable: readonly string[],
): Reported & { readonly leftOut: readonly LeftOutTopic[] } {
  const odd = new Map<string, LeftOutTopic['why']>(unreadable.map((topic) => [topic, 'settings']));
  for (const part of staticTopics)
    if (!staticTopicSchema.safeParse(part).success) odd.set(part.topic, 'staticQueues');
  for (const list of [topics, staticTopics])
    for (const { topic } of list)
      if (topic === '' || topic.length > LIMITS.rocketmqTopicCharacters) odd.set(topic, 'name');
  if (odd.size === 0) return { topics, staticTopics, leftOut: [] };
  const isFit = ({ topic }: { readonly topic: string }): boolean => !odd.has(topic);
  return {
    topics: topics.filter(isFit),
    staticTopics: staticTopics.filter(isFit),
    leftOut: [...odd].map(([topic, why]) => ({ topic, why })),
  };
}

function hasTopic(
  state: MetadataState,
  name: GroupName,
  topic: string,
  kind: Omit<SetQueues, 'name'>,
): boolean {
  const kept = placeOf(state.topicQueues.get(topic), name);
  return kept !== null && isSameKind(kept, kind);
}

function hasStaticTopic(state: MetadataState, name: GroupName, reported: StaticTopic): boolean {
  const kept = placeOf(state.staticTopics.get(reported.topic), name);
  return kept !== null && isSamePart(kept, reported);
}

/** The reported topics that the set lacks, or has with other settings. */
export const newsIn = (state: MetadataState, name: GroupName, reported: Reported): Reported => ({
  topics: reported.topics.filter((one) => !hasTopic(state, name, one.topic, one)),
  staticTopics: reported.staticTopics.filter((one) => !hasStaticTopic(state, name, one)),
});

/**
 * Whether the command would change nothing. That is the case if the broker sent the same registration to
 * another node, which was faster. Skipping it saves a commit.
 */
export function isDoneAlready(state: MetadataState, command: Command): boolean {
  if (command.type === 'registration.set') {
    const standing = registrationStanding(state, command);
    if (!standing.ok || !standing.value.isHeadKnown) return false;
    if (!standing.value.isAuthor) return true;
  } else if (command.type === 'registration.putTopics') {
    const kept = state.registrations.get(command.address);
    if (kept?.name !== command.name || !kept.complete) return false;
    if (!isSameVersion(kept.dataVersion, command.dataVersion)) return false;
  } else return false;
  const { name, topics, staticTopics } = command;
  return (
    topics.every((alike) => alike.topics.every((topic) => hasTopic(state, name, topic, alike))) &&
    staticTopics.every((one) => hasStaticTopic(state, name, one))
  );
}

/**
 * The commands to propose, each after the previous one is applied. Empty if nothing changed. `topicCount`
 * counts the whole body, of which `topics` may be a part.
 */
export function planRegistration(
  state: MetadataState,
  head: RegistrationHead,
  topics: readonly ReportedTopic[],
  staticTopics: readonly StaticTopic[],
  topicCount: number = topics.length,
): Result<readonly BrokerSetCommand[]> {
  const standing = registrationStanding(state, head, topicCount);
  if (!standing.ok) return standing;
  const { name, address, dataVersion } = head;
  const parts = standing.value.isAuthor ? partsOf(newsIn(state, name, { topics, staticTopics })) : [];
  if (standing.value.isHeadKnown && parts.length === 0) return accepted([]);
  const [first = EMPTY, ...others] = parts;
  return accepted([
    {
      type: 'registration.set',
      ...headOf(head, dataVersion),
      topicCount,
      complete: others.length === 0,
      ...first,
    },
    ...others.map((part, position) => ({
      type: 'registration.putTopics' as const,
      name,
      address,
      ...part,
      dataVersion,
      complete: position === others.length - 1,
    })),
  ]);
}

/**
 * Plans a registration that a later one from the same broker has overtaken. It must not undo the later one, but may
 * carry topics that the later one did not. So it only adds the topics that the set lacks.
 */
export function planOvertaken(
  state: MetadataState,
  { name, address }: RegistrationHead,
  { topics, staticTopics }: Reported,
): readonly BrokerSetCommand[] {
  const set = state.namedSets.get(name);
  const kept = state.registrations.get(address);
  if (set === undefined || kept === undefined || topicAuthorOf(set) !== address) return [];
  const isLacking = ({ topic }: { readonly topic: string }): boolean =>
    placeOf(state.topicQueues.get(topic), name) === null;
  const { dataVersion, complete } = kept;
  return partsOf({ topics: topics.filter(isLacking), staticTopics: staticTopics.filter(isLacking) }).map(
    (part) => ({ type: 'registration.putTopics', name, address, ...part, dataVersion, complete }),
  );
}

/** Every broker has these, and cannot delete them. */
const SYSTEM_TOPICS = ['SELF_TEST_TOPIC', 'SCHEDULE_TOPIC_XXXX', 'OFFSET_MOVED_EVENT'];

/**
 * The set's topics that are missing from a registration. Empty if the registration lacks one of the set's
 * system topics, because it is then an increment or a part, and says nothing about other topics.
 */
export function topicsMissingFrom(
  state: MetadataState,
  name: GroupName,
  names: ReadonlySet<string>,
): readonly string[] {
  const isMissing = (topic: string): boolean =>
    !names.has(topic) && placeOf(state.topicQueues.get(topic), name) !== null;
  return SYSTEM_TOPICS.some(isMissing) ? [] : [...state.topicQueues.keys()].filter(isMissing);
}

/** The commands that remove these topics from the set's routes. Topics that the set no longer has are skipped. */
export function planDrops(
  state: MetadataState,
  { name, address }: RegistrationHead,
  topics: readonly string[],
): readonly BrokerSetCommand[] {
  const kind = { readQueues: 0, writeQueues: 0, permission: 0, sysFlag: 0 };
  const left = topics.filter((topic) => placeOf(state.topicQueues.get(topic), name) !== null);
  return partsOf({ topics: left.map((topic) => ({ topic, ...kind })), staticTopics: [] }).map((part) => ({
    type: 'registration.dropTopics',
    name,
    address,
    topics: part.topics.flatMap((alike) => alike.topics),
  }));
}

type Part = { readonly topics: readonly AlikeTopics[]; readonly staticTopics: readonly StaticTopic[] };
const EMPTY: Part = { topics: [], staticTopics: [] };

/** Upper bounds in JSON bytes: for one group of queue settings, a static topic without queues, and one static queue. */
const KIND_BYTES = 160;
const STATIC_BYTES = 2_048;
const STATIC_QUEUE_BYTES = 24;

const PLAIN = /^[ !#-[\]-~]*$/;
/** Bytes of the name in JSON, at most. */
const bytesOfName = (topic: string): number => (PLAIN.test(topic) ? topic.length : 6 * topic.length) + 3;

class Parts {
  readonly all: Part[] = [];
  #bytes = 0;
  #alike = new Map<string, Omit<SetQueues, 'name'> & { readonly topics: string[] }>();
  #static: StaticTopic[] = [];

  add({ topic, readQueues, writeQueues, permission, sysFlag }: ReportedTopic): void {
    const key = `${readQueues}/${writeQueues}/${permission}/${sysFlag}`;
    const kind = this.#alike.get(key);
    this.#makeRoom(bytesOfName(topic) + (kind === undefined ? KIND_BYTES : 0));
    const alike = this.#alike.get(key) ?? { readQueues, writeQueues, permission, sysFlag, topics: [] };
    alike.topics.push(topic);
    this.#alike.set(key, alike);
  }

  addStatic(part: StaticTopic): void {
    this.#makeRoom(STATIC_BYTES + bytesOfName(part.topic) + part.queues.length * STATIC_QUEUE_BYTES);
    this.#static.push(part);
  }

  close(): void {
    if (this.#alike.size === 0 && this.#static.length === 0) return;
    this.all.push({ topics: [...this.#alike.values()], staticTopics: this.#static });
    this.#alike = new Map();
    this.#static = [];
    this.#bytes = 0;
  }

  #makeRoom(bytes: number): void {
    if (this.#bytes + bytes > LIMITS.registrationBytes) this.close();
    this.#bytes += bytes;
  }
}

function partsOf({ topics, staticTopics }: Reported): readonly Part[] {
  const parts = new Parts();
  for (const reported of topics) parts.add(reported);
  for (const reported of staticTopics) parts.addStatic(reported);
  parts.close();
  return parts.all;
}

const isSamePart = (kept: StaticQueues, reported: StaticTopic): boolean =>
  kept.scope === reported.scope &&
  kept.totalQueues === reported.totalQueues &&
  kept.epoch === reported.epoch &&
  kept.queues.length === reported.queues.length &&
  kept.queues.every(([logical, physical], at) => {
    const other = reported.queues[at];
    return other?.[0] === logical && other[1] === physical;
  });
