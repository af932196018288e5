/** The soak's faults that concern a broker set, and the faults of brokers' disks. */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { SeededRandom } from '../../../../src/core/primitives/seeded-random.ts';
import { RESPONSE } from '../../../../src/rocketmq/wire/codes.ts';
import { eventually } from '../../../support/eventually.ts';
import { remotingClient } from '../../../support/remoting-client.ts';
import { BROKER_PORT, type Broker } from '../../rocketmq/broker.ts';
import { FAULTS as SOAK_FAULTS } from '../faults/catalogue.ts';
import { cutOffIdc, cutPowerOf } from '../faults/clean.ts';
import { dropLargePackets } from '../faults/grey.ts';
import { atServer, type Inject } from '../faults/targets.ts';
import { SEEDS } from '../plan.ts';
import { pick } from '../scene.ts';
import { seconds } from '../timeline.ts';
import { OLD_CLIENT_GROUP, oldClientHostIn, SET } from './layout.ts';
import { brokerNamed, masterBroker, type OneSetScene, setDetail } from './scene.ts';

/** The least age of an older disk. */
const OLDER_BY_MS = 3_000;
/** An election may have chosen a broker just before its death, and then makes it the only member. */
const ELECTION_IN_FLIGHT_MS = 1_000;
const LONGEST_STAGGER_MS = 5_000;
/** RocketMQ marks its disk as full above 90%, but first looks at it a minute after its start. */
const NEARLY_FULL = { share: 0.93, leastUptimeMs: 60_000 };
const GET_CONSUMER_LIST = 38;
const DISK_LOSSES = ['emptied', 'replaced', 'older', 'unflushed'] as const;
type DiskLoss = (typeof DISK_LOSSES)[number];

/** The clients still reach this master, so it collects messages that nobody confirms. */
const masterIsolated = atServer([SET], 'master', async ({ ground }, { name }) => {
  const others = [...ground.servers, ...ground.tier.nodes].map((other) => other.name);
  const { heal } = await ground.sites.cut(name, others);
  return { what: `${name} is cut off from its slaves and the nodes`, repair: heal };
});

/** The old master forwards its clients' requests while it stops, so the episode's other faults hit that too. */
const masterTerminated = atServer<OneSetScene>([SET], 'master', async (scene, { name }) => {
  const broker = brokerNamed(scene, name);
  const stopped = broker.stop();
  return { what: `${name} gets SIGTERM`, repair: () => stopped.then(() => broker.start()) };
});

/** A broker knows a consumer from its first heartbeat on, and the old client sends one every 30 s. */
async function knowsOldClient({ host }: Broker): Promise<boolean> {
  const client = await remotingClient({ host: host.address, port: BROKER_PORT });
  const fields = { consumerGroup: OLD_CLIENT_GROUP.name };
  const { code } = await client.ask(GET_CONSUMER_LIST, { fields }).finally(client.close);
  return code === RESPONSE.success;
}

/**
 * The old client crashes. Its successor starts in the master's IDC and gets its routes, but reaches no broker yet. Then that IDC is
 * cut off, and the master restarts without getting a role. So the successor takes the queues over at that broker.
 */
const restartsInCutOffIdc: Inject<OneSetScene> = async (scene, random) => {
  const { ground, clients, faultyHosts } = scene;
  const master = masterBroker(scene);
  const { idc } = master.place;
  const brokers = ground.servers.map(({ name }) => name);
  // A second fault must not replace the master while the successor starts.
  for (const name of brokers) faultyHosts.add(name);
  await clients.old.crash();
  const withoutBrokers = await ground.sites.cut(oldClientHostIn(idc), brokers);
  await clients.old.start(idc, random.integer(0, SEEDS));
  const cut = await cutOffIdc(scene, idc);
  await master.kill();
  await master.start();
  await withoutBrokers.heal();
  await eventually(`${master.name} knows the old client`, () => knowsOldClient(master));
  return { ...cut, what: `${cut.what}, and ${master.name} and the old client restart there` };
};

/** Copies the store of a running broker, unless an earlier restart has left a copy. */
async function ensureOlderCopy({ ground, recorder }: OneSetScene, broker: Broker): Promise<void> {
  if (ground.disks.copiedMs(broker) !== null) return;
  process.kill(broker.pid(), 'SIGSTOP');
  await ground.disks.copy(broker, recorder.now()).finally(() => process.kill(broker.pid(), 'SIGCONT'));
  await sleep(OLDER_BY_MS);
}

/** Damages the disk of a dead broker, unless the sync state set has no other member. Returns what it has done. */
async function loseDisk(scene: OneSetScene, broker: Broker, loss: DiskLoss): Promise<string> {
  const { disks } = scene.ground;
  await sleep(ELECTION_IN_FLIGHT_MS);
  const { brokers, controlled } = await setDetail(scene);
  const members = brokers.filter(({ id }) => id !== null && controlled?.syncStateSet.includes(id));
  if (members.every(({ address }) => address === broker.address || address === ''))
    return 'keeps its disk, which is the only copy';
  switch (loss) {
    case 'emptied':
      disks.empty(broker, { keepsIdentity: true });
      return 'gets an empty store';
    case 'replaced':
      disks.empty(broker, { keepsIdentity: false });
      return 'gets an empty disk, without its identity';
    case 'older':
      await disks.restoreCopy(broker);
      return `gets its store as it was at ${seconds(disks.copiedMs(broker) ?? 0)}`;
    case 'unflushed':
      await disks.restoreCopyButEpochs(broker);
      return `keeps its epoch file, but loses all else that it has stored since ${seconds(disks.copiedMs(broker) ?? 0)}`;
  }
}

const diskLost = (role: 'master' | 'slave'): Inject<OneSetScene> =>
  atServer<OneSetScene>([SET], role, async (scene, { name }, random) => {
    const broker = brokerNamed(scene, name);
    const loss = pick(random, DISK_LOSSES);
    if (loss === 'older' || loss === 'unflushed') await ensureOlderCopy(scene, broker);
    await broker.kill();
    return {
      what: `${name} is killed, and ${await loseDisk(scene, broker, loss)}`,
      repair: () => broker.start(),
    };
  });

/** The broker whose disk is damaged returns first, and the others each after a random time. */
const wholeSetKilled: Inject<OneSetScene> = async (scene, random) => {
  const { brokers } = scene.ground.rocketmq;
  for (const { name } of brokers) scene.faultyHosts.add(name);
  const first = pick(random, brokers);
  const loss = pick(random, [...DISK_LOSSES, 'none', 'none'] as const);
  if (loss === 'older' || loss === 'unflushed') await ensureOlderCopy(scene, first);
  await Promise.all(brokers.map((broker) => broker.kill()));
  const damage = loss === 'none' ? '' : `, and ${first.name} ${await loseDisk(scene, first, loss)}`;
  const startLater = async (broker: Broker): Promise<void> => {
    if (broker !== first) await sleep(random.integer(0, LONGEST_STAGGER_MS));
    await broker.start();
  };
  return {
    what: `all brokers are killed${damage}`,
    affects: [SET],
    repair: () => Promise.all(brokers.map(startLater)),
  };
};

function uptimeMsOf(broker: Broker): number {
  const ticksPerSecond = 100;
  // The process's start time is the 22nd field.
  const startTicks = Number(readFileSync(`/proc/${broker.pid()}/stat`, 'utf8').split(' ')[21]);
  return 1_000 * (Number.parseFloat(readFileSync('/proc/uptime', 'utf8')) - startTicks / ticksPerSecond);
}

async function fillDisk(scene: OneSetScene, { name }: { readonly name: string }, random: SeededRandom) {
  const broker = brokerNamed(scene, name);
  const isNearlyFull = random.next() < 0.7 && uptimeMsOf(broker) > NEARLY_FULL.leastUptimeMs;
  const share = isNearlyFull ? NEARLY_FULL.share : 1;
  const free = await scene.ground.disks.fill(broker, share);
  const repair = async (): Promise<void> => {
    free();
    if (isNearlyFull) return;
    // A failed write to a mapped file ends threads of the broker, or its process.
    await broker.kill();
    await broker.start();
  };
  return { what: `${name} has a disk that is ${Math.round(share * 100)}% full`, repair };
}

export const FAULTS = {
  brokerMaster: SOAK_FAULTS.brokerMaster,
  brokerSlave: SOAK_FAULTS.brokerSlave,
  replicationCut: SOAK_FAULTS.replicationCut,
  brokerRefuses: SOAK_FAULTS.brokerRefuses,
  brokerLineNarrow: SOAK_FAULTS.brokerLineNarrow,
  leader: SOAK_FAULTS.leader,
  follower: SOAK_FAULTS.follower,
  leaderDiskSlow: SOAK_FAULTS.leaderDiskSlow,
  majorityLost: SOAK_FAULTS.majorityLost,
  idcCutOff: SOAK_FAULTS.idcCutOff,
  idcLosesPower: SOAK_FAULTS.idcLosesPower,
  linkCut: SOAK_FAULTS.linkCut,
  linkLossy: SOAK_FAULTS.linkLossy,
  sitesFarApart: SOAK_FAULTS.sitesFarApart,
  largePacketsVanish: dropLargePackets,
  masterIsolated,
  masterTerminated,
  masterIdcCutOff: (scene) => cutOffIdc(scene, masterBroker(scene).place.idc),
  masterIdcLosesPower: (scene) => cutPowerOf(scene, masterBroker(scene).place.idc),
  restartsInCutOffIdc,
  masterDiskLost: diskLost('master'),
  slaveDiskLost: diskLost('slave'),
  masterDiskFull: atServer([SET], 'master', fillDisk),
  slaveDiskFull: atServer([SET], 'slave', fillDisk),
  wholeSetKilled,
} satisfies Record<string, Inject<OneSetScene>>;
export type FaultName = keyof typeof FAULTS;
