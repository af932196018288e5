/** The entries of the catalogue that hold an application to its bounds. */
const ofApplication = {
  severity: 'warning',
  subjects: ['application'],
  page: 'guides/backlogs.md',
  recheckMs: 120_000,
} as const;

export const OWNER_ALERTS = {
  backlogTooLarge: {
    ...ofApplication,
    meaning: 'A consumer group has more messages left to handle than its owner allows',
    remedy:
      'Act on the cause in the alert: start consumers, restart a stuck one, or add members and queues. `pollux flows` shows each queue.',
  },
  backlogTooOld: {
    ...ofApplication,
    meaning: 'A message has waited for its consumer group longer than the owner allows',
    remedy:
      'Act on the cause in the alert. `pollux flows` shows which queue holds the message, and who reads it.',
  },
  productionStopped: {
    ...ofApplication,
    meaning: 'Nothing is written to a topic that had traffic',
    remedy: 'Check that its producers run and that their sends succeed. `pollux topic clients` lists them.',
  },
  consumptionStopped: {
    ...ofApplication,
    meaning: 'A consumer group acknowledges nothing while messages wait',
    remedy: 'Start its consumers, or find what blocks the handlers of the members that the alert names.',
  },
  productionSurge: {
    ...ofApplication,
    meaning: "The rate of writes to a topic has at least doubled, and has passed its owner's bound",
    remedy:
      'Find the producer with `pollux topic clients`, and check with `pollux flows` that the consumers keep up.',
  },
  sendsRefused: {
    ...ofApplication,
    page: 'guides/rate-limits.md',
    meaning: "RocketMQ's brokers have refused sends at a topic's rate limit in the last five minutes",
    remedy:
      'Slow down the producers that the alert names, give them the Java library, which waits instead, or raise the limit. Refused one-way messages are lost.',
  },
  productionOverLimit: {
    ...ofApplication,
    page: 'guides/rate-limits.md',
    meaning: "More is written to a topic than its owner's limit allows",
    remedy:
      'Find the producers that ignore the limit with `pollux topic clients`. Only the SDK (0.2.0 or newer) and the Java library keep to it. On RocketMQ and Kafka, `pollux topic stop-writes` closes the topic for a time.',
  },
  writesStopped: {
    ...ofApplication,
    page: 'guides/rate-limits.md',
    meaning: 'A topic is read-only for its producers, because its owner or its rule has stopped its writes',
    remedy: 'Wait until the time that the alert names, or end the stop with `pollux topic resume-writes`.',
  },
  writesNotStopped: {
    ...ofApplication,
    page: 'guides/kafka.md',
    meaning:
      'A topic on Kafka is over its limit, but `stopWritesFor` leaves it open, because closing it could harm its producers',
    remedy:
      'Let the nodes close topics with an ACL. Until then, slow the producer down, or stop the topic yourself with `pollux topic stop-writes`.',
  },
  consumerGone: {
    ...ofApplication,
    meaning: 'A consumer group that had members has none',
    remedy:
      'Start its consumers. If they are stopped on purpose, pause the group with `pollux consumer-group pause`.',
  },
  grantLost: {
    ...ofApplication,
    page: 'guides/applications.md#grants',
    meaning: 'A consumer group has lost the grant to read its topic',
    remedy:
      "Ask the topic's owner for the grant, with `pollux apply FILE --request REASON`. Or take the topic out of the group's `topics` in your file.",
  },
  tooFewMembers: {
    ...ofApplication,
    meaning: 'A consumer group has fewer members than its owner has set',
    remedy:
      "Start the missing consumers. If the group is smaller on purpose, change `minMembers` in the application's file.",
  },
  queuesUnbalanced: {
    ...ofApplication,
    meaning: 'One queue of a topic receives far more messages than the others',
    remedy:
      'Give the messages keys that vary, or no key if their order does not matter. More consumers do not help, because one member reads a queue.',
  },
  deadLettersFound: {
    ...ofApplication,
    meaning: 'A consumer group has more dead letters than its owner allows',
    remedy: 'Fix the handler, and then resend or drop the dead letters with `pollux topic dead-letters`.',
  },
  delayedOverdue: {
    ...ofApplication,
    meaning: 'Delayed messages of a topic are not delivered on time',
    remedy:
      'On Streams the leader moves due messages, so check with `pollux status` that the masters take writes. On RocketMQ, check the load and the log of the brokers.',
  },
} as const;

export type OwnerAlertName = keyof typeof OWNER_ALERTS;
