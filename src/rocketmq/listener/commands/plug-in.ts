/** What the nodes exchange with the plug-in of a broker (`src/plug-in`): its fields in heartbeats, and requests 29003 and 29004. */
import type { PlugInReport } from '../../../core/leader/messages.ts';
import { splitAddress } from '../../../core/primitives/address.ts';
import { groupName } from '../../../core/primitives/identifiers.ts';
import { requiredMembersOf } from '../../../core/state/rocketmq/acknowledgements.ts';
import {
  hurriesWhenGone,
  masterAddressesOf,
  masterBrokerOf,
} from '../../../core/state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../../../core/state/rocketmq/broker-set-state.ts';
import { HANDOVER_LEVEL } from '../../../core/state/rocketmq/brokers.ts';
import { REQUEST, RESPONSE } from '../../wire/codes.ts';
import { encodeSyncStateSet, faultIn, isStopping } from '../../wire/messages/broker.ts';
import { failure, SUCCESS, success } from '../answer.ts';
import { propose, whileCurrent } from '../asking.ts';
import { type BrokerAt, canonicalHost, controllerLinksOf } from '../broker-hosts.ts';
import type { ListenerCommand, RemotingCall } from '../command.ts';
import { flagIn, textIn, wholeIn } from '../names.ts';

const REVISION_THAT_HANDS_OVER = 3;

const isMarked = ({ request }: RemotingCall): boolean => flagIn(request.fields, 'polluxPlugIn') === true;

/** What a heartbeat says about the broker's health. It changes too often to be committed, so it is kept as evidence. */
export function plugInReportIn(call: RemotingCall): PlugInReport {
  const { fields } = call.request;
  const fault = faultIn(fields);
  const offsetsAgeMs = wholeIn(fields, 'polluxOffsetsAgeMs');
  const unreadableMs = wholeIn(fields, 'polluxUnreadableMs');
  const untestedRelease = /^[\w.]{1,32}$/.exec(textIn(fields, 'polluxUntestedRelease'))?.[0];
  return {
    ...(untestedRelease !== undefined && { untestedRelease }),
    ...(fault !== null && { fault }),
    ...(isStopping(fields) && { isStopping: true }),
    ...(isMarked(call) && !fields.has('polluxRevision') && { isOutdated: true }),
    ...(offsetsAgeMs !== null && offsetsAgeMs >= 0 && { offsetsAgeMs }),
    ...(unreadableMs !== null && unreadableMs >= 0 && { unreadableMs }),
  };
}

/**
 * Commits what a heartbeat says about the broker's plug-in, and returns null if there is nothing to commit. The running
 * plug-in marks every heartbeat, so the first heartbeat after a restart also shows that the plug-in is gone. If the
 * proposal fails, the next heartbeat repeats it.
 */
export function notePlugIn(call: RemotingCall, { name }: BrokerSet, broker: Broker): Promise<unknown> | null {
  const { listener, request } = call;
  const hasPlugIn = isMarked(call);
  const minInSyncReplicas = Math.max(0, wholeIn(request.fields, 'minInSyncReplicas') ?? 0);
  const handsOver =
    hasPlugIn &&
    (wholeIn(request.fields, 'polluxRevision') ?? 0) >= REVISION_THAT_HANDS_OVER &&
    listener.nodeApi.state().featureLevel >= HANDOVER_LEVEL;
  const isHandoverKnown = handsOver === (broker.handsOver === true);
  const isKnown = hasPlugIn
    ? broker.hasPlugIn === true && broker.minInSyncReplicas === minInSyncReplicas
    : broker.hasPlugIn === undefined;
  if ((isKnown && isHandoverKnown) || !listener.gate.isCurrent()) return null;
  const facts = {
    ...(hasPlugIn ? { hasPlugIn, minInSyncReplicas } : { hasPlugIn: null, minInSyncReplicas: null }),
    ...(!isHandoverKnown && { handsOver: handsOver || null }),
  };
  return propose(listener, { type: 'brokerSet.noteBroker', name, brokerId: broker.id, ...facts });
}

/**
 * What a master cannot see on a replication connection. A slave with the plug-in must not join before its copy has been
 * compared. The jar of 0.6.0 checks a request in a slave's name against `brokerHosts`.
 */
function slaveFactsOf(set: BrokerSet): { readonly brokersWithPlugIn: string; readonly brokerHosts: string } {
  const brokers = [...set.brokers.values()].filter(({ address }) => address !== '');
  return {
    brokersWithPlugIn: brokers.flatMap(({ id, hasPlugIn }) => (hasPlugIn ? [id] : [])).join(','),
    brokerHosts: brokers.map(({ id, address }) => `${id}=${splitAddress(address).host}`).join(','),
  };
}

const atController = ({ name }: BrokerSet, broker: Broker): BrokerAt => ({
  name,
  address: broker.address,
  links: controllerLinksOf(broker),
});

/** What a master admits at its replication port: lists such as `2=10.1.0.7,2=10.9.0.1,3=10.2.0.7`. */
function admittedSlavesOf(
  { listener: { hosts } }: RemotingCall,
  set: BrokerSet,
): { readonly admittedHosts: string; readonly keyDigests: string } {
  const listOf = (valuesOf: (broker: BrokerAt) => readonly string[]): string =>
    [...set.brokers.values()]
      .flatMap((broker) => valuesOf(atController(set, broker)).map((value) => `${broker.id}=${value}`))
      .join(',');
  return {
    admittedHosts: listOf((broker) => hosts.hostsOf(broker)),
    keyDigests: listOf((broker) => [hosts.keyDigestOf(broker) ?? []].flat()),
  };
}

/** To whom a replaced master may forward, and whether a stopping one has reason to wait. */
function handoverFactsOf(
  { listener, request }: RemotingCall,
  set: BrokerSet,
): Record<string, string | boolean> {
  const ids = [...set.brokers.values()].flatMap(({ id, handsOver }) => (handsOver ? id : []));
  const successors = set.syncStateSet.flatMap((id) =>
    id !== set.master && ids.includes(id) ? (set.brokers.get(id)?.address ?? []) : [],
  );
  // A master that has been replaced already has to wait until it is told of that.
  const isReplaced = set.master !== null && set.master !== wholeIn(request.fields, 'brokerId');
  return {
    ...(successors.length > 0 && { successors: successors.join(',') }),
    ...(ids.length > 0 && { brokersThatHandOver: ids.join(',') }),
    ...(hurriesWhenGone(set) && set.brokers.size > 1 && { wantsPulses: true }),
    ...(isStopping(request.fields) && { hasSuccessor: isReplaced || listener.nodeApi.canHandOver(set.name) }),
  };
}

const REPORTED_HOSTS = 8;

/** Passes on the hosts that a master has refused at its replication port. */
function noteRefusedHosts(
  { listener, request: { fields } }: RemotingCall,
  set: BrokerSet,
  master: Broker,
): void {
  const why = `it connected to the replication port of ${master.address}, but is no slave of ${set.name}. If it is a slave's second address, make it that slave's brokerIP2. If it is a slave's NAT gateway, give that slave this release's plug-in`;
  for (const text of textIn(fields, 'refusedHosts').split(',', REPORTED_HOSTS)) {
    const host = canonicalHost(text);
    if (host !== null) listener.onRefusedHost(host, why);
  }
}

/**
 * 29003, once a second from each plug-in to every node: the committed sync state set, the master's replication address,
 * the members that the policy requires, and whether the epoch is unclean. Unlike the answer to a registration, it names
 * the epoch of that address. During a handover the plug-in asks more often, and takes its next role from the answer.
 */
export const getReplicationState: ListenerCommand = {
  code: REQUEST.getReplicationState,
  run: whileCurrent((call) => {
    const { fields } = call.request;
    const state = call.listener.nodeApi.state();
    const set = state.brokerSets.get(groupName(textIn(fields, 'brokerName')));
    const broker = set?.brokers.get(wholeIn(fields, 'brokerId') ?? 0);
    if (set === undefined || broker === undefined)
      return failure(
        RESPONSE.controllerBrokerMetadataNotExist,
        'no broker with that brokerName and brokerId is known',
      );
    noteRefusedHosts(call, set, broker);
    const isSlave = set.master !== null && set.master !== broker.id;
    const master = isSlave ? masterAddressesOf(state, set.name, broker.address) : null;
    const answer = {
      masterEpoch: set.masterEpoch,
      masterBrokerId: set.master,
      masterAddress: masterBrokerOf(set)?.address || null,
      haServerAddr: master?.haAddress ?? null,
      requiredMembers: requiredMembersOf(set, broker).join(','),
      ...slaveFactsOf(set),
      ...admittedSlavesOf(call, set),
      ...handoverFactsOf(call, set),
      ...(set.uncleanEpoch !== undefined && { uncleanEpoch: true }),
    };
    return success(answer, encodeSyncStateSet(set));
  }),
};

/** 29004, one-way and ten times a second from a master's plug-in to every node. */
export const pulse: ListenerCommand = {
  code: REQUEST.pulse,
  run: ({ listener: { nodeApi }, request: { fields } }) => {
    const set = nodeApi.state().brokerSets.get(groupName(textIn(fields, 'brokerName')));
    const address = set?.brokers.get(wholeIn(fields, 'brokerId') ?? 0)?.address;
    if (set !== undefined && address !== undefined)
      nodeApi.brokerHeard({
        what: 'pulse',
        cluster: set.cluster,
        name: set.name,
        address,
      });
    return SUCCESS;
  },
};
