/** What a tier answers about the clients and the Streams of the consumer group `billing`. */
import type { ClientListAnswer } from '../../src/contract/sessions.ts';
import type { BacklogAnswer } from '../../src/contract/streams.ts';

type Client = ClientListAnswer['clients'][number];

/** Without changes: paused, and drained. */
export const memberOf = (
  member: string,
  consumer: Partial<NonNullable<Client['consumer']>> = {},
  client: Partial<Client> = {},
): Client => ({
  cluster: 'default',
  session: `session-${member}`,
  application: 'shop',
  version: '1.2.3',
  idc: 'idc-a',
  topics: ['orders'],
  heardMsAgo: 1,
  measures: null,
  perSecond: null,
  problems: [],
  consumer: {
    consumerGroup: 'billing',
    member,
    allocationRule: 1,
    isDeclared: true,
    isPaused: true,
    isActive: false,
    isDrained: true,
    assigned: [],
    held: [],
    runningHandlers: 0,
    ...consumer,
  },
  ...client,
});

export const clientsOf = (...clients: readonly Client[]): ClientListAnswer => ({
  isComplete: true,
  isDealt: true,
  clients,
  leftOff: 0,
  undeclared: [],
});

export function backlogsOf(...groups: readonly Partial<BacklogAnswer['consumerGroups'][number]>[]) {
  const consumerGroups = groups.map((group) => ({
    consumerGroup: 'billing',
    owner: '',
    unread: 0,
    isEstimate: false,
    pending: 0,
    oldestAgeMs: null,
    deadLetters: 0,
    holdsRetention: false,
    readers: [],
    ...group,
  }));
  const backlog: BacklogAnswer = {
    topic: 'orders',
    group: 'orders-a',
    messages: 0,
    bytes: 0,
    dropped: 0,
    consumerGroups,
  };
  return { backlogs: [backlog], next: null, problems: [] };
}

/** Answers the paths that `answers` has at that moment. All else goes to the node. */
export const fetchWith =
  (answers: Readonly<Record<string, unknown>>): typeof fetch =>
  async (url, options) => {
    const answer = answers[new URL(String(url)).pathname];
    return answer === undefined ? fetch(url, options) : Response.json(answer);
  };
