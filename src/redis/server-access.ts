/**
 * This node's connections to the servers that it watches. Any node may become the leader just when a server accepts
 * no new connections. So every node keeps a spare ("standing") connection open to each server, in addition to the
 * one for its probes, and reports the obstacles that keep it from connecting.
 */

import type { ConnectionOptions } from 'node:tls';
import {
  type ConnectionObstacle,
  isLockedOut,
  type Observation,
  replicaKey,
} from '../core/detection/evidence.ts';
import type { WatchTarget } from '../core/leader/effects.ts';
import type { ClockPort, TimerPort } from '../core/node/ports.ts';
import type { Incarnation } from '../core/primitives/identifiers.ts';
import { OWN_ACCOUNTS } from '../core/state/groups/accounts.ts';
import { derivePassword, PROBE_USER } from './access-rules.ts';
import type { OpenConnection, RedisConnection } from './connections.ts';
import { blockedBy, isTurnedAway } from './dial-failures.ts';
import { tlsOf } from './group-access.ts';
import { REDIS_LIMITS } from './limits.ts';
import { type CallFailure, taken } from './outcome.ts';
import { type Login, StandingConnection } from './standing-connection.ts';

type AccessSettings = { readonly steeringSecret: string; readonly tls: ConnectionOptions | null };
type AccessPorts = {
  readonly clock: ClockPort;
  readonly timers: TimerPort;
  readonly openConnection: OpenConnection;
};

type Server = {
  target: WatchTarget;
  /** The run id of the process that answered the last probe. */
  incarnation: Incarnation | null;
  standing: StandingConnection | null;
  /** Why the last attempt to connect failed, and when; null after a success. */
  failed: (CallFailure & { readonly atMs: number }) | null;
  dialDueMs: number;
};

const SERVER_FULL: ConnectionObstacle = {
  cause: 'serverFull',
  cannotSteer: true,
  detail:
    'the server turns new connections away, as it does at maxclients. Move clients away from it, or raise maxclients and its limit of open files',
};

/**
 * A server that rejects a certificate resets the connection, and the reset may arrive before the TLS alert.
 * Resets within this time of a certificate error are attributed to that error.
 */
const REASON_HOLDS_MS = 2_000;

/**
 * True if pollux has finished adopting the server. Only a server whose adoption is complete is certain to have the
 * probe user.
 */
const isManaged = ({ watchOnly, accounts }: WatchTarget): boolean =>
  !watchOnly && accounts?.tier !== undefined && accounts.tier.claim !== 'adoption';

function giveUpPlace(server: Server): void {
  server.standing?.closeIfFree();
  server.standing = null;
}

export class ServerAccess {
  readonly #settings: AccessSettings;
  readonly #ports: AccessPorts;
  #byReplica = new Map<string, Server>();
  #byAddress = new Map<string, Server>();

  constructor(settings: AccessSettings, ports: AccessPorts) {
    this.#settings = settings;
    this.#ports = ports;
  }

  watch(targets: readonly WatchTarget[]): void {
    const former = this.#byReplica;
    this.#byReplica = new Map();
    this.#byAddress = new Map();
    for (const target of targets) this.#add(target, former.get(replicaKey(target)));
    for (const server of former.values())
      if (this.#byAddress.get(server.target.address) !== server) giveUpPlace(server);
  }

  watchMore(targets: readonly WatchTarget[]): void {
    for (const target of targets) this.#add(target, this.#byReplica.get(replicaKey(target)));
  }

  #add(target: WatchTarget, known: Server | undefined): void {
    const server: Server =
      known?.target.address === target.address
        ? Object.assign(known, { target })
        : { target, incarnation: null, standing: null, failed: null, dialDueMs: 0 };
    this.#byReplica.set(replicaKey(target), server);
    this.#byAddress.set(target.address, server);
  }

  /** Opens a new connection, and records the reason if the attempt fails. */
  readonly openNew: OpenConnection = async (settings) => {
    const opened = await this.#ports.openConnection(settings);
    const server = this.#byAddress.get(settings.address);
    // A bare TCP connection says nothing about certificates.
    if (server === undefined || (settings.tls === null && tlsOf(this.#settings, server.target) !== null))
      return opened;
    const before = server.failed;
    const atMs = this.#nowMs();
    const isReset = !opened.ok && opened.kind === 'connectionRefused' && isTurnedAway(opened.detail);
    if (isReset && before?.obstacle?.cause === 'certificate' && atMs - before.atMs < REASON_HOLDS_MS)
      return blockedBy(before.obstacle);
    server.failed = opened.ok ? null : { ...opened, atMs };
    return opened;
  };

  /**
   * Opens the connection for a control action by borrowing this node's spare (standing) connection. If the spare is
   * in use or closed, opens a new connection, which becomes the spare.
   */
  readonly openForSession: OpenConnection = async (settings) => {
    const { address, credentials, timeoutMs } = settings;
    const server = this.#byAddress.get(address);
    if (server === undefined || credentials === null) return this.openNew(settings);
    const lend = (standing: StandingConnection): RedisConnection =>
      standing.lend(() => server.standing === standing && this.#needsPlace(server));
    if (server.standing?.isFree() === true) {
      const lent = lend(server.standing);
      const login = await lent.call(['AUTH', credentials.username, credentials.password], timeoutMs);
      if (login.ok) return taken(lent);
      lent.close();
      if (login.kind !== 'disconnected') return login;
    }
    const opened = await this.openNew(settings);
    return opened.ok ? taken(lend(this.#keep(server, opened.value))) : opened;
  };

  /**
   * Opens a connection for a probe. A probe closes its connection after a timeout, and on a server at `maxclients`
   * another client may then take the freed client slot. If the server turns the new connection away, the probe is
   * sent over this node's spare (standing) connection instead.
   */
  readonly openForProbe: OpenConnection = async (settings) => {
    const opened = await this.openNew(settings);
    const standing = this.#byAddress.get(settings.address)?.standing;
    if (opened.ok || !isTurnedAway(opened.detail) || standing?.isOpen() !== true) return opened;
    if (settings.credentials?.username !== PROBE_USER) return opened;
    return taken<RedisConnection>({
      call: (command, timeoutMs) =>
        new Promise((resolve) => {
          const stopTimer = this.#ports.timers.after(timeoutMs, () => resolve(opened));
          void standing.ask(command).then((answer) => {
            stopTimer();
            resolve(answer.ok || answer.kind === 'answeredError' ? answer : opened);
          });
        }),
      transaction: async () => opened,
      // Reported as closed, so that the prober keeps trying to open a connection of its own.
      isOpen: () => false,
      onLost: () => undefined,
      close: () => undefined,
    });
  };

  /**
   * Called with every probe result. Keeps the spare (standing) connection open, and adds to the result whatever
   * prevents new connections, such as a certificate error or `maxclients`.
   */
  observed(observation: Observation): Observation {
    const server = this.#byReplica.get(replicaKey(observation.ref));
    if (server === undefined) return observation;
    const { outcome, fresh } = observation;
    if (isLockedOut(outcome)) giveUpPlace(server);
    if (outcome.kind === 'answered') this.#tend(server, outcome.report.incarnation);
    if (server.failed === null) return observation;
    const cannotSteer = this.#needsPlace(server) && server.standing?.isOpen() !== true;
    if (server.failed.obstacle === undefined) {
      const isShutOut = cannotSteer && outcome.kind !== 'silent' && isTurnedAway(server.failed.detail);
      return isShutOut ? { ...observation, outcome: { ...outcome, obstacle: SERVER_FULL } } : observation;
    }
    const obstacle = { ...server.failed.obstacle, cannotSteer };
    const applies = outcome.kind === 'answered' || (outcome.kind === 'silent' && fresh);
    return applies ? { ...observation, outcome: { ...outcome, obstacle } } : observation;
  }

  #tend(server: Server, incarnation: Incarnation): void {
    // Another process answers at the address now. The standing connection may still lead to the old one.
    if (server.incarnation !== null && server.incarnation !== incarnation) giveUpPlace(server);
    server.incarnation = incarnation;
    const nowMs = this.#nowMs();
    if (!this.#needsPlace(server)) {
      // No further attempt will be made, so clear the failure, or it would be reported for ever.
      server.failed = null;
      return;
    }
    const { shortest, perServer, longest } = REDIS_LIMITS.standingPingEveryMs;
    server.standing?.keepAlive(
      nowMs,
      Math.min(longest, Math.max(shortest, perServer * this.#byReplica.size)),
    );
    const isWell = server.standing?.isOpen() === true && server.failed?.obstacle === undefined;
    if (!isWell && nowMs >= server.dialDueMs) void this.#dial(server);
  }

  async #dial(server: Server): Promise<void> {
    server.dialDueMs = Number.POSITIVE_INFINITY;
    const settings = {
      address: server.target.address,
      credentials: this.#probeLogin(server),
      tls: tlsOf(this.#settings, server.target),
      timeoutMs: REDIS_LIMITS.controlConnectTimeoutMs,
    };
    const hadFailed = server.failed !== null;
    let opened = await this.openNew(settings);
    // Fencing a server kills connections that are just logging in, which looks like `maxclients`. A second attempt
    // tells the two apart.
    if (!opened.ok && !hadFailed && opened.obstacle === undefined && isTurnedAway(opened.detail)) {
      server.failed = null;
      opened = await this.openNew(settings);
    }
    server.dialDueMs = opened.ok ? 0 : this.#nowMs() + REDIS_LIMITS.standingRetryMs;
    if (!opened.ok) return;
    if (this.#needsPlace(server) && server.standing?.isOpen() !== true) this.#keep(server, opened.value);
    else opened.value.close();
  }

  #keep(server: Server, connection: RedisConnection): StandingConnection {
    giveUpPlace(server);
    server.standing = new StandingConnection(connection, () => this.#probeLogin(server));
    return server.standing;
  }

  #needsPlace(server: Server): boolean {
    return isManaged(server.target) && this.#byAddress.get(server.target.address) === server;
  }

  #probeLogin({ target }: Server): Login {
    const scope = { ...target, version: target.accounts?.version ?? OWN_ACCOUNTS };
    return {
      username: PROBE_USER,
      password: derivePassword(this.#settings.steeringSecret, scope, PROBE_USER),
    };
  }

  #nowMs(): number {
    return this.#ports.clock.now().monotonicMs;
  }
}
