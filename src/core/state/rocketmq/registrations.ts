/** Registrations of RocketMQ's brokers with the NameServer. */
import { z } from 'zod';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import { endedWipeAtNewVersion } from '../earlier/rules.ts';
import type { MutableMetadata } from '../state.ts';
import { countSchema, groupNameSchema, type Replicated } from '../state-parts.ts';
import { forgetSettings, learnBroker } from './broker-set-changes.ts';
import {
  alikeTopicsSchema,
  brokerAddressSchema,
  dataVersionSchema,
  leftOutSchema,
  type Registration,
  registrationHeadSchema,
  rocketmqTopicSchema,
  staticTopicSchema,
} from './broker-set-state.ts';
import {
  isSameVersion,
  isTopicAuthor,
  judgeRegistration,
  markBrokersChanged,
  putRegistration,
  removeRegistration,
  requireRegistered,
  setWritePermission,
  topicAuthorOf,
} from './registration-rules.ts';
import { checkTopics, putStaticTopics, putTopics, removePlace } from './topic-places.ts';

/**
 * A broker registers with the NameServer (request 103), or changes its registration. The id is bound to its
 * address. Its topics count if it defines the set's topics (`isTopicAuthor`). If the Controller knows the
 * broker, its HA address and site are updated.
 *
 * `topics` are the changed ones, and `topicCount` counts all in the request. If `complete` is false, more
 * topics follow in `registration.putTopics`, the last of which completes the registration.
 */
const registrationSetSchema = registrationHeadSchema.extend({
  type: z.literal('registration.set'),
  complete: z.boolean(),
  topicCount: countSchema,
  topics: z.array(alikeTopicsSchema),
  staticTopics: z.array(staticTopicSchema),
});
type RegistrationSet = Replicated<typeof registrationSetSchema>;

function registrationSet(store: MutableMetadata, command: RegistrationSet): Result<null> {
  const judged = judgeRegistration(store, command, command.topicCount);
  if (!judged.ok) return judged;
  const brokerId = judged.value;
  const { cluster, name, address, haAddress, site, zone, version, timeoutMs, dataVersion, complete } =
    command;
  const isAuthor = isTopicAuthor(store, command, brokerId);
  const checked = isAuthor ? checkTopics(store, name, command.topics, command.staticTopics) : accepted(null);
  if (!checked.ok) return checked;

  const kept = store.registrations.get(address);
  const registration = { cluster, name, address, brokerId, haAddress, site, zone, version, timeoutMs };
  putRegistration(
    store,
    { ...registration, dataVersion, complete: complete || !isAuthor },
    command.enableActingMaster ?? false,
  );
  learnBroker(store, name, address, { haAddress, site });
  if (kept === undefined) forgetSettings(store, name, address);
  if (!isAuthor) return accepted(null);
  putTopics(store, name, command.topics);
  putStaticTopics(store, command.name, command.staticTopics);
  if (command.staticTopics.length > 0) markBrokersChanged(store);
  if (endsMark(store, kept, command, brokerId)) setWritePermission(store, name, 'asRegistered');
  return accepted(null);
}

/**
 * Whether a registration ends an operator's override of the write permission. `wipeWritePerm` survives new topics
 * and failovers. It ends when the master has restarted, as at a stock name server, because upgrade procedures wipe
 * the permission, restart the broker, and expect it to be writable again.
 */
function endsMark(
  store: MutableMetadata,
  kept: Registration | undefined,
  { name, dataVersion }: RegistrationSet,
  brokerId: number,
): boolean {
  if (!endedWipeAtNewVersion(store) && store.namedSets.get(name)?.writePermission === 'wiped')
    return kept === undefined && brokerId === 0;
  return kept === undefined || !isSameVersion(kept.dataVersion, dataVersion);
}

/**
 * Removes a broker's registration. It is no error if the broker is not registered or now belongs to another
 * set, because its own request, its expiry and its confirmed death may all propose this command.
 */
const registrationRemoveSchema = z.strictObject({
  type: z.literal('registration.remove'),
  name: groupNameSchema,
  address: brokerAddressSchema,
});
type RegistrationRemove = Replicated<typeof registrationRemoveSchema>;

function registrationRemove(store: MutableMetadata, { name, address }: RegistrationRemove): Result<null> {
  const registration = store.registrations.get(address);
  if (registration?.name === name) removeRegistration(store, registration);
  return accepted(null);
}

/**
 * Further topics of a registration that did not fit into one command. They are refused if the set now takes its
 * topic list from another broker, or if this broker has registered again meanwhile. The broker's next registration
 * brings them.
 */
const registrationPutTopicsSchema = z.strictObject({
  type: z.literal('registration.putTopics'),
  name: groupNameSchema,
  address: brokerAddressSchema,
  topics: z.array(alikeTopicsSchema),
  staticTopics: z.array(staticTopicSchema),
  dataVersion: dataVersionSchema,
  complete: z.boolean(),
});
type RegistrationPutTopics = Replicated<typeof registrationPutTopicsSchema>;

function registrationPutTopics(store: MutableMetadata, command: RegistrationPutTopics): Result<null> {
  const { name, address, topics, staticTopics, dataVersion, complete } = command;
  const set = requireRegistered(store, name);
  if (!set.ok) return set;
  const registration = store.registrations.get(address);
  if (
    registration === undefined ||
    topicAuthorOf(set.value) !== address ||
    !isSameVersion(registration.dataVersion, dataVersion)
  ) {
    return refused('staleRegistration', `The topics of ${name} no longer come from ${address}.`, {
      field: 'address',
    });
  }
  const checked = checkTopics(store, name, topics, staticTopics);
  if (!checked.ok) return checked;
  putTopics(store, name, topics);
  putStaticTopics(store, name, staticTopics);
  if (staticTopics.length > 0) markBrokersChanged(store);
  if (registration.complete !== complete) store.registrations.set(address, { ...registration, complete });
  return accepted(null);
}

/** Takes topics out of the routes that the master of a set does not register any more. */
const registrationDropTopicsSchema = z.strictObject({
  type: z.literal('registration.dropTopics'),
  name: groupNameSchema,
  address: brokerAddressSchema,
  topics: z.array(rocketmqTopicSchema).min(1),
});
type RegistrationDropTopics = Replicated<typeof registrationDropTopicsSchema>;

function registrationDropTopics(store: MutableMetadata, command: RegistrationDropTopics): Result<null> {
  const { name, address, topics } = command;
  const set = requireRegistered(store, name);
  if (!set.ok) return set;
  if (set.value.addresses.get(0) !== address)
    return refused('staleRegistration', `${address} is no longer the master of ${name}.`, {
      field: 'address',
    });
  if (topics.some((topic) => store.staticTopics.has(topic))) markBrokersChanged(store);
  for (const topic of topics) removePlace(store, topic, name);
  return accepted(null);
}

/**
 * Records, for the alert `topicsLeftOut`, which topics of a set could not be registered. Null once all are.
 */
const registrationNoteLeftOutSchema = z.strictObject({
  type: z.literal('registration.noteLeftOut'),
  name: groupNameSchema,
  leftOut: leftOutSchema.nullable(),
});
type RegistrationNoteLeftOut = Replicated<typeof registrationNoteLeftOutSchema>;

function registrationNoteLeftOut(
  store: MutableMetadata,
  { name, leftOut }: RegistrationNoteLeftOut,
): Result<null> {
  const set = requireRegistered(store, name);
  if (!set.ok) return set;
  const { leftOut: _former, ...rest } = set.value;
  store.namedSets.set(name, leftOut === null ? rest : { ...rest, leftOut });
  return accepted(null);
}

export const REGISTRATION_COMMANDS = [
  commandRule(registrationSetSchema, registrationSet, 'nothing'),
  commandRule(registrationRemoveSchema, registrationRemove, 'nothing'),
  commandRule(registrationPutTopicsSchema, registrationPutTopics, 'nothing'),
  commandRule(registrationDropTopicsSchema, registrationDropTopics, 'nothing'),
  commandRule(registrationNoteLeftOutSchema, registrationNoteLeftOut, 'nothing'),
] as const;
