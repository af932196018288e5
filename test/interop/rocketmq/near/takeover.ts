/** Rows that measure, at the handlers, how long queues stay unread after the silent loss of an IDC with consumers. */
import { setTimeout as pause } from 'node:timers/promises';
import { eventually, WAIT_LIMIT_MS } from '../../../support/eventually.ts';
import type { GroundPlanner, RocketmqGround, SetPlan } from '../ground.ts';
import { advisedGround } from '../lost-idc/ground.ts';
import type { Findings, Row } from '../row.ts';
import { Fleet, type GroupPlan, isAcknowledged, type Message } from './fleet.ts';
import { addTopic, nearGround, QUEUES_PER_SET } from './ground.ts';

/** The loss of idc-a takes the master of set-a, and leaves the master of set-b. */
const SETS: readonly SetPlan[] = [
  { name: 'set-a', version: 'newest', idcs: ['idc-a', 'idc-a', 'idc-b'] },
  { name: 'set-b', version: 'newest', idcs: ['idc-b', 'idc-a'] },
];
const LONGEST_STOCK_WAIT_MS = 150_000;
/** A takeover would have happened within this time. */
const NODE_DOWN_MS = 20_000;
/** A group counts as quicker than its peer if it waits less than this share of the peer's time. */
const SHARE_OF_PEER = 0.8;
const JUDGE_EVERY_MS = 1_000;
/** Slaves copy new topics and consumer groups within this time. */
const STEADY_MS = 15_000;

/** Only the producers poll each second, so that their wait does not hide that of the consumers. */
const defaultGround: GroundPlanner = (_, sites) => nearGround(sites, { pollMs: 1_000, sets: SETS });

const LIBRARY_IN_B = ['idc-b', 'library'] as const;
const LIBRARY: GroupPlan['members'] = [['idc-a', 'library'], LIBRARY_IN_B];
/** AVG_BY_CIRCLE gives each member queues of both sets. */
const STOCK: GroupPlan['members'] = [
  ['idc-a', 'circle'],
  ['idc-b', 'circle'],
];

const readsOf = ({ readers }: Message, name: string): number =>
  readers.filter(({ group }) => group === name).length;

function until(what: string, isSo: () => boolean): Promise<true> {
  const look = async (): Promise<boolean> => {
    await pause(JUDGE_EVERY_MS);
    return isSo();
  };
  return eventually(what, look, WAIT_LIMIT_MS + LONGEST_STOCK_WAIT_MS);
}

async function startFleet(
  ground: RocketmqGround,
  topic: string,
  groups: readonly GroupPlan[],
): Promise<Fleet> {
  await ground.begin();
  await addTopic(ground, topic);
  const fleet = new Fleet(ground, topic, groups);
  await fleet.start();
  await pause(STEADY_MS);
  await until('every member reads, and no queue has two readers', () => {
    const recent = fleet.messages(Date.now() - 5_000, Date.now() - 2_000).filter(isAcknowledged);
    const readers = new Set(recent.flatMap((message) => message.readers));
    return groups.every(
      ({ name }) =>
        recent.every((message) => readsOf(message, name) === 1) &&
        fleet.membersOf(name).every((member) => readers.has(member)),
    );
  });
  return fleet;
}

async function drain(fleet: Fleet): Promise<void> {
  await fleet.stopProducers();
  await until('every acknowledged message has reached a handler of each group', () =>
    fleet
      .messages()
      .filter(isAcknowledged)
      .every((message) => fleet.groups.every(({ name }) => readsOf(message, name) > 0)),
  );
}

/**
 * For each set, the time from the loss until the group has handled a newer message of every queue. That includes the
 * time in which the set took no writes. It is infinite while a queue is unread.
 */
function waitsOf({ agents }: RocketmqGround, fleet: Fleet, group: string, lostMs: number): number[] {
  const producer = fleet.producerOf('idc-b');
  const newer = agents['idc-b'].sentBy(producer).filter(({ atMs, tookMs }) => atMs - tookMs > lostMs);
  const places = new Map(newer.map(({ n, set, queue }) => [n, `${set}/${queue}`]));
  const handled = fleet
    .membersOf(group)
    .flatMap(({ name }) => agents['idc-b'].gotBy(name))
    .filter(({ of }) => of === producer);
  const resumedMs = (place: string): number => {
    const times = handled.flatMap(({ n, atMs }) => (places.get(n) === place ? atMs : []));
    return Math.min(...times);
  };
  return SETS.map(({ name }) => {
    const times = Array.from({ length: QUEUES_PER_SET }, (_, queue) => resumedMs(`${name}/${queue}`));
    return Math.max(...times) - lostMs;
  });
}

/** Cuts idc-a off. Each of `groups` has to read all queues again sooner than `peer`, which waits for a timer of the brokers. */
async function loseIdc(
  ground: RocketmqGround,
  findings: Findings,
  groups: readonly GroupPlan[],
  peer: GroupPlan,
): Promise<void> {
  const fleet = await startFleet(ground, 'takeover', [...groups, peer]);
  fleet.abandon('idc-a');
  await ground.sites.cut('idc-a', ['idc-b', 'witness']);
  const lostMs = Date.now();
  const longestMs = ({ name }: GroupPlan): number => Math.max(...waitsOf(ground, fleet, name, lostMs));
  await until('every queue is read again', () => fleet.groups.map(longestMs).every(Number.isFinite));
  await drain(fleet);
  const messages = fleet.messages();
  for (const { name } of fleet.groups) {
    const [lost, surviving] = waitsOf(ground, fleet, name, lostMs).map((ms) => (ms / 1_000).toFixed(1));
    const repeated = messages.filter((message) => readsOf(message, name) > 1).length;
    findings.figure(
      name,
      `${lost} s (master lost) and ${surviving} s (master survives; ${repeated} repeated)`,
    );
  }
  for (const group of groups)
    findings.expect(
      longestMs(group) < longestMs(peer) * SHARE_OF_PEER,
      `${group.name} waited about as long as ${peer.name}`,
    );
}

async function loseNode(ground: RocketmqGround, findings: Findings): Promise<void> {
  const name = 'beside-lost-node';
  const fleet = await startFleet(ground, 'lost-node', [{ name, members: LIBRARY, periods: 'default' }]);
  const killedMs = Date.now();
  await ground.tier.nodes.find(({ site }) => site === 'idc-a')?.kill();
  await pause(NODE_DOWN_MS);
  await drain(fleet);
  const moved = fleet
    .messages(killedMs)
    .filter(({ set, readers }) => set === 'set-a' && readers.some(({ idc }) => idc !== 'idc-a'));
  findings.expect(moved.length === 0, `idc-b read ${moved.length} messages of the queues of idc-a`);
  await fleet.stop();
  await ground.repair();
}

export const TAKEOVER_ROWS: readonly Row[] = [
  {
    name: 'takeover-not-for-node',
    what: 'members with the library keep their queues when only the node of their IDC is lost',
    at: 'pollux',
    ground: defaultGround,
    alone: true,
    run: loseNode,
  },
  {
    name: 'takeover-library',
    what: "with RocketMQ's default periods, the library reads the queues of a lost IDC long before stock consumers do",
    at: 'pollux',
    ground: defaultGround,
    alone: true,
    run: (ground, findings) =>
      loseIdc(
        ground,
        findings,
        [
          { name: 'library', members: LIBRARY, periods: 'default' },
          { name: 'library-orderly', members: LIBRARY, periods: 'default', style: 'orderly' },
          // The pulls of these members hang at the lost master.
          { name: 'library-in-idc-b', members: [LIBRARY_IN_B, LIBRARY_IN_B], periods: 'default' },
        ],
        { name: 'stock-default', members: STOCK, periods: 'default' },
      ),
  },
  {
    name: 'takeover-advised',
    what: "with the advised settings, stock consumers read the queues of a lost IDC before an ordered queue's lock expires",
    at: 'pollux',
    ground: advisedGround(...SETS),
    alone: true,
    run: (ground, findings) =>
      loseIdc(
        ground,
        findings,
        [
          { name: 'stock-advised', members: STOCK },
          { name: 'library-advised', members: LIBRARY },
        ],
        { name: 'stock-advised-orderly', members: STOCK, style: 'orderly' },
      ),
  },
];
