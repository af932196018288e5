/**
 * The RocketMQ listener: NameServer and Controller on one port of every node. Brokers register and send
 * heartbeats, clients ask for routes, and operators' tools read and change settings. Queries are answered
 * from applied state. Changes are submitted to the node, and brokers' heartbeats go to it as evidence.
 */

import { createServer, type Server, type Socket } from 'node:net';
import { auditedName } from '../../core/access/audit.ts';
import { assert } from '../../core/primitives/assert.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import type { Account } from '../../net/inbound/budget.ts';
import { Entrance } from '../../net/inbound/entrance.ts';
import { REQUEST, RESPONSE } from '../wire/codes.ts';
import { IDLE_MS, RemotingConnection } from '../wire/connection.ts';
import { REMOTING_LIMITS } from '../wire/limits.ts';
import { Admission } from './admission.ts';
import { failure, notSupported, type RemotingAnswer } from './answer.ts';
import { canonicalHost } from './broker-hosts.ts';
import {
  type Channel,
  createListenerView,
  type ListenerCommand,
  type NowOrLater,
  type RemotingCall,
  type RocketmqListenerView,
} from './command.ts';
import { assignQueues } from './commands/assignment.ts';
import {
  deleteKeyValue,
  getControllerConfiguration,
  getKeyValue,
  getKeyValues,
  getNameServerConfiguration,
  putKeyValue,
  updateControllerConfiguration,
  updateNameServerConfiguration,
} from './commands/configuration.ts';
import {
  applyBrokerId,
  brokerHeartbeat,
  getNextBrokerId,
  registerControlledBroker,
} from './commands/controlled-brokers.ts';
import {
  alterSyncStateSet,
  cleanBrokerData,
  electMaster,
  getMetadataInfo,
  getReplicaInfo,
  getSyncStateData,
} from './commands/controller.ts';
import { getReplicationState, pulse } from './commands/plug-in.ts';
import { shareRates } from './commands/rates.ts';
import { queryDataVersion, registerBroker, unregisterBroker } from './commands/registration.ts';
import {
  getAllTopics,
  getClusterInfo,
  getMemberGroup,
  getRoute,
  getSystemTopics,
  getTopicsByCluster,
  UNIT_TOPIC_LISTS,
} from './commands/routes.ts';
import { addWritePermission, deleteTopic, registerTopic, wipeWritePermission } from './commands/topics.ts';
import { foreignProtocolOf, type RocketmqListenerOptions, type RocketmqListenerPorts } from './ports.ts';
import { checkSignature, permissionOf } from './signatures.ts';

/** The request handlers, by request code. Any other code is answered as not supported. */
export const COMMANDS: ReadonlyMap<number, ListenerCommand> = new Map(
  [
    addWritePermission,
    alterSyncStateSet,
    applyBrokerId,
    assignQueues,
    shareRates,
    getReplicationState,
    brokerHeartbeat,
    cleanBrokerData,
    deleteKeyValue,
    deleteTopic,
    electMaster,
    getAllTopics,
    getClusterInfo,
    getControllerConfiguration,
    getKeyValue,
    getKeyValues,
    getMemberGroup,
    getMetadataInfo,
    getNameServerConfiguration,
    getNextBrokerId,
    getReplicaInfo,
    getRoute,
    getSyncStateData,
    getSystemTopics,
    getTopicsByCluster,
    pulse,
    putKeyValue,
    queryDataVersion,
    registerBroker,
    registerControlledBroker,
    registerTopic,
    unregisterBroker,
    updateControllerConfiguration,
    updateNameServerConfiguration,
    wipeWritePermission,
    ...UNIT_TOPIC_LISTS,
  ].map((command) => [command.code, command]),
);

export function dispatch(call: RemotingCall): NowOrLater<RemotingAnswer> {
  const command = COMMANDS.get(call.request.code);
  return command === undefined ? notSupported(call.request.code) : command.run(call);
}

/**
 * Checks the rate, the address and the signature of a request. Returns the refusal, or null. `isOperator` says whether
 * the connection comes from `rocketmq.operatorRanges`.
 */
function refusalOf(
  call: RemotingCall,
  isOperator: boolean,
  { guard }: RocketmqListenerPorts,
): NowOrLater<RemotingAnswer> | null {
  const {
    listener,
    channel: { host },
    request,
  } = call;
  const { signatures, self } = listener.options;
  const busy = (why: string): Promise<RemotingAnswer> =>
    guard.rates.pause().then(() => failure(RESPONSE.systemBusy, why));
  const listed = permissionOf(request);
  const excess = guard.rates.takeForAddress(host, listed === 'register' ? 'broker' : 'client');
  if (excess !== null) return busy(excess);
  const command = COMMANDS.get(request.code);
  if (command === undefined || (isOperator && signatures == null)) return null;
  const action = command.operatorAction?.(call) ?? null;
  if (action !== null && !isOperator) {
    guard.onRefusedLogin(host, `a request to ${action} from outside rocketmq.operatorRanges`);
    return failure(
      RESPONSE.noPermission,
      `${host} may not ${action}: it is outside rocketmq.operatorRanges of node ${self}. Run the command on a host in these ranges.`,
    );
  }
  // A stock broker registers a single topic without saying who it is. Where brokers sign, its account is enough for that.
  const isCoveredByBrokers =
    request.code === REQUEST.registerTopicInNamesrv && signatures?.requiredFor.has('register') === true;
  const needsOperator = action !== null && !isCoveredByBrokers;
  const account = checkSignature(signatures, needsOperator ? 'operate' : listed, request);
  if (!account.ok) {
    guard.onRefusedLogin(host, account.refusal.message, { operation: action ?? `request ${request.code}` });
    return failure(RESPONSE.noPermission, `${self} refused ${host}: ${account.refusal.message}`);
  }
  const ofAccount =
    account.value === null || listed === 'register' ? null : guard.rates.takeForToken(account.value);
  return ofAccount === null ? null : busy(ofAccount);
}

/**
 * Requests up to this size, such as lookups and heartbeats, are served even if the listener's memory budget is used up.
 * Their number is bounded.
 */
const SMALL_REQUEST_BYTES = 1_024;
const BUSY = failure(
  RESPONSE.systemBusy,
  'too many large requests are under way on this node; try again shortly',
);

/** Runs a request. A large one counts towards the listener's memory budget until it is answered. */
function withinBudget(
  bytes: number,
  { guard }: RocketmqListenerPorts,
  run: () => NowOrLater<RemotingAnswer>,
): NowOrLater<RemotingAnswer> {
  if (bytes <= SMALL_REQUEST_BYTES) return run();
  const release = guard.budget.reserve(bytes);
  if (release === null) return BUSY;
  let answer: NowOrLater<RemotingAnswer> | undefined;
  try {
    answer = run();
    return answer;
  } finally {
    if (answer instanceof Promise) answer.then(release, release);
    else release();
  }
}

/** The fields by which operators' requests name what they change. */
const TARGET_FIELDS = ['clusterName', 'brokerName', 'topic', 'namespace', 'key'];

/** Runs a request. An operator's is audited, and any other has to come from the broker that it names. */
function dispatchAudited(
  call: RemotingCall,
  bytes: number,
  admission: Admission,
  ports: RocketmqListenerPorts,
): NowOrLater<RemotingAnswer> {
  const { listener, channel, request } = call;
  const operation = COMMANDS.get(request.code)?.operatorAction?.(call) ?? null;
  if (operation === null)
    return withinBudget(bytes, ports, () => admission.admit(call, () => dispatch(call)));
  const answer = withinBudget(bytes, ports, () => dispatch(call));
  const { signatures } = listener.options;
  const account = checkSignature(signatures, 'operate', request);
  const who = account.ok ? account.value : null;
  const actor = { who, role: signatures?.accounts.get(who ?? '')?.role ?? null, address: channel.host };
  const target = TARGET_FIELDS.flatMap((name) => request.fields.get(name) ?? [])
    .map(auditedName)
    .join(' ');
  return Promise.resolve(answer).then((given) => {
    ports.guard.audit({
      ...actor,
      operation,
      target,
      outcome: given.code === RESPONSE.success ? 'done' : 'failed',
    });
    return given;
  });
}

export type RocketmqListener = {
  /** Starts to listen and returns the port; 0 takes a free one. Rejects when the port is taken. */
  listen(at: { readonly host: string; readonly port: number }): Promise<number>;
  /** Ends all connections and stops listening. */
  close(): Promise<void>;
};

const CONNECTION_BOUNDS = {
  frameBytes: REMOTING_LIMITS.frameBytes,
  outgoingBytes: LIMITS.rocketmqOutgoingBytes,
  served: LIMITS.rocketmqRequestsServed,
  asked: 0,
  idleMs: IDLE_MS,
} as const;

function assertLargestFrameFits(): void {
  const { frameBytes } = REMOTING_LIMITS;
  assert(frameBytes <= LIMITS.rocketmqIncomingBytes, 'the largest frame fits into the bytes that may wait');
}

export function createRocketmqListener(
  options: RocketmqListenerOptions,
  ports: RocketmqListenerPorts,
): RocketmqListener {
  assertLargestFrameFits();
  const listener = createListenerView(options, ports);
  const admission = new Admission(listener, ports);
  const addressOf = ({ remoteAddress = '', remotePort }: Socket): string => joined(remoteAddress, remotePort);
  let channels = 0;
  const entrance = new Entrance({
    tls: options.tls ?? null,
    guard: ports.guard,
    serve: (stream, account) => {
      channels += 1;
      return serve({ listener, admission, ports }, stream, account, channels);
    },
    admitsPlain: (socket, firstByte) => {
      const stranger = foreignProtocolOf(firstByte);
      if (stranger !== null) ports.onTurnedAway(addressOf(socket), { why: 'stranger', stranger });
      return stranger === null;
    },
    onRefused: (socket, refusal) => ports.onTurnedAway(addressOf(socket), refusal),
  });
  const server = createServer({ noDelay: true }, (socket) => entrance.accept(socket));
  return {
    async listen({ host, port }) {
      const bound = await listening(server, host, port);
      server.on('error', (error) => ports.onBug(error, 'accept'));
      return bound;
    },
    close() {
      const closed = new Promise<void>((resolve) => {
        if (server.listening) server.close(() => resolve());
        else resolve();
      });
      entrance.close();
      return closed;
    },
  };
}

type Served = {
  readonly listener: RocketmqListenerView;
  readonly admission: Admission;
  readonly ports: RocketmqListenerPorts;
};

function serve(
  { listener, admission, ports }: Served,
  socket: Socket,
  account: Account,
  id: number,
): RemotingConnection {
  const host = canonicalHost(socket.remoteAddress ?? '') ?? '';
  const address = joined(host, socket.remotePort);
  const isOperator = ports.isOperator(host);
  const connection: RemotingConnection = new RemotingConnection(socket, CONNECTION_BOUNDS, {
    onRequest: (request, keptBytes) => {
      account.requested();
      const call = { listener, channel, request };
      return refusalOf(call, isOperator, ports) ?? dispatchAudited(call, keptBytes, admission, ports);
    },
    onTraffic: account.measure,
    onSlowReader: () => account.cut('slowReader'),
    passesOver: (request, frameBytes) => {
      ports.onLongRequest(frameBytes);
      // A signature covers the whole body.
      if (listener.options.signatures?.requiredFor.has('register') === true) return false;
      const begun = { listener, channel, request };
      const passesOver =
        admission.needsNoSignature(begun) && COMMANDS.get(request.code)?.passesOver?.(begun) === true;
      if (passesOver) ports.onPassedOver();
      return passesOver;
    },
    onBug: (error, request) => ports.onBug(error, String(request.code)),
    onEnd: (end) => {
      for (const broker of listener.knownBrokers.closed(id)) listener.failingMasters.connectionClosed(broker);
      if (end.kind === 'malformed') ports.onTurnedAway(address, { why: 'malformed', problem: end.problem });
    },
  });
  const channel: Channel = {
    id,
    host,
    siteByAddress: listener.idcOfAddress(host),
    cameInAt: joined(socket.localAddress ?? '', socket.localPort),
    isOpen: () => !socket.destroyed,
    closeSoon: (why) => void setImmediate(() => connection.close(why)),
  };
  return connection;
}

function listening(server: Server, host: string, port: number): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen({ host, port }, () => {
      server.removeListener('error', reject);
      const bound = server.address();
      resolve(bound === null || typeof bound === 'string' ? port : bound.port);
    });
  });
}

/** `host:port` as RocketMQ writes and splits it: at the last colon, without brackets. */
function joined(host: string, port: number | undefined): string {
  const bare = host.startsWith('::ffff:') ? host.slice('::ffff:'.length) : host;
  return `${bare}:${port ?? 0}`;
}
