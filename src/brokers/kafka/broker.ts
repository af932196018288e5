/** The port for topics on Kafka. A request opens the clients of each cluster once. */

import { refuseOperation } from '../../core/primitives/broker-kinds.ts';
import type { Result } from '../../core/primitives/refusal.ts';
import type { BrokerHost } from '../host.ts';
import type { TopicBroker } from '../port.ts';
import type { SearchPace } from '../search-pace.ts';
import { type At, type Clients, closeClients, openClients, refuseFailure } from './clients.ts';
import { getLetter, listLetters } from './dead-letters.ts';
import { reposition } from './reposition.ts';
import { look } from './search.ts';

export function openKafka({ node }: BrokerHost, pace: SearchPace): TopicBroker {
  const opened = new Map<string, Promise<Result<Clients>>>();
  const at: At = async (place, work) => {
    const facts = await node.externalFacts(place);
    if (!facts.ok) return facts;
    const { external } = facts.value;
    const opening = opened.get(external.key) ?? openClients(external);
    opened.set(external.key, opening);
    const clients = await opening;
    if (!clients.ok) return clients;
    return work({ clients: clients.value, place, facts: facts.value }).catch((error: unknown) =>
      refuseFailure(clients.value, error),
    );
  };
  return {
    look: (place, asked) => at(place, (here) => look(here, pace, asked)),
    resend: async () => refuseOperation('kafka', 'resend'),
    reposition: (places, order) => reposition(at, places, order),
    deadLetters: (of, query) => listLetters(at, of, query),
    deadLetter: (of, id) => getLetter(at, of, id),
    settleDeadLetters: async () => refuseOperation('kafka', 'settleDeadLetters'),
    forget: async () => refuseOperation('kafka', 'forget'),
    close() {
      for (const opening of opened.values())
        void opening.then((clients) => (clients.ok ? closeClients(clients.value) : null));
    },
  };
}
