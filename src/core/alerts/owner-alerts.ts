/** The entries of the catalogue that tell an application's owner about its topics and consumer groups. */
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
      'Act on the cause that the alert names: start consumers, restart a stuck consumer, or add consumers and queues. `pollux flows` shows the backlog of each queue.',
  },
  backlogTooOld: {
    ...ofApplication,
    meaning: 'A message has waited for its consumer group longer than the owner allows',
    remedy:
      'Act on the cause that the alert names. `pollux flows` shows which queue holds the message, and which consumer reads that queue.',
  },
  productionStopped: {
    ...ofApplication,
    meaning: 'Nothing is written to a topic that had traffic',
    remedy:
      "Check that the topic's producers are running and that their sends succeed. `pollux topic clients` lists the producers.",
  },
  consumptionStopped: {
    ...ofApplication,
    meaning: 'A consumer group acknowledges nothing while messages wait',
    remedy:
      "Start the group's consumers, or find out what blocks the message handlers of the members that the alert names.",
  },
  productionSurge: {
    ...ofApplication,
    meaning: "The rate of writes to a topic has at least doubled, and has passed its owner's bound",
    remedy:
      'Find the producer with `pollux topic clients`, and check with `pollux flows` that the consumers keep up.',
  },
  sendsFail: {
    ...ofApplication,
    page: 'guides/send.md#when-sends-keep-failing',
    meaning: "At least a tenth of a producer's sends to a topic have been failing for over a minute",
    remedy:
      "Act on the cause that the alert names. The producer's log has the whole error, and `pollux topic clients` shows each producer's failures. If the topic has just moved, `pollux topic move` takes it back.",
  },
  sendsRefused: {
    ...ofApplication,
    page: 'guides/rate-limits.md',
    meaning: "RocketMQ's brokers have refused sends at a topic's rate limit in the last five minutes",
    remedy:
      "Slow down the producers that the alert names, raise the rate limit, or give the producers pollux's Java library, which makes a send wait at the limit. A one-way message that a broker refuses is lost.",
  },
  productionOverLimit: {
    ...ofApplication,
    page: 'guides/rate-limits.md',
    meaning: "More messages are written to a topic than its owner's rate limit allows",
    remedy:
      'Find the producers that ignore the rate limit: on RocketMQ and Kafka, `pollux topic show TOPIC --details` lists the stock producers. Only the SDK and the Java library keep to the limit. On RocketMQ and Kafka, `pollux topic stop-writes` closes the topic to producers for a time.',
  },
  writesStopped: {
    ...ofApplication,
    page: 'guides/rate-limits.md',
    meaning: 'A topic is read-only, because its owner or the rule `stopWritesFor` has stopped its writes',
    remedy:
      'Wait until the time that the alert names, or allow writes again with `pollux topic resume-writes`.',
  },
  writesNotStopped: {
    ...ofApplication,
    page: 'guides/kafka.md',
    meaning:
      'A topic on Kafka is over its rate limit, but the rule `stopWritesFor` does not stop its writes, because closing the topic could harm its producers',
    remedy:
      "Set up Kafka's ACLs so that the nodes can close the topic with an ACL. Until then, slow the producer down, or stop the topic's writes yourself with `pollux topic stop-writes`.",
  },
  consumerGone: {
    ...ofApplication,
    meaning: 'A consumer group that had members has none',
    remedy:
      "Start the group's consumers. If they are stopped on purpose, pause the group with `pollux consumer-group pause`.",
  },
  grantLost: {
    ...ofApplication,
    page: 'guides/applications.md#grants',
    meaning: 'A consumer group has lost the grant to read its topic',
    remedy:
      "Ask the topic's owner for the grant, with `pollux apply FILE --request REASON`. If the group no longer needs the topic, remove the topic from the group's `topics` in your application's file.",
  },
  tooFewMembers: {
    ...ofApplication,
    meaning: 'A consumer group has fewer members than the minimum that its owner has set',
    remedy:
      "Start the missing consumers. If the group is smaller on purpose, change `minMembers` in the application's file.",
  },
  queuesUnbalanced: {
    ...ofApplication,
    meaning: 'One queue of a topic receives far more messages than the others',
    remedy:
      'Give the messages keys that vary, or no key if their order does not matter. More consumers do not help, because each queue is read by only one member of a group.',
  },
  deadLettersFound: {
    ...ofApplication,
    meaning: 'A consumer group has more dead letters than its owner allows',
    remedy:
      "Fix the consumers' message handler, and then resend or drop the dead letters with `pollux topic dead-letters`.",
  },
  delayedOverdue: {
    ...ofApplication,
    meaning: 'Delayed messages of a topic are not delivered on time',
    remedy:
      "On Redis Streams, check with `pollux status` that the masters take writes, because the tier's leader has to write each due message to its queue. On RocketMQ, check the load and the log of the brokers.",
  },
} as const;

export type OwnerAlertName = keyof typeof OWNER_ALERTS;
