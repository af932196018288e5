/** The machine of one SDK client, with twins of the SDK's ports. It can stand still, be cut off, and end. */
import type { RouteAnswer } from '../../../src/contract/routes.ts';
import { must } from '../../../src/core/primitives/assert.ts';
import { clusterName, type SiteName, topicName } from '../../../src/core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../../src/core/primitives/refusal.ts';
import type { SeededRandom } from '../../../src/core/primitives/seeded-random.ts';
import { routeOf } from '../../../src/core/routing/route.ts';
import type { SessionAssignment, SessionReport } from '../../../src/core/streams/session-messages.ts';
import type {
  BrokerAnswer,
  BrokerLink,
  BrokerReply,
  OpenBrokerLink,
  TierPort,
  TimePort,
} from '../../../src/sdk/ports.ts';
import type { Life } from '../profiles/failover.ts';
import { type AnyReply, ErrorReply } from '../redis/reply.ts';
import { WALL_ORIGIN_MS } from '../world/node-clock.ts';
import { Process } from '../world/process.ts';
import type { SimulatedNode } from '../world/simulated-node.ts';

export const CLUSTER = clusterName('main');

const LONGEST_WAY_MS = 4;
/** Beyond the hold, which a simulated node ends only with one of its slow ticks. */
const NODE_TIMEOUT_MS = 500;
const CONNECT_MS = 2_000;

function asBrokerReply(reply: AnyReply): BrokerReply {
  if (reply instanceof ErrorReply) throw new Error(`an error within a reply: ${reply.message}`);
  if (typeof reply === 'string') return Buffer.from(reply);
  return reply === null || typeof reply === 'number' ? reply : reply.map(asBrokerReply);
}

export class ClientMachine {
  readonly name: string;
  readonly idc: SiteName;
  /** Called when a broker's reply arrives, before the process sees it. */
  onReply: (reply: AnyReply) => void = () => undefined;
  readonly #life: Life;
  readonly #random: SeededRandom;
  readonly #clockRate: number;
  readonly #process: Process;
  /** Holds what travels to and from brokers while the machine is cut off. */
  readonly #wire: Process;
  readonly #links = new Set<BrokerLink>();
  #openedLinks = 0;
  #uncountedMs = 0;
  #withoutTierUntilMs = 0;
  #askedNode: number;
  #route: RouteAnswer | null = null;

  constructor(life: Life, name: string, idc: SiteName, clockRate: number) {
    this.name = name;
    this.idc = idc;
    this.#life = life;
    this.#clockRate = clockRate;
    this.#random = life.world.streams(name);
    this.#process = new Process(life.world, this.#random);
    this.#wire = new Process(life.world, this.#random);
    this.#askedNode = this.#random.integer(0, life.world.nodes.length);
  }

  readonly time: TimePort = {
    now: () => ({
      monotonicMs: this.#monotonicMs(),
      wallMs: Math.floor(WALL_ORIGIN_MS + this.#life.world.nowMs),
    }),
    random: () => this.#random.next(),
    after: (delayMs, action) => {
      let isWanted = true;
      const wait = (forMs: number, uncountedMs: number): void =>
        this.#life.world.at(forMs, () => {
          if (!isWanted) return;
          if (uncountedMs < this.#uncountedMs) wait(this.#uncountedMs - uncountedMs, this.#uncountedMs);
          else this.run('timers', () => isWanted && action());
        });
      wait(delayMs <= 0 ? 0 : Math.max(1, delayMs) / this.#clockRate, this.#uncountedMs);
      return () => {
        isWanted = false;
      };
    },
  };

  readonly tier: TierPort = {
    report: (report) => this.#ask(report.holdMs, (node, answer) => passReport(node, report, answer)),
    route: async (topic) => {
      const asked = await this.#ask<RouteAnswer>(0, (node, answer) => answer(routeAt(node, topic, this.idc)));
      // As the route client, it keeps the newest route that it has seen.
      if (asked.ok && asked.value.revision.index >= (this.#route?.revision.index ?? 0))
        this.#route = asked.value;
      if (asked.ok && asked.value.stale) this.#askedNode += 1;
      return this.#route === null ? asked : accepted(this.#route);
    },
  };

  readonly openLink: OpenBrokerLink = async ({ address, username }) => {
    const link = this.#dial(address);
    const stopTimer = this.time.after(CONNECT_MS, link.close);
    // Oracles know the sender of a command by this name.
    const [login] = await Promise.all([
      link.call(['AUTH', username, 'any']),
      link.call(['CLIENT', 'SETNAME', this.name]),
    ]);
    stopTimer();
    if (login.kind === 'answered') return { kind: 'answered', value: link };
    link.close();
    return login;
  };

  /** Runs code of the process once that is awake. What waited becomes an event each, so that promises settle in between. */
  run(source: string, action: () => void): void {
    if (this.#process.isPaused)
      this.#process.arrive(source, () => this.#life.world.at(0, () => this.run(source, action)));
    else if (!this.#process.isOver) {
      this.#life.turns.want();
      action();
    }
  }

  stall(forMs: number, isCounted: boolean): void {
    if (this.#process.isPaused) return;
    if (!isCounted) this.#uncountedMs += forMs;
    this.#process.pause(forMs, false);
  }

  cutOff(forMs: number, fromBrokersToo: boolean): void {
    this.#withoutTierUntilMs = Math.max(this.#withoutTierUntilMs, this.#life.world.nowMs + forMs);
    if (fromBrokersToo) this.#wire.pause(forMs, false);
  }

  end(): void {
    this.#process.end();
    for (const link of this.#links) link.close();
  }

  #monotonicMs(): number {
    return (this.#life.world.nowMs - this.#uncountedMs) * this.#clockRate;
  }

  #ask<Value>(
    holdMs: number,
    serve: (node: SimulatedNode, answer: (result: Result<Value>) => void) => void,
  ): Promise<Result<Value>> {
    const { world } = this.#life;
    const turn = this.#askedNode;
    const node = must(world.nodes[turn % world.nodes.length], 'a node');
    const travel = (arrive: () => void): void =>
      world.at(this.#random.next() * LONGEST_WAY_MS, () => {
        if (world.nowMs >= this.#withoutTierUntilMs && world.network.joins(this.idc, node.name)) arrive();
      });
    return new Promise((resolve) => {
      const settle = (result: Result<Value>): void => {
        stopTimer();
        if (!result.ok && this.#askedNode === turn) this.#askedNode += 1;
        resolve(result);
      };
      const stopTimer = this.time.after(holdMs + NODE_TIMEOUT_MS, () => settle(noAnswer(node)));
      travel(() => serve(node, (result) => travel(() => this.run('tier', () => settle(result)))));
    });
  }

  #dial(address: string): BrokerLink {
    this.#openedLinks += 1;
    const source = `link ${this.#openedLinks}`;
    const waiting: ((answer: BrokerAnswer<BrokerReply>) => void)[] = [];
    const overWire = (action: () => void): void => this.#wire.arrive(source, action);
    const lose = (detail: string): void => {
      this.#links.delete(link);
      this.run(source, () => {
        for (const settle of waiting.splice(0)) settle({ kind: 'lost', detail });
      });
    };
    const end = must(this.#life.tier.servers.get(address), address).dial(this.idc, 'clients', (refusal) => {
      if (refusal !== null) overWire(() => lose(refusal));
    });
    const hear = (reply: AnyReply): void => {
      this.onReply(reply);
      this.run(source, () =>
        waiting.shift()?.(
          reply instanceof ErrorReply
            ? { kind: 'refused', detail: reply.message }
            : { kind: 'answered', value: asBrokerReply(reply) },
        ),
      );
    };
    end.listen({
      payload: (message) => overWire(() => message.kind === 'reply' && hear(message.reply)),
      closed: (error) => overWire(() => lose(error)),
    });
    const link: BrokerLink = {
      call: (command) =>
        new Promise((resolve) => {
          if (!this.#links.has(link)) return resolve({ kind: 'lost', detail: 'Connection is closed.' });
          waiting.push(resolve);
          overWire(() => end.send([command.map(String)]));
        }),
      close: () => {
        overWire(() => end.close('closed by the client'));
        lose('Connection is closed.');
      },
    };
    this.#links.add(link);
    return link;
  }
}

const noAnswer = ({ name }: SimulatedNode): Result<never> => refused('noLeader', `${name} does not answer.`);

function passReport(
  node: SimulatedNode,
  report: SessionReport,
  answer: (result: Result<SessionAssignment>) => void,
): void {
  const isTaken = node.request({ type: 'clientSession', cluster: CLUSTER, report }, (reply) => {
    if (reply?.ok !== true) answer(reply ?? noAnswer(node));
    else if (reply.value.kind === 'sessionOrders') answer(accepted(reply.value.orders));
    else throw new Error(`a report is answered with ${reply.value.kind}`);
  });
  if (!isTaken) answer(noAnswer(node));
}

function routeAt(node: SimulatedNode, topic: string, idc: SiteName): Result<RouteAnswer> {
  if (!node.isRunning || node.isPaused) return noAnswer(node);
  const loop = node.loop();
  const now = node.clock.now();
  const query = { cluster: CLUSTER, topic: topicName(topic), idc };
  const route = routeOf(loop.state(), query, { index: loop.routesRevision(), stale: !loop.isCurrent(now) });
  if (!route.ok) return route;
  const groups = route.value.groups.map(({ slaves, write, ...group }) => ({
    ...group,
    slaves: [...slaves],
    write: write && { ...write, user: `w-${write.syncSetVersion}` },
  }));
  return accepted({ ...route.value, groups });
}
