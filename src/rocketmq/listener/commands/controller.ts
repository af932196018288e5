/**
 * What a controller does for broker sets that exist: elections, sync state sets, queries and clean-up.
 * Brokers get their ids and register their addresses in controlled-brokers.ts.
 */
import { splitAddress } from '../../../core/primitives/address.ts';
import { groupName } from '../../../core/primitives/identifiers.ts';
import {
  claimsToBeMaster,
  formerMasterEpoch,
  masterBrokerOf,
} from '../../../core/state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../../../core/state/rocketmq/broker-set-state.ts';
import { REQUEST, RESPONSE } from '../../wire/codes.ts';
import { read } from '../../wire/damage.ts';
import { decodeBrokerNames, decodeSyncStateSet, encodeSyncStateSet } from '../../wire/messages/broker.ts';
import { jsonBody } from '../../wire/parse.ts';
import type { FieldValue } from '../../wire/remoting-command.ts';
import {
  controllerRefusal,
  failure,
  type RemotingAnswer,
  refusalAnswer,
  SUCCESS,
  success,
  successBody,
  unreadable,
} from '../answer.ts';
import { askLeader, propose, whileCurrent } from '../asking.ts';
import type { ListenerCommand, RemotingCall, RocketmqListenerView } from '../command.ts';
import { brokerNameIn, flagIn, setNames, textIn, wholeIn } from '../names.ts';

type Values = Readonly<Record<string, FieldValue>>;

/**
 * The response fields that name the master. Empty while the set has no master or its address is unknown, because
 * brokers misread an id without an address.
 */
function masterFields(set: BrokerSet): Values {
  const master = masterBrokerOf(set);
  return master === null || master.address === ''
    ? {}
    : { masterBrokerId: master.id, masterAddress: master.address };
}

export const masterAndEpochs = (set: BrokerSet): Values => ({
  ...masterFields(set),
  masterEpoch: set.masterEpoch,
  syncStateSetEpoch: set.syncStateSetEpoch,
});

/**
 * The set as RocketMQ's BrokerMemberGroup. Addresses are keyed by the id that the controller gave each broker, not by
 * the id in routes, where the master is 0.
 */
const memberGroup = ({ brokers, cluster, name }: BrokerSet) => ({
  brokerAddrs: Object.fromEntries(
    [...brokers.values()].filter(({ address }) => address !== '').map(({ id, address }) => [id, address]),
  ),
  brokerName: name,
  cluster,
});

const isDesignated = (fields: RemotingCall['request']['fields']): boolean =>
  flagIn(fields, 'designateElect') ?? false;

/** 1002: a broker that found no master asks to become master, or an operator's tool names one. */
export const electMaster: ListenerCommand = {
  code: REQUEST.controllerElectMaster,
  operatorAction: ({ request }) => (isDesignated(request.fields) ? 'designate a master' : null),
  run: async ({ listener, channel, request: { fields } }: RemotingCall): Promise<RemotingAnswer> => {
    const brokerName = textIn(fields, 'brokerName');
    // Tools may leave the cluster out; the name alone is unique.
    const known = listener.nodeApi.state().brokerSets.get(groupName(brokerName));
    const names = setNames(textIn(fields, 'clusterName') || (known?.cluster ?? ''), brokerName);
    if (!names.ok) return refusalAnswer(names.refusal);
    const asked = wholeIn(fields, 'brokerId') ?? NOT_DESIGNATED;
    const brokerId = asked > 0 ? asked : null;
    const designated = isDesignated(fields);
    const done = await askLeader(listener, {
      kind: 'electMaster',
      ...names.value,
      brokerId,
      designated,
      unsafe: false,
      by: designated ? `a tool at ${channel.host}` : `broker ${brokerId ?? ''} at ${channel.host}`,
    });
    if (!done.ok) {
      const failed =
        brokerId === null ? RESPONSE.controllerMasterNotAvailable : RESPONSE.controllerElectMasterFailed;
      return controllerRefusal(done.refusal, ELECTION_CODES, failed);
    }
    const set = listener.nodeApi.state().brokerSets.get(names.value.name);
    if (set === undefined || set.master === null)
      return failure(RESPONSE.controllerElectMasterFailed, 'the broker set has no master');
    // This code counts as success: the master stays, and brokers read the same fields and body.
    if (!done.value.changed) {
      return {
        ...success(masterAndEpochs(set), encodeSyncStateSet(set)),
        code: RESPONSE.controllerMasterStillExist,
      };
    }
    // Brokers read the member group from the key `brokerMemberGroup`, but tools read it from the top level.
    const group = memberGroup(set);
    const body = { ...group, brokerMemberGroup: group, syncStateSet: set.syncStateSet };
    return success(masterAndEpochs(set), jsonBody(body));
  },
};

/** The broker id of a request that names none. */
const NOT_DESIGNATED = -1;
const ELECTION_CODES = { unknownBrokerSet: RESPONSE.controllerBrokerNeedToBeRegistered } as const;

const FAILED = RESPONSE.controllerAlterSyncStateSetFailed;

/**
 * 1001: a master reports which brokers hold everything that it acknowledges. It may do so in its own epoch
 * only. A deposed master gets an error. It never gets its successor's sync state set, because it would then
 * wait for those brokers.
 */
export const alterSyncStateSet: ListenerCommand = {
  code: REQUEST.controllerAlterSyncStateSet,
  run: async ({ listener, request: { fields, body } }) => {
    const name = groupName(textIn(fields, 'brokerName'));
    const wanted = decodeSyncStateSet(body);
    if (wanted.kind === 'damaged') return unreadable(wanted.damage);
    const masterBrokerId = wholeIn(fields, 'masterBrokerId');
    const masterEpoch = wholeIn(fields, 'masterEpoch');
    if (masterBrokerId === null || masterEpoch === null)
      return failure(RESPONSE.controllerInvalidRequest, 'masterBrokerId and masterEpoch are needed');
    const cluster = listener.nodeApi.state().brokerSets.get(name)?.cluster;
    if (cluster === undefined) return failure(FAILED, `no broker set ${name} is known`);
    const done = await askLeader(listener, {
      kind: 'alterSyncStateSet',
      cluster,
      name,
      masterBrokerId,
      masterEpoch,
      ...wanted.value,
    });
    if (!done.ok) return controllerRefusal(done.refusal, {}, FAILED);
    const set = listener.nodeApi.state().brokerSets.get(name);
    if (set === undefined) return failure(FAILED, `the broker set ${name} was cleaned away`);
    if (set.master !== masterBrokerId || set.masterEpoch !== masterEpoch)
      return failure(
        RESPONSE.controllerFencedMasterEpoch,
        `the master epoch of ${name} is ${set.masterEpoch} by now`,
      );
    return success({ newSyncStateSetEpoch: set.syncStateSetEpoch }, encodeSyncStateSet(set));
  },
};

/** No broker has this id, so a sync state set that contains it is never complete. */
const NO_BROKER = 0;
const NONE = { brokerId: NO_BROKER, epoch: 0 } as const;

/** Whether a connection from `host` may be this broker's. False if only other brokers of the set are on that host. */
function mayBeOf(broker: Broker, host: string, { brokers }: BrokerSet): boolean {
  const isThere = ({ address }: Broker): boolean => splitAddress(address).host === host;
  return isThere(broker) || ![...brokers.values()].some(isThere);
}

/**
 * The answer that stops an old master which may not know of its successor. It names the old master's own
 * epoch and a sync state set that can never be complete, so the old master acknowledges nothing from then on.
 * Only the master of that epoch reads the set. Null for any other broker, and for a connection that already
 * got this answer: a new master that the leader cannot notify depends on the true answer, so no connection
 * may be denied it for ever.
 */
function stoppingAnswer({ listener, channel }: RemotingCall, set: BrokerSet): RemotingAnswer | null {
  const state = listener.nodeApi.state();
  const said = listener.knownBrokers.saidOn(channel.id, set.name);
  // Before its first heartbeat a connection does not show which broker it belongs to.
  const { brokerId, epoch } = said ?? formerMasterEpoch(state, set) ?? NONE;
  const old = set.brokers.get(brokerId);
  if (old === undefined || epoch >= set.masterEpoch || !claimsToBeMaster(state, set, old)) return null;
  // A master with `handsOver` steps down safely, and needs the true answer to forward its held sends.
  if (old.handsOver) return null;
  if (said === null && !mayBeOf(old, channel.host, set)) return null;
  // A guess at the connection's broker may name the wrong epoch, so it is tracked separately: the old master still gets
  // this answer once it is identified.
  const given = said === null ? listener.stoppedByGuess : listener.stopped;
  if (given.get(channel) === set.masterEpoch) return null;
  given.set(channel, set.masterEpoch);
  const { syncStateSetEpoch } = set;
  return success(
    { masterEpoch: epoch },
    encodeSyncStateSet({ syncStateSet: [NO_BROKER, brokerId], syncStateSetEpoch }),
  );
}

/** Reports a poll (1004) to the node, which measures how often the broker on this connection polls for its role. */
function notePoll({ listener, channel }: RemotingCall, { cluster, name, brokers }: BrokerSet): void {
  const address = brokers.get(listener.knownBrokers.saidOn(channel.id, name)?.brokerId ?? NO_BROKER)?.address;
  if (address !== undefined)
    listener.nodeApi.brokerHeard({ cluster, name, address, channel: channel.id, what: 'polled' });
}

/** 1004: who the master of a set is. Every broker asks, by default every five seconds, in case it missed a role change. */
export const getReplicaInfo: ListenerCommand = {
  code: REQUEST.controllerGetReplicaInfo,
  run: whileCurrent((call) => {
    const name = groupName(textIn(call.request.fields, 'brokerName'));
    const set = call.listener.nodeApi.state().brokerSets.get(name);
    if (set === undefined) {
      return failure(RESPONSE.controllerBrokerMetadataNotExist, `no broker set ${name} is known`);
    }
    notePoll(call, set);
    const answer = success({ ...masterFields(set), masterEpoch: set.masterEpoch }, encodeSyncStateSet(set));
    return stoppingAnswer(call, set) ?? answer;
  }),
};

/** 1006: masters and sync state sets, for operators' tools. */
export const getSyncStateData: ListenerCommand = {
  code: REQUEST.controllerGetSyncStateData,
  run: whileCurrent(({ listener, request }) => {
    const names = request.body.length === 0 ? read([]) : decodeBrokerNames(request.body);
    if (names.kind === 'damaged') return unreadable(names.damage);
    if (names.value.length === 0) return failure(RESPONSE.systemError, 'not set any response code');
    const { brokerSets } = listener.nodeApi.state();
    const replicasInfoTable = Object.fromEntries(
      [...new Set(names.value)].flatMap((name) => {
        const set = brokerSets.get(groupName(name));
        return set === undefined ? [] : [[name, replicasInfo(listener, set)]];
      }),
    );
    return successBody(jsonBody({ replicasInfoTable }));
  }),
};

function replicasInfo(listener: RocketmqListenerView, set: BrokerSet): object {
  const { cluster, name, brokers, masterEpoch, syncStateSet, syncStateSetEpoch } = set;
  const view = ({ id, address }: Broker): object => ({
    brokerName: name,
    brokerId: id,
    brokerAddress: address,
    alive: listener.knownBrokers.isAlive({ cluster, name, address }),
  });
  const all = [...brokers.values()];
  return {
    ...masterFields(set),
    masterEpoch,
    syncStateSetEpoch,
    inSyncReplicas: all.filter(({ id }) => syncStateSet.includes(id)).map(view),
    notInSyncReplicas: all.filter(({ id }) => !syncStateSet.includes(id)).map(view),
  };
}

const GROUP = 'pollux';

/**
 * 1005: where a broker sends requests for the controller's leader. Every node names itself. It answers queries from its
 * own state and passes changes on to the leader. So a broker keeps the address that it has just reached, also behind
 * address translation, and need not search when the leader changes. A node that cannot confirm that its state is up to
 * date names nobody, and brokers try the next one.
 */
export const getMetadataInfo: ListenerCommand = {
  code: REQUEST.controllerGetMetadataInfo,
  run: whileCurrent(({ listener: { options, nodeApi }, channel }) => {
    const { leader, role } = nodeApi.status();
    return success({
      group: GROUP,
      controllerLeaderId: leader ?? options.self,
      controllerLeaderAddress: options.advertised ?? channel.cameInAt,
      isLeader: role === 'leader',
      peers: options.peers.map(({ node, address }) => `${node}:${address};`).join(''),
    });
  }),
};

const REFUSED = RESPONSE.controllerInvalidCleanBrokerMetadata;

/**
 * 1011: an operator removes brokers, or a whole set. A set with a master, and brokers whose heartbeats arrive
 * here, are removed only with `isCleanLivingBroker`.
 */
export const cleanBrokerData: ListenerCommand = {
  code: REQUEST.cleanBrokerData,
  operatorAction: () => 'remove brokers',
  run: whileCurrent(
    async ({ listener, channel, request: { fields } }: RemotingCall): Promise<RemotingAnswer> => {
      const name = brokerNameIn(textIn(fields, 'brokerName'));
      if (!name.ok) return refusalAnswer(name.refusal, {}, REFUSED);
      const { brokerSets, inheritedHosts } = listener.nodeApi.state();
      const set = brokerSets.get(name.value);
      if (set === undefined && !inheritedHosts.has(name.value))
        return failure(REFUSED, `no broker set ${name.value} is known`);
      const idsText = textIn(fields, 'brokerControllerIdsToClean').trim();
      const brokerIds =
        idsText === ''
          ? null
          : idsText
              .split(';')
              .filter((id) => id.trim() !== '')
              .map(Number);
      if (brokerIds?.some((id) => !Number.isSafeInteger(id) || id < 1) === true)
        return failure(REFUSED, 'brokerControllerIdsToClean are ids of brokers, separated by semicolons');
      const insists = flagIn(fields, 'isCleanLivingBroker') ?? false;
      const why = insists || set === undefined ? null : whyNotClean(listener, set, brokerIds);
      if (why !== null) return failure(REFUSED, why);
      const takesMaster = set?.master != null && (brokerIds?.includes(set.master) ?? true);
      const done = await propose(listener, {
        type: 'brokerSet.clean',
        name: name.value,
        brokerIds,
        ...(insists && takesMaster && { evenWithMaster: true }),
        by: `a tool at ${channel.host}`,
        wallMs: listener.clock.now().wallMs,
      });
      return done.ok ? SUCCESS : controllerRefusal(done.refusal, CLEAN_CODES, REFUSED);
    },
  ),
};

const CLEAN_CODES = { unknownBrokerSet: REFUSED, invalidReplicas: REFUSED } as const;

function whyNotClean(
  { knownBrokers }: RocketmqListenerView,
  { cluster, name, master, brokers }: BrokerSet,
  brokerIds: readonly number[] | null,
): string | null {
  if (brokerIds === null) {
    return master === null
      ? null
      : `the broker set ${name} has a master, broker ${master}; name the brokers to be cleaned, or insist with -l`;
  }
  for (const id of brokerIds) {
    const address = brokers.get(id)?.address;
    if (address !== undefined && knownBrokers.isAlive({ cluster, name, address }))
      return `broker ${id} of ${name} is alive: its heartbeats arrive from ${address}`;
  }
  return null;
}
