/**
 * Expected refusals are values with stable codes; callers may match on `code` for ever. Adding a code means
 * adding its meaning to REFUSAL_MEANINGS, which the documentation and the OpenAPI page are made from.
 */
export const REFUSAL_MEANINGS = {
  invalidRequest: 'The request is invalid; `field` names the wrong field, and `expected` the valid values.',
  bodyTooLarge: 'The request body is larger than the documented limit.',
  unsupportedMediaType: 'The request body is not declared as application/json.',
  unknownPath: 'The HTTP interface has no such path.',
  methodNotAllowed: 'The path exists, but not with this method.',
  unauthorized: 'The request needs a token, and has none, or one that is unknown, revoked or expired.',
  rateLimited: 'The address or the token has sent too many requests in this second; nothing was changed.',
  witnessNode: 'The witness does not read messages; ask a node in an IDC.',
  unknownTopic: 'No topic of that name is declared.',
  unknownGroup: 'No broker group of that cluster and name is declared.',
  unknownReplica: 'The broker group has no server with that id.',
  unknownSite:
    'The name is not one of the sites of this tier, or is the witness site where an IDC is needed.',
  unknownMaster: 'The Sentinel that was asked watches no master of that name.',
  unknownRecord: 'No history record of that id is kept.',
  unknownKey: 'No key-value pair of that name is kept.',
  unknownToken: 'The tier has no operator token of that name.',
  ownToken: 'A token cannot revoke itself; use another one, or `pollux tier token rotate`.',
  duplicateName: 'The name is already in use.',
  replicaInOtherGroup: 'The server or its address already belongs to another broker group.',
  groupNotEmpty: 'The broker group still has queues of topics.',
  limitReached: 'A named limit of the tier would be exceeded.',
  noLeader: 'No leader is known at the moment; nothing was changed. Try again shortly.',
  notLeader:
    'This node lost leadership while it handled the request; the change may have been made, so check before you retry.',
  overloaded: 'Too many requests are waiting; nothing was changed. Try again shortly.',
  timedOut: 'The request timed out; the change may have been made, so check before you retry.',
  stale: 'This node cannot confirm that its state is up to date; ask another node.',
  automaticStopped: 'An operator has paused automation; `pollux automation resume` ends the pause.',
  busy: 'Another failover, switchover or change of the same broker group is in progress.',
  noActiveIdc: 'No other IDC is active, so masters would have nowhere to go.',
  watchOnly: 'The broker group is only watched; `pollux group take` takes it over.',
  notRunning:
    "The operation that the request refers to is not in progress. In the SDK and the gateway, it also means that the package for the topic's kind of broker is missing.",
  notCaughtUp: 'The chosen slave did not catch up in time; nothing was changed, and writes continue.',
  notActive: 'The broker group has no active master at the moment.',
  unprovable:
    'The operation might lose acknowledged writes, so nothing was done. If `field` is `to`, name the server whose data is to be kept.',
  preflightFailed:
    'A server failed the checks for being managed; the findings say which and why. Nothing was changed.',
  notPlaced: 'The IDC of a server is unknown: neither the request nor `addressRanges` gives it.',
  adoptionStopped:
    'A takeover from Sentinels failed half-way; the message says which Sentinels stopped monitoring, and how to undo that.',
  brokerUnreachable: 'A server did not answer.',
  brokerRefused: 'A server answered with an error.',
  staleEpoch: 'The message belongs to an earlier epoch, term or version.',
  unknownBrokerSet: 'No RocketMQ broker set of that name is known.',
  invalidReplicas: 'The RocketMQ broker set has no broker of that id.',
  brokerNotAlive: 'The RocketMQ broker is not alive.',
  brokerIdTaken: 'The broker id is already assigned to another broker of the set.',
  brokerNameTaken:
    'The brokerName belongs to a broker set of another cluster; it is unique over all clusters.',
  addressTaken: 'The address belongs to a registered broker of another broker set.',
  fencedMasterEpoch: 'The master epoch in the request is not the current one of the broker set.',
  fencedSyncStateSetEpoch: 'The sync state set epoch in the request is not the current one.',
  notTheMaster: 'The broker is not the master of its broker set.',
  masterReigns: 'The broker set already has a master.',
  invalidSyncStateSet: 'The proposed sync state set lacks the master, or equals the current one.',
  lastRemoteMember: 'The sync state set would lose its last member outside the IDC of the master.',
  notInSyncStateSet: 'The broker may lack acknowledged messages: it is not in the sync state set.',
  staleRegistration: 'The broker registers as the master of an earlier epoch.',
  singleTopicRegistration: 'The broker must send a full registration before it registers a single topic.',
  upgradeUnfinished:
    'The feature is unavailable until the upgrade is finished with `pollux tier upgrade finish`.',
  memberOutdated: 'A node of the tier runs an older release; `pollux tier upgrade` shows which.',
  memberUnreachable:
    'A node of the tier is not connected to the node that was asked; `pollux tier upgrade` shows which.',
  majorityAtRisk:
    'The change of members would cost the tier its majority, or put the majority into one site.',
  noWritableGroup: 'No broker group of the topic can take writes at the moment.',
  unknownConsumerGroup:
    'No consumer group of that name is declared; `pollux consumer-group add` declares one.',
  unknownApplication: 'No application of that cluster and name is declared.',
  unknownSilence: 'No silence of that id is in force.',
  unknownDeadLetter: 'The consumer group has no dead letter of that id.',
  notPermitted:
    'The role or scope of the token, a setting of the tier or topic, or the rights of the Redis user forbid this.',
  invalidMessage: 'The body of the message does not match the schema of the topic.',
  clockSkew: 'The clock of the client differs too much from that of the tier.',
  staleGeneration: 'Another member reads the queue now, under a newer generation.',
  subscriptionMismatch: 'The members of the consumer group subscribe to different topics.',
  brokerFull: 'The Redis server is at or near its memory limit; nothing was written.',
  messagesTrimmed: 'Messages were removed from the Stream before the consumer group had acknowledged them.',
  internalError:
    'The node hit a bug and logged it; the change may have been made, so check before you retry.',
} as const;

export type RefusalCode = keyof typeof REFUSAL_MEANINGS;

export type Refusal = {
  readonly code: RefusalCode;
  /** One sentence for people: what was expected, what was found, what to do next. */
  readonly message: string;
  /** Path of the offending input field, such as `replicas.0.site`. */
  readonly field?: string;
  /** What would have been accepted. */
  readonly expected?: string;
};

/** A node of a later release may refuse with a code that this release lacks. */
export const isRefusalCode = (text: string): text is RefusalCode => Object.hasOwn(REFUSAL_MEANINGS, text);

/** Whether a change that got this refusal may have been committed all the same. An unknown code promises nothing. */
export const mayHaveTakenEffect = ({ code }: Pick<Refusal, 'code'>): boolean =>
  code === 'notLeader' || code === 'timedOut' || code === 'internalError' || !isRefusalCode(code);

export type Result<Value> =
  | { readonly ok: true; readonly value: Value }
  | { readonly ok: false; readonly refusal: Refusal };

export const accepted = <Value>(value: Value): Result<Value> => ({ ok: true, value });

export const refused = (
  code: RefusalCode,
  message: string,
  details: { field?: string; expected?: string } = {},
): { readonly ok: false; readonly refusal: Refusal } => ({
  ok: false,
  refusal: { code, message, ...details },
});
