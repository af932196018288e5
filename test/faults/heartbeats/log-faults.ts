/** Faults of a group of the example broker, which registers by heartbeat. */
import assert from 'node:assert/strict';
import { appendFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { eventually } from '../../support/eventually.ts';
import {
  EXAMPLE_BROKER,
  type ExampleBroker,
  LOG_GROUP,
  OTHER_BROKER,
} from '../../support/example-brokers.ts';
import { IDCS, operate } from '../../support/ground.ts';
import type { Fault } from '../fault.ts';
import type { LogScene } from './log-scene.ts';

export type LogFault = Pick<Fault, 'name' | 'what' | 'layout' | 'policy'> & {
  /** Gets the master and the epoch from before the fault. */
  readonly strike: (scene: LogScene, master: ExampleBroker, epoch: number) => Promise<void>;
};

/** Leaves the master dead, with a line in its log that no other broker has. */
async function killWithOwnLine(master: ExampleBroker): Promise<void> {
  await master.kill();
  appendFileSync(master.logFile, 'only the old master has this\n');
}

const switchTo = (scene: LogScene, { id }: ExampleBroker): Promise<string> =>
  operate(scene, `group switchover ${LOG_GROUP} --to ${id}`);

/** Starts a broker from a copy of the example in which one passage is replaced. */
function startChanged({ tier }: LogScene, broker: ExampleBroker, passage: RegExp, replacement: string): void {
  const example = readFileSync(EXAMPLE_BROKER, 'utf8');
  const program = join(tier.directory, 'changed.py');
  assert.match(example, passage);
  writeFileSync(program, example.replace(passage, replacement));
  broker.start(['python3', program]);
}

const FAULTS: readonly Omit<LogFault, 'layout' | 'policy'>[] = [
  {
    name: 'heartbeat-master-killed',
    what: 'the master dies with a line of its own, returns, truncates that line, and is promoted again',
    strike: async (scene, master, epoch) => {
      await killWithOwnLine(master);
      await scene.masterAfter(epoch);
      await scene.acknowledges();
      master.start();
      await scene.whole();
      await switchTo(scene, master);
    },
  },
  {
    name: 'heartbeat-master-frozen',
    what: 'the master is frozen, and acknowledges nothing when it wakes up after the failover',
    strike: async (scene, master, epoch) => {
      master.signal('SIGSTOP');
      await scene.masterAfter(epoch);
      await scene.acknowledges();
      const late = fetch(`http://${master.address}/append`, { method: 'POST', body: 'too late' });
      master.signal('SIGCONT');
      assert.notEqual((await late).status, 200);
    },
  },
  {
    name: 'heartbeat-master-cut-off-with-a-client',
    what: "the master's IDC is cut off with its writer inside, and the other IDC takes over",
    strike: async (scene, { site }, epoch) => {
      const others = IDCS.filter((idc) => idc !== site);
      const inside = scene.clients.each.find(({ idc }) => idc === site) ?? assert.fail('no writer is inside');
      await scene.sites.cut(site, [...others, 'witness']);
      await scene.masterAfter(epoch);
      const acknowledged = inside.acknowledged.length;
      const tried = inside.unknown;
      await scene.acknowledges(others);
      await eventually('the writer inside has tried again', () => inside.unknown > tried + 1);
      assert.equal(inside.acknowledged.length, acknowledged, 'the old master acknowledged a write');
    },
  },
  {
    name: 'heartbeat-all-restarted',
    what: 'all brokers are killed at once, and the group resumes from their disks',
    strike: async (scene, _master, epoch) => {
      await Promise.all(scene.brokers.map((broker) => broker.kill()));
      for (const broker of scene.brokers) broker.start();
      await scene.masterAfter(epoch);
    },
  },
  {
    name: 'heartbeat-rotation',
    what: 'a rotation moves the master out of its IDC and back',
    strike: async (scene, master, epoch) => {
      await eventually('a rotation could begin', async () => {
        assert.deepEqual(JSON.parse(await operate(scene, 'drill rotation --plan --json')).obstacles, []);
        return true;
      });
      await operate(scene, 'drill rotation --hold 1s --healthy 500ms --stall 60s --resume-after 500ms');
      assert.equal(await scene.masterAfter(epoch + 1), master);
    },
  },
];

/** These faults change the example's source, so they cannot be tried with another broker. */
const OF_THE_EXAMPLE: typeof FAULTS = [
  {
    name: 'heartbeat-adapter-does-not-truncate',
    what: 'a former master follows again without truncating: an alert names it, and it is never promoted',
    strike: async (scene, careless, epoch) => {
      await killWithOwnLine(careless);
      const second = await scene.masterAfter(epoch);
      startChanged(scene, careless, /disk\.truncate\(keep.*/, 'pass');
      await eventually('an alert names the missing truncation', async () =>
        (await scene.group()).alerts.some(({ message }) => message.includes('truncated its log')),
      );
      await assert.rejects(switchTo(scene, careless));
      await scene.acknowledges();
      const before = await scene.group();
      await second.kill();
      assert.notEqual(await scene.masterAfter(before.epoch), careless);
      await careless.kill();
      rmSync(dirname(careless.logFile), { recursive: true });
    },
  },
];

export const LOG_FAULTS: readonly LogFault[] = [...FAULTS, ...(OTHER_BROKER ? [] : OF_THE_EXAMPLE)].map(
  (fault) => ({
    ...fault,
    layout: '2+1',
    policy: 'cross-idc',
  }),
);
