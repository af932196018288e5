/** A topic grows at a broker of release 4, moves to one of release 5 and shrinks there, and its group is rewound at both. */
import { eventually } from '../../../support/eventually.ts';
import type { RocketmqGround } from '../ground.ts';
import { pollux } from '../near/ground.ts';
import { FOR_QUICK_CLIENTS } from '../pollux-tier.ts';
import type { Findings, Row } from '../row.ts';
import { acknowledged, allSend, SEND_INTERVAL_MS } from '../traffic.ts';

const TOPIC = 'orders';
const GROUP = 'billing';
/** A minute: longer than the move would take if it did not wait for these messages. */
const DELAY_LEVEL = 5;
const DELAYED = 8;

async function run(ground: RocketmqGround, findings: Findings): Promise<void> {
  const agent = ground.agents['idc-a'];
  const flow = { name: 'steady', topic: TOPIC, agent };
  const join = (name: string) =>
    agent.join(name, { group: GROUP, topic: TOPIC, style: 'together', allocation: 'stock' });
  const timesGot = (member: string, of = flow.name): Map<number, number> => {
    const times = new Map<number, number>();
    for (const got of agent.gotBy(member)) if (got.of === of) times.set(got.n, (times.get(got.n) ?? 0) + 1);
    return times;
  };
  const allCome = (sent: readonly { readonly n: number }[], least: number, what: string): Promise<unknown> =>
    eventually(what, () => {
      const times = timesGot('first');
      return sent.every(({ n }) => (times.get(n) ?? 0) >= least);
    });
  const change = async (line: string, queues: string): Promise<void> => {
    const beganMs = Date.now();
    await pollux(ground, ...line.split(' '));
    findings.figure(line, Math.round((Date.now() - beganMs) / 1_000), 's');
    await eventually(`producers write to ${queues}`, () => {
      const used = new Set(
        acknowledged(flow)
          .slice(-20)
          .map(({ set, queue }) => `${set}/${queue}`),
      );
      return [...used].sort().join(' ') === queues;
    });
  };
  const rewind = async (where: string): Promise<void> => {
    const since = new Date();
    await allSend([flow]);
    const sent = acknowledged(flow).filter(({ atMs, tookMs }) => atMs - tookMs > since.getTime());
    await allCome(sent, 1, 'the group has read up to now');
    await eventually('the group has committed that', async () => {
      const skipped = await pollux(
        ground,
        'consumer-group',
        'skip',
        GROUP,
        '--to',
        String(sent.at(-1)?.atMs),
        '--plan',
      );
      return skipped.includes('nothing to skip');
    });
    await pollux(ground, 'consumer-group', 'rewind', GROUP, '--to', since.toISOString());
    await allCome(sent, 2, `${where} delivers them again`);
  };

  await ground.whole();
  await pollux(ground, 'topic', 'add', TOPIC, '--queues', 'set-b=2');
  for (const { name, nameServer } of ground.tier.nodes)
    await eventually(`${name} has the route`, () =>
      agent.ask('route', nameServer, TOPIC).then(
        () => true,
        () => false,
      ),
    );
  await join('first');
  await agent.ask('produce', flow.name, TOPIC, SEND_INTERVAL_MS);
  await change(`topic set ${TOPIC} --queues set-b=3`, 'set-b/0 set-b/1 set-b/2');
  await rewind('release 4');
  await agent.ask('delayed', 'delayed', TOPIC, DELAYED, DELAY_LEVEL);
  await change(`topic move ${TOPIC} --to set-a`, 'set-a/0 set-a/1 set-a/2');
  await change(`topic set ${TOPIC} --queues set-a=1`, 'set-a/0');
  await rewind('release 5');
  await allCome(acknowledged(flow), 1, 'nothing is unread');
  findings.expect(timesGot('first', 'delayed').size === DELAYED, 'delayed messages of the old set are lost');

  await agent.ask('close', 'first');
  await allSend([flow]);
  const skipped = acknowledged(flow).length;
  await pollux(ground, 'consumer-group', 'skip', GROUP, '--to', 'now');
  const skippedMs = Date.now();
  await join('second');
  await allSend([flow]);
  await agent.ask('halt', flow.name);
  const later = acknowledged(flow).filter(({ atMs, tookMs }) => atMs - tookMs > skippedMs);
  await eventually('what follows the skip is read', () => later.every(({ n }) => timesGot('second').has(n)));
  const early = acknowledged(flow)
    .slice(0, skipped)
    .filter(({ n }) => timesGot('second').has(n));
  findings.expect(early.length === 0, `${early.length} skipped messages were delivered`);
  const failed = agent.sentBy(flow.name).length - acknowledged(flow).length;
  findings.expect(failed === 0, `${failed} sends failed`);
  findings.figure('SEND_OK', acknowledged(flow).length);
}

export const QUEUE_CHANGE_ROW: Row = {
  name: 'queue-changes',
  what: 'a topic grows, moves to another set and shrinks under traffic, with rewinds and a skip; nothing is unread or lost',
  at: 'pollux',
  ground: () => ({
    sets: [
      {
        name: 'set-a',
        version: 'newest',
        idcs: ['idc-a'],
        fixedRoles: true,
        settings: { timerWheelEnable: true },
      },
      { name: 'set-b', version: 'naming', idcs: ['idc-b'], fixedRoles: true },
    ],
    configuration: FOR_QUICK_CLIENTS,
  }),
  run,
};
