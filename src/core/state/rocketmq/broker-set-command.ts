/** The commands about RocketMQ: a part of the table in `command.ts`, and the type of what its listener proposes. */

import type { Replicated } from '../state-parts.ts';
import { BROKER_COMMANDS } from './brokers.ts';
import { DECLARED_TOPIC_COMMANDS } from './declared-topics.ts';
import { FLOOR_COMMANDS } from './floors.ts';
import { FORK_COMMANDS } from './forks.ts';
import { INHERITED_HOST_COMMANDS } from './inherited-hosts.ts';
import { MASTER_COMMANDS } from './masters.ts';
import { NAMING_COMMANDS } from './names.ts';
import { ROCKETMQ_QUEUE_CHANGE_COMMANDS } from './queue-changes.ts';
import { REGISTRATION_COMMANDS } from './registrations.ts';

export const BROKER_SET_COMMANDS = [
  ...REGISTRATION_COMMANDS,
  ...NAMING_COMMANDS,
  ...BROKER_COMMANDS,
  ...INHERITED_HOST_COMMANDS,
  ...MASTER_COMMANDS,
  ...FORK_COMMANDS,
  ...FLOOR_COMMANDS,
  ...DECLARED_TOPIC_COMMANDS,
  ...ROCKETMQ_QUEUE_CHANGE_COMMANDS,
] as const;

export type BrokerSetCommand = Replicated<(typeof BROKER_SET_COMMANDS)[number]['schema']>;
export type RegistrationSet = Extract<BrokerSetCommand, { type: 'registration.set' }>;
