/**
 * What name servers cost: route lookups as fast as one of them answers, and brokers that register all of their topics
 * again and again with each of them. Both stand all the time, and take turns. Registrations count once neither side gets
 * faster any more, and without what each side uses while nobody registers.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { z } from 'zod';
import type { Benchmark, Outcome, Progress, Selection, Size } from './benchmark.ts';
import { type NameServers, startOurs, startStock } from './name-servers.ts';
import { type Forked, forkBeside } from './processes/forked.ts';
import { processorTimeMs } from './processes/processor-time.ts';
import { residentBytes } from './processes/resident-memory.ts';
import { type Step, UNCHANGED } from './processes/rocketmq-registrations.ts';
import { mean, median, rounded, sum } from './samples.ts';

const GOAL_LOOKUPS = 1;
/** The most processor time for a registration of one new topic, as a multiple of stock's. */
const GOAL_INCREMENT = 1.5;
const GOAL_MEMORY = 0.5;
const MEGABYTE = 1024 * 1024;
/** Brokers of the first cluster, whose topics are looked up, and of the second, which registers again and again. */
const SIZES = {
  full: {
    near: { brokers: 4, topics: 1_000 },
    wide: { brokers: 50, topics: 5_000 },
    firstWithinMs: 10_000,
    everyMs: 2_500,
    mostWarmups: 30,
    rounds: 7,
    lookups: { topics: 500, connections: 32, depth: 8, warmupMs: 500, durationMs: 2_000 },
    warmups: 5,
    turns: 7,
  },
  tiny: {
    near: { brokers: 2, topics: 4 },
    wide: { brokers: 3, topics: 10 },
    firstWithinMs: 100,
    everyMs: 100,
    mostWarmups: 1,
    rounds: 1,
    lookups: { topics: 2, connections: 2, depth: 2, warmupMs: 20, durationMs: 200 },
    warmups: 1,
    turns: 1,
  },
} as const satisfies Record<Size, unknown>;
/** Nobody listens at the addresses of the brokers. */
const FIRST_PORTS = { near: 21_000, wide: 30_000 } as const;
/** Brokers register again after an error, as on a busy machine. The details show the failures of the first time. */
const FIRST_REPEATS = 3;
const SLACK_MS = 120_000;
/** Between looking up, while nothing is measured, all brokers register once more. */
const TURNS_BETWEEN_SIGNS = 4;
const KEPT_ALIVE_WITHIN_MS = 1_000;

/** A side is warm once this many turns together have not been cheaper by this share than as many before them. */
const WARM = { turns: 5, share: 0.03 } as const;
/** Rounds of the warm-up are quicker. Without any pause commits would share batches, and leave other code cold. */
const WARMUP_SPEED = 10;

/** The kinds of round. Each finds what the one before it in its turn has left. */
const STEPS = {
  changed: { change: 'queues', form: 'whole' },
  unchanged: UNCHANGED,
  splitChanged: { change: 'topic', form: 'split' },
  splitUnchanged: { change: 'none', form: 'split' },
  increment: { change: 'topic', form: 'increment' },
  afterIncrement: UNCHANGED,
} as const satisfies Record<string, Step>;
type StepName = keyof typeof STEPS;

/** An increment costs less than the variation of the work at rest, so it needs more rounds than a whole table. */
const INCREMENTS_PER_TURN = 3;

const PARTS = ['increment', 'tables', 'lookups'] as const;
/** The rounds of each part. A broker that has sent an increment still sends all its topics at its usual time. */
const STEPS_OF_PART: Readonly<Record<(typeof PARTS)[number], readonly StepName[]>> = {
  increment: ['increment', 'afterIncrement'],
  tables: ['changed', 'unchanged', 'splitChanged', 'splitUnchanged'],
  lookups: [],
};

/** What one run measures. */
type Plan = {
  readonly size: Size;
  readonly steps: readonly StepName[];
  readonly rounds: number;
  readonly looksUp: boolean;
};

type ClusterName = keyof typeof FIRST_PORTS;
const NAMES = ['ours', 'stock'] as const;
type SystemName = (typeof NAMES)[number];

const roundSchema = z.object({
  answered: z.int(),
  failed: z.int(),
  failure: z.string().nullable(),
  elapsedMs: z.number(),
  bodyBytes: z.int(),
  p50Ms: z.number(),
  p99Ms: z.number(),
  worstMs: z.number(),
});
const lookupSchema = z.object({
  answered: z.int(),
  failed: z.int(),
  failure: z.string().nullable(),
  elapsedMs: z.number(),
  answerBytes: z.number(),
  p50Ms: z.number(),
  p99Ms: z.number(),
  worstMs: z.number(),
});

type Registered = z.infer<typeof roundSchema> & {
  /** Processor time of all servers within the round, and how long that was. */
  readonly servingMs: number;
  readonly tookMs: number;
};
type LookedUp = z.infer<typeof lookupSchema> & {
  readonly perSecond: number;
  readonly perProcessorSecond: number;
};
type System = {
  readonly servers: NameServers;
  readonly generator: Forked;
  readonly lookups: Record<ClusterName, LookedUp[]>;
  readonly rounds: (Registered & { readonly step: StepName })[];
  /** Processor time for each millisecond in which nobody registers. */
  readonly idleShares: number[];
  /** Processor time of each turn of the warm-up. */
  readonly warmupsMs: number[];
  readonly first: Registered[];
};
type Systems = Readonly<Record<SystemName, System>>;

const servingOf = ({ servers }: System): readonly number[] => servers.servers.map(({ pid }) => pid);
const processorMsOf = (pids: readonly number[]): number => sum(pids.map(processorTimeMs));

/** One question to the load of a cluster, and what the servers took for it. */
async function registered(system: System, question: object, everyMs: number): Promise<Registered> {
  const startedMs = performance.now();
  const beforeMs = processorMsOf(servingOf(system));
  const round = await system.generator.ask({ ...question, everyMs }, roundSchema, everyMs + SLACK_MS);
  return {
    ...round,
    servingMs: processorMsOf(servingOf(system)) - beforeMs,
    tookMs: performance.now() - startedMs,
  };
}

async function open(system: System, cluster: ClusterName, size: Size): Promise<Registered> {
  const servers = system.servers.servers.map(({ host, port }) => `${host}:${port}`);
  const firstPort = FIRST_PORTS[cluster];
  const question = { kind: 'open', servers, cluster, firstPort, ...SIZES[size][cluster] };
  const { firstWithinMs } = SIZES[size];
  const first = await registered(system, question, firstWithinMs);
  let round = first;
  for (let again = 0; again < FIRST_REPEATS && round.failed > 0; again += 1)
    round = await registered(system, { kind: 'register', cluster, ...UNCHANGED }, firstWithinMs);
  if (round.failed > 0) throw new Error(`${system.servers.what}: ${round.failed} brokers: ${round.failure}`);
  return first;
}

/** At one server, whose time alone counts. */
async function lookUp(system: System, cluster: ClusterName, size: Size): Promise<LookedUp> {
  const [server] = system.servers.servers;
  if (server === undefined) throw new Error('no server');
  const { host, port, pid } = server;
  const { lookups } = SIZES[size];
  const topics = Math.min(lookups.topics, SIZES[size][cluster].topics);
  const question = { kind: 'lookUp', host, port, cluster, ...lookups, topics };
  const startedMs = performance.now();
  const beforeMs = processorTimeMs(pid);
  const found = await system.generator.ask(question, lookupSchema, lookups.durationMs + SLACK_MS);
  const busyShare = (processorTimeMs(pid) - beforeMs) / (performance.now() - startedMs);
  const perSecond = (found.answered * 1_000) / found.elapsedMs;
  return { ...found, perSecond, perProcessorSecond: perSecond / busyShare };
}

/** A broker that says nothing for two minutes is forgotten; a real one registers every half minute. */
async function keepAlive(systems: Systems, cluster: ClusterName): Promise<void> {
  const question = { kind: 'register', cluster, ...UNCHANGED };
  await Promise.all(NAMES.map((name) => registered(systems[name], question, KEPT_ALIVE_WITHIN_MS)));
}

/** Whoever comes second finds a warmer machine, so the order changes with every turn. */
const orderOf = (turn: number): readonly SystemName[] => (turn % 2 === 0 ? NAMES : NAMES.toReversed());

async function lookUpInTurns(
  systems: Systems,
  cluster: ClusterName,
  size: Size,
  progress: Progress,
): Promise<void> {
  const { warmups, turns } = SIZES[size];
  for (let turn = -warmups; turn < turns; turn += 1) {
    if (turn % TURNS_BETWEEN_SIGNS === 0) await keepAlive(systems, cluster);
    for (const name of orderOf(turn)) {
      const found = await lookUp(systems[name], cluster, size);
      if (turn >= 0) systems[name].lookups[cluster].push(found);
      progress(
        `${turn < 0 ? 'warm-up' : `turn ${turn + 1}`}, ${cluster}, ${name}: ${Math.round(found.perSecond)}/s, ` +
          `${Math.round(found.perProcessorSecond)} a processor second, ${found.failed} failed ${found.failure ?? ''}`,
      );
    }
  }
}

async function registerWide(system: System, step: StepName, everyMs: number): Promise<Registered> {
  const round = (name: StepName): Promise<Registered> =>
    registered(system, { kind: 'register', cluster: 'wide', ...STEPS[name] }, everyMs);
  // A broker that splits its table did so before the change too. That round does not count.
  if (step === 'splitChanged') await round('splitUnchanged');
  return round(step);
}

function isWarm({ warmupsMs }: System): boolean {
  const before = warmupsMs.slice(-2 * WARM.turns, -WARM.turns);
  const last = warmupsMs.slice(-WARM.turns);
  return before.length === WARM.turns && sum(last) > sum(before) * (1 - WARM.share);
}

/** Both sides get the same rounds, so that they hold the same topics afterwards. */
async function warmUp(systems: Systems, { size, steps }: Plan, progress: Progress): Promise<void> {
  const { mostWarmups, everyMs } = SIZES[size];
  for (let turn = 0; turn < mostWarmups && !NAMES.every((name) => isWarm(systems[name])); turn += 1)
    for (const name of orderOf(turn)) {
      let servingMs = 0;
      for (const step of steps)
        servingMs += (await registerWide(systems[name], step, everyMs / WARMUP_SPEED)).servingMs;
      systems[name].warmupsMs.push(servingMs);
      progress(`warm-up ${turn + 1} of registrations, ${name}: ${servingMs} ms of processor time`);
    }
}

async function measureIdle(system: System, forMs: number): Promise<void> {
  const startedMs = performance.now();
  const beforeMs = processorMsOf(servingOf(system));
  await pause(forMs);
  system.idleShares.push((processorMsOf(servingOf(system)) - beforeMs) / (performance.now() - startedMs));
}

/** An increment costs little, so the other side is measured at rest meanwhile. That gives as much time at rest as under load. */
async function measureRound(
  systems: Systems,
  name: SystemName,
  step: StepName,
  everyMs: number,
): Promise<Registered> {
  const other = systems[name === 'ours' ? 'stock' : 'ours'];
  const [round] = await Promise.all([
    registerWide(systems[name], step, everyMs),
    step === 'increment' && measureIdle(other, everyMs),
  ]);
  systems[name].rounds.push({ ...round, step });
  return round;
}

async function registerInTurns(systems: Systems, plan: Plan, progress: Progress): Promise<void> {
  const { everyMs } = SIZES[plan.size];
  const steps = plan.steps.flatMap((step) =>
    Array<StepName>(step === 'increment' ? INCREMENTS_PER_TURN : 1).fill(step),
  );
  for (let turn = 0; turn < plan.rounds; turn += 1) {
    // Garbage of the last whole tables is collected in this pause, which counts only where no increment gives a better one.
    if (steps.includes('increment')) await pause(everyMs);
    else await Promise.all(NAMES.map((name) => measureIdle(systems[name], everyMs)));
    for (const step of steps)
      for (const name of orderOf(turn)) {
        const round = await measureRound(systems, name, step, everyMs);
        progress(
          `round ${turn + 1}, ${step}, ${name}: ${round.servingMs} ms of processor time, ${round.answered} answered, ` +
            `${round.failed} failed ${round.failure ?? ''}`,
        );
      }
  }
}

const middle = <Row>(rows: readonly Row[], of: (row: Row) => number): number => median(rows.map(of));

function describeLookups(found: readonly LookedUp[]) {
  return {
    perProcessorSecond: Math.round(middle(found, ({ perProcessorSecond }) => perProcessorSecond)),
    perSecond: Math.round(middle(found, ({ perSecond }) => perSecond)),
    p50Ms: rounded(middle(found, ({ p50Ms }) => p50Ms)),
    p99Ms: rounded(middle(found, ({ p99Ms }) => p99Ms)),
    worstMs: rounded(Math.max(...found.map(({ worstMs }) => worstMs))),
    answerBytes: Math.round(middle(found, ({ answerBytes }) => answerBytes)),
    failed: sum(found.map(({ failed }) => failed)),
  };
}

function describeRounds(rounds: readonly Registered[]) {
  return {
    servingMs: Math.round(middle(rounds, ({ servingMs }) => servingMs)),
    p50Ms: rounded(middle(rounds, ({ p50Ms }) => p50Ms)),
    p99Ms: rounded(middle(rounds, ({ p99Ms }) => p99Ms)),
    worstMs: rounded(Math.max(...rounds.map(({ worstMs }) => worstMs))),
    answered: sum(rounds.map(({ answered }) => answered)),
    failed: sum(rounds.map(({ failed }) => failed)),
  };
}

const megabytes = (pids: readonly number[]): number => sum(pids.map((pid) => residentBytes(pid))) / MEGABYTE;

const roundsOf = ({ rounds }: System, step: StepName): readonly Registered[] =>
  rounds.filter((round) => round.step === step);

/** Processor time of each round of a step, without what the servers would have used anyway. */
function netMsOf(system: System, step: StepName): readonly number[] {
  const idleShare = mean(system.idleShares);
  return roundsOf(system, step).map(({ servingMs, tookMs }) => servingMs - idleShare * tookMs);
}

/** It is the mean, because a median would leave out collections of garbage that come only now and then. */
const meanNetMsOf = (system: System, step: StepName): number => mean(netMsOf(system, step));

function describe(system: System, { steps, looksUp }: Plan) {
  const { servers, lookups, first, idleShares, warmupsMs } = system;
  const ofStep = (step: StepName) => ({
    netMs: Math.round(meanNetMsOf(system, step)),
    netMsOfRounds: netMsOf(system, step).map(Math.round),
    ...describeRounds(roundsOf(system, step)),
  });
  return {
    what: servers.what,
    ...(looksUp && { lookups: describeLookups(lookups.near), wideLookups: describeLookups(lookups.wide) }),
    firstRegistration: describeRounds(first),
    ...(steps.length > 0 && { warmupsMs, idleMsPerSecond: Math.round(mean(idleShares) * 1_000) }),
    ...Object.fromEntries(steps.map((step) => [step, ofStep(step)])),
    residentMb: rounded(megabytes(servingOf(system))),
  };
}

const lookupRateOf = (system: System, cluster: ClusterName): number =>
  middle(system.lookups[cluster], (found) => found.perProcessorSecond);

/** The headline figure: that of the first step, or of the lookups where no step ran. */
function headlineOf({ ours, stock }: Systems, { steps: [step] }: Plan) {
  if (step === undefined) {
    const unit = 'lookups/processor second';
    return { figure: lookupRateOf(ours, 'near'), peer: lookupRateOf(stock, 'near'), unit };
  }
  const unit = `ms of processor time for a round of '${step}'`;
  return { figure: meanNetMsOf(ours, step), peer: meanNetMsOf(stock, step), unit };
}

function outcomeOf(systems: Systems, plan: Plan): Outcome {
  const { ours, stock } = systems;
  const { size, steps, looksUp } = plan;
  const ratioOf = (figureOf: (system: System) => number): number => rounded(figureOf(ours) / figureOf(stock));
  const stepRatio = (step: StepName): number => ratioOf((system) => meanNetMsOf(system, step));
  const grossRatio = (step: StepName): number =>
    ratioOf((system) => mean(roundsOf(system, step).map(({ servingMs }) => servingMs)));
  const lookupsRatio = (cluster: ClusterName): number => ratioOf((system) => lookupRateOf(system, cluster));
  const residentMemoryRatio = ratioOf((system) => megabytes(servingOf(system)));
  const failed = sum(
    NAMES.flatMap((name) => {
      const { lookups, rounds } = systems[name];
      return [...lookups.near, ...lookups.wide, ...rounds].map((row) => row.failed);
    }),
  );
  const wereWarm = steps.length === 0 || NAMES.every((name) => isWarm(systems[name]));
  const { wide, near, everyMs, lookups } = SIZES[size];
  const headline = headlineOf(systems, plan);
  return {
    ...headline,
    ratio: headline.figure / headline.peer,
    met:
      failed === 0 &&
      wereWarm &&
      (!steps.includes('increment') || stepRatio('increment') <= GOAL_INCREMENT) &&
      (!looksUp || lookupsRatio('near') >= GOAL_LOOKUPS) &&
      (!steps.includes('changed') || residentMemoryRatio <= GOAL_MEMORY),
    goal:
      `one more topic takes at most ${GOAL_INCREMENT} times the processor time of warm stock name servers, without idle work; ` +
      `at least ${GOAL_LOOKUPS} of their lookups; at most ${GOAL_MEMORY} of their resident memory after the part 'tables'; no failure`,
    comparedWith: stock.servers.what,
    details: {
      registrationProcessorRatio: Object.fromEntries(steps.map((step) => [step, stepRatio(step)])),
      withIdleWorkRatio: Object.fromEntries(steps.map((step) => [step, grossRatio(step)])),
      firstRegistrationRatio: ratioOf(({ first }) => middle(first, ({ servingMs }) => servingMs)),
      wereWarm,
      residentMemoryRatio,
      ...(looksUp && {
        lookupsRatio: lookupsRatio('near'),
        wideLookupsRatio: lookupsRatio('wide'),
        lookedUp: { ...near, connections: lookups.connections, underWayOnEach: lookups.depth },
      }),
      registering: { ...wide, everyMs, bodyBytes: ours.first[0]?.bodyBytes ?? 0 },
      ours: describe(ours, plan),
      stock: describe(stock, plan),
    },
  };
}

function planOf(size: Size, { parts, rounds }: Selection): Plan {
  return {
    size,
    steps: PARTS.filter((part) => parts.includes(part)).flatMap((part) => STEPS_OF_PART[part]),
    rounds: rounds ?? SIZES[size].rounds,
    looksUp: parts.includes('lookups'),
  };
}

async function measure(size: Size, progress: Progress, selection: Selection): Promise<Outcome> {
  const plan = planOf(size, selection);
  const opened: System[] = [];
  const begin = async (starting: Promise<NameServers>): Promise<System> => {
    const servers = await starting;
    const lookups = { near: [], wide: [] };
    const generator = forkBeside('rocketmq-load');
    const system = { servers, generator, lookups, rounds: [], idleShares: [], warmupsMs: [], first: [] };
    opened.push(system);
    progress(servers.what);
    return system;
  };
  try {
    const stock = await begin(startStock(progress));
    const systems = { ours: await begin(startOurs()), stock };
    for (const name of NAMES) await open(systems[name], 'near', size);
    if (plan.looksUp) await lookUpInTurns(systems, 'near', size, progress);
    for (const name of NAMES) {
      const system: System = systems[name];
      const first = await open(system, 'wide', size);
      system.first.push(first);
      progress(`first registration, ${name}: ${first.servingMs} ms of processor time, p99 ${first.p99Ms} ms`);
    }
    if (plan.steps.length > 0) {
      await warmUp(systems, plan, progress);
      await registerInTurns(systems, plan, progress);
    }
    if (plan.looksUp) await lookUpInTurns(systems, 'wide', size, progress);
    return outcomeOf(systems, plan);
  } finally {
    await Promise.all(opened.map(({ generator }) => generator.end()));
    await Promise.all(opened.map(({ servers }) => servers.close()));
  }
}

export const rocketmq: Benchmark = {
  summary: 'route lookups and registrations of RocketMQ, against stock name servers',
  needs: ['java', 'mvn'],
  parts: PARTS,
  options: ['rounds'],
  measure,
};
