/**
 * The RocketMQ listener: NameServer and Controller on one port of every node. Brokers register and send
 * heartbeats, clients ask for routes, and operators' tools read and change settings. Queries are answered
 * from applied state. Changes are submitted to the node, and brokers' heartbeats go to it as evidence.
 */

import { createServer, type Server, type Socket } from 'node:net';
import type { Account } from '../../connections/budget.ts';
import { assert } from '../../core/primitives/assert.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { RESPONSE } from '../wire/codes.ts';
import { IDLE_MS, RemotingConnection } from '../wire/connection.ts';
import { REMOTING_LIMITS } from '../wire/limits.ts';
import { type Answer, failure, notSupported } from './answer.ts';
import {
  type Call,
  type Channel,
  createListenerView,
  type ListenerCommand,
  type ListenerView,
  type NowOrLater,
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
import { Entrance } from './entrance.ts';
import type { RocketmqListenerOptions, RocketmqListenerPorts } from './ports.ts';

/** The request handlers, by request code. Any other code is answered as not supported. */
export const COMMANDS: ReadonlyMap<number, ListenerCommand> = new Map(
  [
    addWritePermission,
    alterSyncStateSet,
    applyBrokerId,
    assignQueues,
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

export function dispatch(call: Call): NowOrLater<Answer> {
  const command = COMMANDS.get(call.request.code);
  return command === undefined ? notSupported(call.request.code) : command.run(call);
}

/** Checks a request from outside `rocketmq.operatorRanges`. Returns the refusal, or null if anybody may send it. */
function refuseOperatorAction(call: Call, { guard }: RocketmqListenerPorts): Answer | null {
  const action = COMMANDS.get(call.request.code)?.operatorAction?.(call) ?? null;
  if (action === null) return null;
  const { host } = call.channel;
  guard.onRefusedLogin(host, `a request to ${action} from outside rocketmq.operatorRanges`);
  return failure(
    RESPONSE.noPermission,
    `${host} may not ${action}: it is outside rocketmq.operatorRanges of node ${call.listener.options.self}. Run the command on a host in these ranges.`,
  );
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
function dispatchWithinBudget(
  call: Call,
  bytes: number,
  { guard }: RocketmqListenerPorts,
): NowOrLater<Answer> {
  if (bytes <= SMALL_REQUEST_BYTES) return dispatch(call);
  const release = guard.budget.reserve(bytes);
  if (release === null) return BUSY;
  let answer: NowOrLater<Answer> | undefined;
  try {
    answer = dispatch(call);
    return answer;
  } finally {
    if (answer instanceof Promise) answer.then(release, release);
    else release();
  }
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
  const shared: Shared = { listener, ports, entrance: new Entrance(options.tls ?? null), sockets: new Set() };
  let nextChannel = 1;
  const server = createServer({ noDelay: true }, (socket) => {
    accept(shared, socket, nextChannel);
    nextChannel += 1;
  });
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
      for (const socket of shared.sockets) socket.destroy();
      return closed;
    },
  };
}

type Shared = {
  readonly listener: ListenerView;
  readonly ports: RocketmqListenerPorts;
  readonly entrance: Entrance;
  readonly sockets: Set<Socket>;
};

/**
 * Accepts a connection, which counts towards the listener's connection and memory limits at once. A TLS handshake
 * counts as a partly received request.
 */
function accept(shared: Shared, socket: Socket, id: number): void {
  const { ports, entrance, sockets } = shared;
  const address = joined(socket.remoteAddress ?? '', socket.remotePort);
  let open: { readonly stream: Socket; readonly connection: RemotingConnection } | null = null;
  const account = ports.guard.budget.admit(socket, {
    heldBytes: () => open?.connection.heldBytes() ?? 0,
    awaitsRest: () => open?.connection.awaitsRest() ?? socket.bytesRead > 0,
    unsentBytes: () => open?.stream.writableLength ?? 0,
    carriesTls: () => open !== null && open.stream !== socket,
  });
  if (account === null) return;
  sockets.add(socket);
  socket.once('close', () => sockets.delete(socket));
  entrance.receive(socket, {
    onOpen: (stream) => {
      open = { stream, connection: serve(shared, stream, account, id) };
    },
    onTurnedAway: (reason) => ports.onTurnedAway(address, reason),
  });
}

function serve(
  { listener, ports }: Shared,
  socket: Socket,
  account: Account,
  id: number,
): RemotingConnection {
  const host = socket.remoteAddress ?? '';
  const address = joined(host, socket.remotePort);
  const isOperator = ports.isOperator(host);
  const connection: RemotingConnection = new RemotingConnection(socket, CONNECTION_BOUNDS, {
    onRequest: (request, keptBytes) => {
      account.requested();
      const call = { listener, channel, request };
      const refusal = isOperator ? null : refuseOperatorAction(call, ports);
      return refusal ?? dispatchWithinBudget(call, keptBytes, ports);
    },
    onTraffic: account.measure,
    onSlowReader: () => account.cut('slowReader'),
    passesOver: (request) => {
      const passesOver = COMMANDS.get(request.code)?.passesOver?.({ listener, channel, request }) === true;
      if (passesOver) ports.onPassedOver();
      return passesOver;
    },
    onBug: (error, request) => ports.onBug(error, String(request.code)),
    onEnd: (end) => {
      listener.knownBrokers.closed(id);
      if (end.kind === 'malformed') ports.onTurnedAway(address, { why: 'malformed', problem: end.problem });
    },
  });
  const channel: Channel = {
    id,
    host,
    siteByAddress: listener.idcOfAddress(host),
    cameInAt: joined(socket.localAddress ?? '', socket.localPort),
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
