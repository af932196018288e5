/**
 * Warns of consumer groups whose retry topic on RocketMQ would have a very long name. A broker stores such a topic's messages
 * in a second record format, and from 5.3 on it can fail to start while its log ends with one. The file is not refused, because
 * a subscription's retry topic is used only by POP consumers, and the tier cannot know how a new group will consume.
 */
import { Declarations, namespacesOf } from '../../core/state/broker-names/declarations.ts';
import { namesOf } from '../../core/state/broker-names/occupants.ts';
import type { Command } from '../../core/state/command.ts';
import { popRetryTopics, RETRY_PREFIX } from '../../core/state/rocketmq/topic-queries.ts';
import type { MetadataState } from '../../core/state/state.ts';

/** The longest name that fits into RocketMQ's first record format. */
const SAFE_TOPIC_CHARACTERS = 127;
const SAFE_GROUP_CHARACTERS = SAFE_TOPIC_CHARACTERS - RETRY_PREFIX.length;
const SAFE_PAIR_CHARACTERS = SAFE_TOPIC_CHARACTERS - popRetryTopics('', '')[0].length;
const WARNINGS_LISTED = 5;

const RISK = 'a RocketMQ broker can fail to start after a crash';

export function longNameWarnings(state: MetadataState, commands: readonly Command[]): string[] {
  const view = new Declarations(state, commands);
  const warnings = namespacesOf(state)
    .filter(({ kind }) => kind === 'rocketmq')
    .flatMap((namespace) => view.affectedIn(namespace))
    .filter((one) => namesOf('rocketmq', one).some(({ length }) => length > SAFE_TOPIC_CHARACTERS))
    .flatMap((one) => {
      if (one.kind === 'consumerGroup')
        return `The name of consumer group ${one.group} has more than ${SAFE_GROUP_CHARACTERS} characters. Once the group retries a message, ${RISK}. Choose a shorter name.`;
      if (one.kind === 'subscription')
        return `The names of consumer group ${one.group} and topic ${one.topic} have more than ${SAFE_PAIR_CHARACTERS} characters together. Once the SDK, the gateway or another POP consumer retries a message, ${RISK}. Choose shorter names.`;
      return [];
    });
  return [...new Set(warnings)].slice(0, WARNINGS_LISTED);
}
