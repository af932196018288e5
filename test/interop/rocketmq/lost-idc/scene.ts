/** An IDC is lost under stock clients on both sides, the other IDC goes on, and the lost one returns. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { eventually } from '../../../support/eventually.ts';
import { IDCS } from '../../../support/ground.ts';
import { repeatOn } from '../../../support/repeat-on.ts';
import { COLD_BROKER, COLD_CLIENT } from '../../conditions.ts';
import type { Broker } from '../broker.ts';
import type { Idc, RocketmqGround, SetName } from '../ground.ts';
import { replicationOf } from '../replication.ts';
import { copiedTopics, createTopics, topicOf } from '../topics.ts';
import { longestGapMs } from '../traffic.ts';
import { type Count, SetClients } from './clients.ts';
import { otherIdc } from './ground.ts';

/** With these values of `tcp_retries2`, the kernel ends a silent connection after about 15 minutes, or after 13 s. */
const TCP_RETRIES = { usual: 15, few: 5 } as const;
/** So many sends of the cut-off producer meet a master that has lost its connections to the other IDC. */
const SENDS_AFTER_TIMEOUT = 2;

/**
 * `kill` ends the IDC's brokers and its node. `short-cut` heals as soon as the other IDC writes. `long-cut` outlasts the kernel's
 * timeout of the replication connections. The IDC's clients run on in each case, with the offsets that they have in memory.
 */
export const LOSSES = ['kill', 'short-cut', 'long-cut'] as const;

export type Scene = {
  readonly name: string;
  readonly idc: Idc;
  readonly loss: (typeof LOSSES)[number];
  /** Runs just before the IDC returns. */
  readonly whileLost?: () => Promise<void>;
};

type Outage = {
  /** The longest time in which the producer of the surviving IDC got no SEND_OK. */
  readonly writeGapMs: number;
  /** From the loss until the surviving consumers have read from every queue again. A short cut does not wait for that. */
  readonly readGapMs: number | null;
};

export type SetOutcome = Outage &
  Count & {
    readonly set: SetName;
    /** The IDC of the master before the loss. */
    readonly masterIdc: Idc;
    /** From the IDC's return until all brokers of the set are in sync. */
    readonly rejoinMs: number;
  };

/** Moves each master to its set's first IDC, and starts the clients. One transaction stays open, which can delay a demotion. */
export async function startClients(ground: RocketmqGround, name: string): Promise<readonly SetClients[]> {
  await ground.begin();
  await createTopics(ground);
  const all = ground.sets.map((set) => new SetClients(ground, set.name, name));
  await Promise.all([copiedTopics(ground), ...all.map((clients) => clients.start())]);
  for (const { set } of all)
    await repeatOn([COLD_CLIENT, COLD_BROKER], () =>
      ground.agents['idc-b'].ask('witness', 'open', topicOf(set)),
    );
  return all;
}

async function setTcpRetries({ brokers }: RocketmqGround, retries: number): Promise<void> {
  const script = `echo ${retries} > /proc/sys/net/ipv4/tcp_retries2`;
  for (const { host } of brokers) {
    const [program = '', ...parameters] = host.command(['sh', '-c', script]);
    await promisify(execFile)(program, parameters);
  }
}

async function strike({ sites, brokers, tier }: RocketmqGround, { idc, loss }: Scene): Promise<unknown> {
  if (loss !== 'kill') return sites.cut(idc, [otherIdc(idc), 'witness']);
  return Promise.all([
    ...brokers.filter(({ place }) => place.idc === idc).map((broker) => broker.kill()),
    ...tier.nodes.filter(({ site }) => site === idc).map((node) => node.kill()),
  ]);
}

async function outlastConnections(
  { brokers }: RocketmqGround,
  master: Broker,
  clients: SetClients,
): Promise<void> {
  const { set, idc } = master.place;
  const nearSlaves = brokers.filter(({ place }) => place.set === set && place.idc === idc).length - 1;
  await eventually(
    `${master.name} has lost its connections to the other IDC`,
    async () => (await replicationOf(master)).haConnectionInfo.length <= nearSlaves,
  );
  const closedMs = Date.now();
  await eventually(
    `the producer beside ${master.name} sends again`,
    () => clients.sentSince(idc, closedMs).length >= SENDS_AFTER_TIMEOUT,
  );
}

async function awaitSurvivors(clients: SetClients, { idc, loss }: Scene, lostMs: number): Promise<Outage> {
  const survivor = otherIdc(idc);
  await clients.awaitWrites([survivor]);
  const writeGapMs = longestGapMs(clients.producers[survivor], lostMs, Date.now());
  if (loss === 'short-cut') return { writeGapMs, readGapMs: null };
  await clients.awaitReads([survivor]);
  return { writeGapMs, readGapMs: Date.now() - lostMs };
}

/** Throws if the surviving IDC does not write and read by itself, or if a broker does not rejoin. */
export async function playScene(
  ground: RocketmqGround,
  scene: Scene,
  progress: (line: string) => void,
): Promise<readonly SetOutcome[]> {
  const { name, idc, loss } = scene;
  const started = await startClients(ground, name);
  const sets = await Promise.all(
    started.map(async (clients) => ({ clients, master: await ground.master(clients.set) })),
  );
  try {
    if (loss === 'long-cut') await setTcpRetries(ground, TCP_RETRIES.few);
    const lostMs = Date.now();
    await strike(ground, scene);
    progress(`${idc} is ${loss === 'kill' ? 'killed' : 'cut off'}, and its clients keep running`);
    const survived = await Promise.all(
      sets.map(async ({ clients, master }) => {
        const [outage] = await Promise.all([
          awaitSurvivors(clients, scene, lostMs),
          loss === 'long-cut' && outlastConnections(ground, master, clients),
        ]);
        return { clients, masterIdc: master.place.idc, ...outage };
      }),
    );
    await scene.whileLost?.();
    progress(`${otherIdc(idc)} has gone on by itself, and ${idc} now returns`);
    await ground.repair();
    const returnedMs = Date.now();
    return await Promise.all(
      survived.map(async ({ clients, ...outage }) => {
        await ground.whole(clients.set);
        const rejoinMs = Date.now() - returnedMs;
        await clients.awaitWrites(IDCS);
        return { set: clients.set, ...outage, rejoinMs, ...(await clients.finish()) };
      }),
    );
  } finally {
    await setTcpRetries(ground, TCP_RETRIES.usual);
    await ground.repair();
  }
}
