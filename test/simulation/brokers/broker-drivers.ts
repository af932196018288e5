/**
 * The production driver of each simulated node, on model servers. Its promises settle in one turn of the real event
 * loop. The world waits for that turn only after events that may have settled something.
 */
import type { DriverPort } from '../../../src/core/node/ports.ts';
import type { NodeName } from '../../../src/core/primitives/identifiers.ts';
import { PROBE_USER } from '../../../src/redis/access-rules.ts';
import type { ConnectionSettings } from '../../../src/redis/connections.ts';
import { createRedisDriver } from '../../../src/redis/redis-driver.ts';
import type { ClientGround } from '../redis/ground.ts';
import { modelConnections } from '../redis/model-connections.ts';
import type { ModelServer } from '../redis/model-server.ts';
import { modelStream } from '../redis/model-stream.ts';
import type { DriverFactory, NodeEnvironment } from '../world/environment.ts';
import { ADMIN, type BrokerTier, STEERING_SECRET } from './broker-tier.ts';
import { keptTails } from './kept-tails.ts';

/** Real timers and output get their turn this often. */
const TICKS_PER_REAL_TURN = 200;

export class Turns {
  #wanted = false;
  #turns = 0;
  readonly #nothing = Promise.resolve();

  want(): void {
    this.#wanted = true;
  }

  readonly settle = (): Promise<void> => {
    if (!this.#wanted) return this.#nothing;
    this.#wanted = false;
    this.#turns += 1;
    if (this.#turns % TICKS_PER_REAL_TURN === 0) return new Promise((resolve) => setImmediate(resolve));
    // A tick that a promise asks for comes after all promises, and costs no system call.
    return new Promise((resolve) => void this.#nothing.then(() => process.nextTick(resolve)));
  };
}

function withTurns(driver: DriverPort, turns: Turns): DriverPort {
  const wanting =
    <Args extends readonly unknown[], Result>(call: (...args: Args) => Result) =>
    (...args: Args): Result => {
      turns.want();
      return call(...args);
    };
  return {
    watch: wanting((targets) => driver.watch(targets)),
    watchMore: wanting((targets) => driver.watchMore?.(targets)),
    pace: wanting((paces) => driver.pace?.(paces)),
    loseSites: wanting((sites) => driver.loseSites?.(sites)),
    onObservation: (handler) => driver.onObservation(handler),
    probeFresh: wanting((target, timeoutMs) => driver.probeFresh(target, timeoutMs)),
    probeEarly: wanting((ref) => driver.probeEarly?.(ref)),
    control: wanting((request) => driver.control(request)),
    close: () => driver.close(),
  };
}

type OnHeard = (node: NodeName, server: ModelServer) => void;

/** Starts what else a node's process runs against servers. */
export type BesideDriver = (environment: NodeEnvironment, ground: ClientGround) => void;

export const driversOf =
  (tier: () => BrokerTier, turns: Turns, onHeard: OnHeard, beside?: BesideDriver): DriverFactory =>
  (environment) => {
    const ground: ClientGround = {
      after: (delayMs, action) => {
        const handle = environment.timers.setTimeout(() => {
          turns.want();
          action();
        }, delayMs);
        return () => environment.timers.clear(handle);
      },
      arrive: (action) =>
        environment.arrive(() => {
          turns.want();
          action();
        }),
    };
    const { plan, servers } = tier();
    const note = ({ replica, action, term, detail }: Record<string, unknown>, message: string): void =>
      tier().world.note(
        `${environment.node} ${message}: ${action} ${replica} in term ${term}${detail === undefined ? '' : `, ${detail}`}`,
      );
    const answered = ({ address, credentials }: ConnectionSettings): void => {
      const server = servers.get(address);
      if (server !== undefined && credentials?.username === PROBE_USER) onHeard(environment.node, server);
    };
    const driver = createRedisDriver(
      {
        steeringSecret: STEERING_SECRET,
        admin: ADMIN,
        applicationPassword: null,
        tls: null,
        probeIntervalMs: plan.probeIntervalMs,
        probeTimeoutMs: 2 * plan.probeIntervalMs,
      },
      {
        clock: environment.clock,
        timers: ground,
        logger: { info: note, warn: note },
        openConnection: modelConnections(ground, servers, environment.node, answered),
        readStream: modelStream(ground, servers, environment.node),
        tails: keptTails(tier, environment.node),
      },
    );
    beside?.(environment, ground);
    return new Map([['redis', withTurns(driver, turns)]]);
  };
