/** The port for topics on Kafka. */

import { refuseOperation } from '../../core/primitives/broker-kinds.ts';
import type { TopicBroker } from '../port.ts';

export const openKafka = (): TopicBroker => ({
  look: async () => refuseOperation('kafka', 'search'),
  resend: async () => refuseOperation('kafka', 'resend'),
  reposition: async () => refuseOperation('kafka', 'reposition'),
  deadLetters: async () => refuseOperation('kafka', 'readDeadLetters'),
  deadLetter: async () => refuseOperation('kafka', 'readDeadLetters'),
  settleDeadLetters: async () => refuseOperation('kafka', 'settleDeadLetters'),
  forget: async () => refuseOperation('kafka', 'forget'),
  close: () => undefined,
});
