/**
 * A stand-in for a RocketMQ broker in controller mode, because a small machine cannot run a hundred JVMs. It sends a broker's
 * requests to controllers and name servers, answers probes, and takes each new role at once. It stores no messages.
 */
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { REQUEST, RESPONSE, type RequestCode } from '../../../src/rocketmq/wire/codes.ts';
import { RemotingConnection } from '../../../src/rocketmq/wire/connection.ts';
import { decodeSyncStateSet, encodeSyncStateSet } from '../../../src/rocketmq/wire/messages/broker.ts';
import {
  type FieldValue,
  fieldsOf,
  type RemotingCommand,
  type ResponseParts,
} from '../../../src/rocketmq/wire/remoting-command.ts';
import { eventually } from '../../support/eventually.ts';
import type { Idc } from '../../support/ground.ts';
import { BOUNDS, type Body } from '../processes/rocketmq-registrations.ts';

export const CLUSTER = 'mass';
/** Each set has one broker in each IDC, with these ids at the controller. */
const BROKER_IDS = { 'idc-a': 1, 'idc-b': 2 } as const;
/** The periods of `docs/concepts/two-datacentres.md`. Only registrations, which have a megabyte each, keep RocketMQ's default. */
const PERIODS_MS = {
  pulse: 100,
  heartbeat: 1_000,
  role: 1_000,
  leader: 2_000,
  registration: 30_000,
} as const;
const TIMEOUTS_MS = { heartbeat: 3_000, controller: 3_000, registration: 24_000 } as const;
/** The end of the commit log, which is the same at all brokers. */
const MAX_OFFSET = 1_000;
const DEFAULT_ELECTION_PRIORITY = 2_147_483_647;

type Fields = Readonly<Record<string, FieldValue>>;

type StandInPlan = {
  readonly set: string;
  readonly idc: Idc;
  readonly host: string;
  readonly port: number;
  readonly nameServers: readonly string[];
  readonly controllers: readonly string[];
  registrationBody(masterEpoch: number): Body;
};

/** Repeats the work until the process ends. The random start spreads the brokers over the period. */
async function repeat(periodMs: number, work: () => unknown): Promise<never> {
  await pause(Math.random() * periodMs);
  for (;;) await Promise.all([work(), pause(periodMs)]);
}

export class StandInBroker {
  readonly #plan: StandInPlan;
  readonly #id: number;
  readonly #address: string;
  /** At most one connection to each name server and controller. */
  readonly #connections = new Map<string, RemotingConnection>();
  readonly #epochs: number[] = [];
  #leader: string | null = null;
  #masterSinceWallMs: number | null = null;
  /** Null until the pulses are switched for the first time. */
  #sendsPulses: boolean | null = null;

  constructor(plan: StandInPlan) {
    this.#plan = plan;
    this.#id = BROKER_IDS[plan.idc];
    this.#address = `${plan.host}:${plan.port}`;
  }

  /** Null while this broker is a slave. */
  get masterSinceWallMs(): number | null {
    return this.#masterSinceWallMs;
  }

  get #epoch(): number {
    return this.#epochs.at(-1) ?? 0;
  }

  /** A master has the id 0 everywhere but at the controller. */
  get #roleId(): number {
    return this.#masterSinceWallMs === null ? this.#id : 0;
  }

  /** Resolves once the broker has a role, and every name server has accepted its topics. */
  async start(): Promise<void> {
    const { host, port, set } = this.#plan;
    await once(createServer((socket) => this.#speakOn(socket)).listen(port, host), 'listening');
    await eventually(`the controller accepts the broker of ${set}`, async () => {
      await this.#findLeader();
      const claim = { appliedBrokerId: this.#id, registerCheckCode: `${this.#address};1` };
      const identity = { brokerId: this.#id, brokerAddress: this.#address };
      return (
        (await this.#askLeader(REQUEST.controllerApplyBrokerId, claim)) &&
        this.#askLeader(REQUEST.controllerRegisterBroker, identity)
      );
    });
    this.#sendHeartbeats();
    void repeat(PERIODS_MS.heartbeat, () => this.#sendHeartbeats());
    void repeat(PERIODS_MS.leader, () => this.#findLeader());
    await eventually(`the broker of ${set} has a role`, async () => {
      await this.#pollRole();
      return this.#epoch > 0;
    });
    void repeat(PERIODS_MS.role, () => this.#pollRole());
    await eventually(`all name servers accept the broker of ${set}`, () => this.#register());
    void repeat(PERIODS_MS.registration, () => this.#register());
  }

  /**
   * Takes one step towards a set whose master is in idc-a and whose slave is in sync, and tells whether the set is there. No
   * messages are replicated, so a master adds its slave to the sync state set only here.
   */
  async arrange(): Promise<boolean> {
    const info = await this.#pollRole();
    const read = info && decodeSyncStateSet(info.body);
    if (read === null || read.kind === 'damaged') return false;
    const { syncStateSet, syncStateSetEpoch } = read.value;
    const allIds = Object.values(BROKER_IDS);
    const isMaster = this.#masterSinceWallMs !== null;
    if (syncStateSet.length < allIds.length) {
      const header = { masterBrokerId: this.#id, masterEpoch: this.#epoch };
      const body = encodeSyncStateSet({ syncStateSet: allIds, syncStateSetEpoch });
      if (isMaster) await this.#askLeader(REQUEST.controllerAlterSyncStateSet, header, body);
      return false;
    }
    if (this.#plan.idc === 'idc-b') return !isMaster;
    if (!isMaster)
      await this.#askLeader(REQUEST.controllerElectMaster, { brokerId: this.#id, designateElect: true });
    return isMaster;
  }

  /** Switches the pulses of pollux's plug-in on or off. Only a master sends them. */
  setPulses(isOn: boolean): void {
    if (this.#sendsPulses === null) this.#startPulses();
    this.#sendsPulses = isOn;
  }

  #startPulses(): void {
    const { set, controllers } = this.#plan;
    const fields = fieldsOf({ brokerName: set, brokerId: this.#id });
    void repeat(PERIODS_MS.pulse, () => {
      if (!this.#sendsPulses || this.#masterSinceWallMs === null) return;
      for (const controller of controllers)
        this.#connectionTo(controller).tell({ code: REQUEST.pulse, fields });
    });
  }

  /** Takes the first answer that names a leader, so a lost controller does not hold the search up. */
  async #findLeader(): Promise<void> {
    const answers = this.#plan.controllers.map(async (controller) => {
      const answer = await this.#ask(controller, REQUEST.controllerGetMetadataInfo);
      return (
        answer?.fields.get('controllerLeaderAddress') ||
        Promise.reject(new Error(`${controller} names no leader`))
      );
    });
    const found = Promise.any(answers).catch(() => null);
    this.#leader = (await Promise.race([found, pause(PERIODS_MS.leader, null)])) ?? this.#leader;
  }

  #sendHeartbeats(): void {
    const fields = this.#header({
      brokerAddr: this.#address,
      brokerId: this.#id,
      epoch: this.#epoch,
      maxOffset: this.#maxOffset,
      confirmOffset: this.#maxOffset,
      heartbeatTimeoutMills: TIMEOUTS_MS.heartbeat,
      electionPriority: DEFAULT_ELECTION_PRIORITY,
    });
    for (const controller of this.#plan.controllers)
      this.#connectionTo(controller).tell({ code: REQUEST.brokerHeartbeat, fields });
  }

  get #maxOffset(): number {
    return this.#epoch === 0 ? 0 : MAX_OFFSET;
  }

  /** Asks for the set's master, and stands for election if the set has none. */
  async #pollRole(): Promise<RemotingCommand | null> {
    const info = await this.#askLeader(REQUEST.controllerGetReplicaInfo);
    if (info === null) return null;
    const decision = info.fields.get('masterAddress')
      ? info
      : await this.#askLeader(REQUEST.controllerElectMaster, { brokerId: this.#id, designateElect: false });
    if (decision !== null) this.#takeRole(decision);
    return info;
  }

  #takeRole({ fields }: RemotingCommand): void {
    const epoch = Number(fields.get('masterEpoch') ?? 0);
    const master = fields.get('masterAddress');
    if (!master || epoch <= this.#epoch) return;
    const isFirstRole = this.#epoch === 0;
    this.#epochs.push(epoch);
    this.#masterSinceWallMs = master === this.#address ? (this.#masterSinceWallMs ?? Date.now()) : null;
    if (!isFirstRole) void this.#register();
  }

  async #register(): Promise<boolean> {
    const { host, port, nameServers, registrationBody } = this.#plan;
    const { bytes, checksum } = registrationBody(this.#epoch);
    const header = {
      brokerAddr: this.#address,
      haServerAddr: `${host}:${port + 1}`,
      brokerId: this.#roleId,
      bodyCrc32: checksum,
      compressed: false,
      enableActingMaster: false,
    };
    const answers = await Promise.all(
      nameServers.map((server) => this.#ask(server, REQUEST.registerBroker, header, bytes)),
    );
    return !answers.includes(null);
  }

  #answer(request: RemotingCommand): ResponseParts {
    if (request.code === REQUEST.notifyBrokerRoleChanged) {
      this.#takeRole(request);
      return { code: RESPONSE.success };
    }
    if (request.code !== REQUEST.getBrokerEpochCache) return { code: RESPONSE.requestCodeNotSupported };
    const cache = {
      clusterName: CLUSTER,
      brokerName: this.#plan.set,
      brokerId: this.#roleId,
      epochList: this.#epochs.map((epoch, position) => ({
        epoch,
        startOffset: position === 0 ? 0 : MAX_OFFSET,
        endOffset: MAX_OFFSET,
      })),
      maxOffset: this.#maxOffset,
    };
    return { code: RESPONSE.success, body: Buffer.from(JSON.stringify(cache)) };
  }

  async #askLeader(code: RequestCode, fields: Fields = {}, body?: Buffer): Promise<RemotingCommand | null> {
    return this.#leader === null
      ? null
      : this.#ask(this.#leader, code, { ...fields, invokeTime: Date.now() }, body);
  }

  /** Returns null unless the request succeeds. Like a real broker, it closes a connection on which a request has timed out. */
  async #ask(
    server: string,
    code: RequestCode,
    fields: Fields = {},
    body: Buffer = Buffer.alloc(0),
  ): Promise<RemotingCommand | null> {
    const connection = this.#connectionTo(server);
    const timeoutMs = code === REQUEST.registerBroker ? TIMEOUTS_MS.registration : TIMEOUTS_MS.controller;
    const outcome = await connection.request({ code, fields: this.#header(fields), body }, timeoutMs);
    if (outcome.kind === 'silent') connection.destroy('a request has timed out');
    return outcome.kind === 'answered' && outcome.answer.code === RESPONSE.success ? outcome.answer : null;
  }

  #header(fields: Fields) {
    return fieldsOf({
      clusterName: CLUSTER,
      brokerName: this.#plan.set,
      __ZONE_NAME: this.#plan.idc,
      ...fields,
    });
  }

  #connectionTo(server: string): RemotingConnection {
    const open = this.#connections.get(server);
    if (open !== undefined) return open;
    const [host = '', port] = server.split(':');
    const connection = this.#speakOn(connect({ host, port: Number(port), noDelay: true }), () =>
      this.#connections.delete(server),
    );
    this.#connections.set(server, connection);
    return connection;
  }

  #speakOn(socket: Socket, onEnd: () => void = () => undefined): RemotingConnection {
    return new RemotingConnection(socket, BOUNDS, {
      onRequest: (request) => this.#answer(request),
      onBug: (error) => {
        throw error;
      },
      onEnd,
    });
  }
}
