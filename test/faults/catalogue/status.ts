/**
 * What `pollux status` says of a node, a master and a slave that is killed, restarted, frozen and cut off. The times are
 * printed; the tests of `core/node` assert their limit in virtual time.
 */
import { runLine } from '../../cli/run-against.ts';
import { eventually } from '../../support/eventually.ts';
import type { TierNode } from '../../support/tier.ts';
import type { Fault } from '../fault.ts';
import type { Scene } from '../scene.ts';

type Victim = {
  readonly name: string;
  readonly process: Pick<TierNode, 'kill' | 'signal'> & { start(): Promise<void> };
};

const VICTIMS: Readonly<Record<string, (scene: Scene) => Promise<Victim>>> = {
  node: (scene) => scene.leader().then((node) => ({ name: node.name, process: node })),
  master: (scene) => scene.master().then(({ id, redis }) => ({ name: id, process: redis })),
  slave: (scene) => scene.slaveAt('idc-a').then(({ id, redis }) => ({ name: id, process: redis })),
};

/** Seconds until the page matches. A node that is struck is the first that the command asks. */
async function untilShown(scene: Scene, name: string, pattern: string): Promise<string> {
  const nodes = scene.ground.tier.nodes.toSorted(
    (one, other) => Number(other.name === name) - Number(one.name === name),
  );
  const env = { POLLUX_NODES: nodes.map(({ httpUrl }) => httpUrl).join() };
  const startedMs = performance.now();
  await eventually(`the status shows ${pattern}`, async () => {
    const { stdout } = await runLine(['status'], { env });
    if (!new RegExp(pattern, 'm').test(stdout)) throw new Error(stdout);
    return true;
  });
  return `${((performance.now() - startedMs) / 1_000).toFixed(1)} s`;
}

type Blow = {
  strike(victim: Victim, scene: Scene): unknown;
  repair(victim: Victim, scene: Scene): unknown;
  readonly note?: string;
};

const BLOWS: Readonly<Record<string, Blow>> = {
  killed: {
    strike: ({ process }) => process.kill(),
    repair: ({ process }) => process.start(),
    note: 'restarted',
  },
  frozen: {
    strike: ({ process }) => process.signal('SIGSTOP'),
    repair: ({ process }) => process.signal('SIGCONT'),
  },
  'cut off': {
    strike: ({ name }, { ground }) => ground.sites.cut(name, ['idc-a', 'idc-b', 'witness']),
    repair: (_, { ground }) => ground.sites.heal(),
  },
};

export const STATUS: readonly Fault[] = Object.entries(VICTIMS).map(([kind, choose]) => ({
  layout: '2+1',
  policy: 'cross-idc',
  onShortage: 'degrade',
  special: 'plain',
  name: `status-names-a-${kind}`,
  what: `a ${kind} is killed, restarted, frozen and cut off: pollux status names it each time, and again when it is back`,
  run: async (scene) => {
    for (const [what, { strike, repair, note = '' }] of Object.entries(BLOWS)) {
      await untilShown(scene, '', '^health: +OK');
      const victim = await choose(scene);
      const { name } = victim;
      await strike(victim, scene);
      const named = await untilShown(scene, name, `^${name} .*  (down|silent)  `);
      await repair(victim, scene);
      const back = await untilShown(scene, name, `^${name} .*  (up|unlinked|resyncing|wrongRole)  .*${note}`);
      process.stderr.write(`${kind} ${what}: named after ${named}, back after ${back}\n`);
      await scene.whole();
      await scene.acknowledges();
    }
    await untilShown(scene, '', '^health: +OK');
  },
}));
