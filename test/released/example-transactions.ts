/** Transactions for the log of `released-log.ts`. They rely on the state that the steps of `example-steps.ts` leave. */
const author = { by: 'ann', wallMs: 1 };
const named = (name: string) => ({ cluster: 'main', name });
const transaction = (...commands: readonly object[]) => ({ type: 'application.transaction', commands });

const addConsumerGroup = (name: string) => ({
  type: 'consumerGroup.add',
  ...named(name),
  owner: '',
  labels: {},
});

const setApplication = (name: string, serviceClass: string, topics: readonly string[]) => ({
  type: 'application.set',
  application: {
    ...named(name),
    owner: 'ann',
    contact: `#${name}`,
    businessLine: '',
    class: serviceClass,
    bounds: {},
    appliedWallMs: 1,
    topics: topics.map((topic) => ({ name: topic, bounds: {} })),
    consumerGroups: [],
  },
  keepApprovedGrants: { except: [] },
  ...author,
});

export const ACCEPTED_TRANSACTION = transaction(
  setApplication('stock', 'S1', ['grown', 'on-kafka']),
  addConsumerGroup('counting'),
);

/** The accepted transaction has added this consumer group already. */
const DUPLICATE = addConsumerGroup('counting');
const APPROVAL = {
  type: 'request.decide',
  id: 'r2',
  decision: { isApproved: true, reason: 'agreed', ...author },
  approvers: ['main/shop'],
  isLast: true,
};

/** Each is refused after it has changed the state: a new file, an approval, an outdated file, and removals. */
export const REFUSED_TRANSACTIONS = [
  transaction(setApplication('mail', 'S3', []), DUPLICATE, addConsumerGroup('never-added')),
  transaction(APPROVAL, DUPLICATE),
  transaction(setApplication('stock', 'S3', ['grown']), DUPLICATE),
  transaction(
    { type: 'topic.remove', ...named('grown') },
    { type: 'rocketmqTopic.remove', name: 'Moved', ...author },
    DUPLICATE,
  ),
];
