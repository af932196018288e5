/** What the plan of a change of queues learns from the leader's sessions and from the brokers. */
import type { Topic } from '../../core/state/state.ts';
import type { HttpListenerPorts } from '../endpoint.ts';
import { listClients } from '../endpoints/sessions.ts';
import { type ClientFindings, clientFindings } from './clients.ts';
import { deletionWarnings } from './kept-messages.ts';

/** Returns the function that inspects one change. All changes of a plan share one list of the cluster's clients. */
export function changeInspector(
  ports: HttpListenerPorts,
  cluster: string,
): (topic: Topic, to: Topic['queues']) => Promise<ClientFindings> {
  let list: ReturnType<typeof listClients> | undefined;
  const askForClients = (): ReturnType<typeof listClients> => {
    list ??= listClients(ports, { cluster });
    return list;
  };
  return async (topic, to) => {
    const [ofClients, ofDeletion] = await Promise.all([
      clientFindings(ports, topic, to, askForClients),
      deletionWarnings(ports, topic, to),
    ]);
    return { ...ofClients, warnings: [...ofClients.warnings, ...ofDeletion] };
  };
}
