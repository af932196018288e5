/**
 * Watches the gateway's logins at the brokers that its callers use, and tells the tier where it is locked out. A gateway has no
 * token of its own, so it asks and reports about a topic with the token of the last caller that used it.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import pLimit from 'p-limit';
import type { RouteAnswer } from '../contract/routes.ts';
import type { Refusal } from '../core/primitives/refusal.ts';
import { PASSING_REFUSALS } from '../sdk/node-http.ts';
import { RouteClient } from '../sdk/route-client.ts';
import { Session } from '../sdk/session.ts';
import { systemTier, systemTime } from '../sdk/system-ports.ts';
import { type BrokerLogins, type LoginTarget, loginTargetsOf } from './broker-logins.ts';
import type { GatewayCaller } from './callers.ts';
import { type ClientOptions, optionsFor } from './clients.ts';
import { GATEWAY_LIMITS } from './limits.ts';
import { LoginWatch } from './login-watch.ts';

type Ports = {
  readonly clients: ClientOptions;
  readonly advertised: string;
  offered(): BrokerLogins;
  onNewLogins(): void;
  onLockedOut(refusal: Refusal): void;
  onBug(error: unknown): void;
};

type UsedTopic = { caller: GatewayCaller; usedMs: number; hasWorked: boolean; route: RouteAnswer | null };
type Failure = { readonly code: string; readonly message: string };

/**
 * Whether a failure came from a broker. A request that the tier has refused must not make the gateway try logins at
 * brokers that the caller has no right to use.
 */
const isFromBroker = ({ code, message }: Failure): boolean =>
  code === 'brokerRefused' ||
  code === 'brokerUnreachable' ||
  (code === 'notPermitted' && /: (WRONGPASS|NOAUTH) /.test(message));

const ignore = (): void => undefined;

export class BrokerHealth {
  readonly #ports: Ports;
  readonly #watch: LoginWatch;
  readonly #topics = new Map<string, UsedTopic>();
  /** One session for each broker group or external cluster at which the gateway is locked out. */
  #reports = new Map<string, Session>();
  #isClosed = false;

  constructor(ports: Ports) {
    this.#ports = ports;
    this.#watch = new LoginWatch({
      offered: ports.offered,
      onNewLogins: ports.onNewLogins,
      targets: () => this.#targets(),
    });
    void this.#run();
  }

  get logins(): BrokerLogins {
    return this.#watch.logins;
  }

  /**
   * Why the gateway is unhealthy, or null. A load balancer takes an unhealthy gateway away from all teams, so one team's
   * refused login does not count while other brokers are in use.
   */
  get refusal(): Refusal | null {
    return this.#watch.isLockedOutEverywhere ? this.#lockOut() : null;
  }

  #lockOut(): Refusal | null {
    const names = this.#watch.lockedOutAt.map(({ name }) => name);
    if (names.length === 0) return null;
    return {
      code: 'brokerRefused',
      message: `The brokers of ${names.join(', ')} refuse this gateway's login. Correct its --brokers-file, which it reads again by itself.`,
    };
  }

  /** Notes that a caller has sent or received messages of the topic, or has met this failure. */
  noteUse(caller: GatewayCaller, topic: string, failure: Failure | null): void {
    if (failure !== null && !isFromBroker(failure)) return;
    if (failure !== null) this.#watch.suspect();
    if (!this.#topics.has(topic) && this.#topics.size >= GATEWAY_LIMITS.logins.topics) return;
    const used = this.#topics.get(topic) ?? { caller, usedMs: 0, hasWorked: false, route: null };
    used.caller = caller;
    used.usedMs = performance.now();
    used.hasWorked ||= failure === null;
    this.#topics.set(topic, used);
  }

  close(): void {
    this.#isClosed = true;
    this.#report();
  }

  async #run(): Promise<void> {
    while (!this.#isClosed) {
      await this.#watch.tick(performance.now()).catch(this.#ports.onBug);
      this.#report();
      await sleep(GATEWAY_LIMITS.logins.fileMs, undefined, { ref: false });
    }
  }

  /**
   * Forgets the topics that no caller has used lately. While the gateway is locked out it may get no callers, so topics
   * that have worked are kept during that time.
   */
  #forgetUnused(): void {
    const isLockedOut = this.#lockOut() !== null;
    for (const [topic, { usedMs, hasWorked }] of this.#topics)
      if (performance.now() - usedMs > GATEWAY_LIMITS.logins.unusedMs && !(isLockedOut && hasWorked))
        this.#topics.delete(topic);
  }

  async #targets(): Promise<LoginTarget[]> {
    this.#forgetUnused();
    const byToken = new Map<string, RouteClient>();
    const routesOf = (caller: GatewayCaller): RouteClient => {
      const routes = byToken.get(caller.token) ?? new RouteClient(optionsFor(this.#ports.clients, caller));
      byToken.set(caller.token, routes);
      return routes;
    };
    const targets = await pLimit(GATEWAY_LIMITS.logins.routesAtOnce).map(
      [...this.#topics],
      async ([topic, used]) => {
        const answer = await routesOf(used.caller).refresh(topic);
        if (answer.ok) used.route = answer.value;
        else if (!PASSING_REFUSALS.has(answer.refusal.code)) used.route = null;
        return used.route === null ? [] : loginTargetsOf(used.route, answer.ok);
      },
    );
    return [...new Map(targets.flat().map((target) => [target.name, target])).values()];
  }

  #report(): void {
    const before = this.#reports;
    this.#reports = new Map();
    for (const target of this.#isClosed ? [] : this.#watch.lockedOutAt) {
      const caller = this.#topics.get(target.topic)?.caller;
      if (caller === undefined) continue;
      const key = `${target.name} ${target.topic} ${caller.token}`;
      this.#reports.set(key, before.get(key) ?? this.#startReport(target, caller));
    }
    for (const [key, session] of before) if (!this.#reports.has(key)) void session.leave();
    const lockOut = this.#lockOut();
    if (lockOut !== null) this.#ports.onLockedOut(lockOut);
  }

  /** Reports a refused login to the tier, in a session that lasts as long as the broker refuses it. */
  #startReport({ name, topic }: LoginTarget, caller: GatewayCaller): Session {
    const options = optionsFor(this.#ports.clients, caller);
    const presence = { isBackground: true };
    const refusedLogin = { gateway: this.#ports.advertised, group: name };
    const session = new Session(
      {
        application: options.application,
        idc: options.idc ?? null,
        describe: () => ({ topics: [topic], consumer: null, refusedLogin }),
        onAssignment: ignore,
        onRefusal: ignore,
        onProblem: ignore,
      },
      { time: systemTime(presence), tier: systemTier(options, new RouteClient(options), presence) },
    );
    session.start();
    return session;
  }
}
