/**
 * Runs in which one server restarts without a command that a failover needs. It must be named with that command, and neither
 * join nor epoch, until an operator does what the alert says. All oracles of the failover profile look on as well.
 */
import { z } from 'zod';
import { must } from '../../../src/core/primitives/assert.ts';
import type { ModelServer } from '../redis/model-server.ts';
import { streamsOf } from '../world/streams.ts';
import { demand } from '../world/violation.ts';
import { Dice } from './dice.ts';
import { Life } from './failover.ts';
import { drawFailoverPlan } from './failover-plan.ts';
import { failoverPlanSchema } from './failover-plan-schema.ts';
import type { LifeReport, OnNote, Profile } from './profile.ts';

const COMMANDS = 'REPLICAOF CONFIG ACL CLIENT MULTI EXEC AUTH INFO PING PSYNC REPLCONF WAIT'.split(' ');
const SETTLED_WITHIN_MS = 20_000;
const STAYS_OUT_MS = 2_000;

const planSchema = failoverPlanSchema.extend({ renamed: z.string(), victim: z.enum(['master', 'slave']) });
type Plan = z.infer<typeof planSchema>;

function drawPlan(seed: number): Plan {
  const dice = new Dice(streamsOf(seed)('renamed commands'));
  const base = drawFailoverPlan(seed);
  const group = { ...base.brokers.groups[0], policy: 'cross-idc', onShortage: 'degrade' };
  return planSchema.parse({
    ...base,
    brokers: { ...base.brokers, groups: [group], lateShare: 0, witnessReaches: true },
    faults: [],
    renamed: COMMANDS[seed % COMMANDS.length],
    victim: dice.pick(['master', 'slave']),
  });
}

function restartWithout(server: ModelServer, command: string): void {
  const file = must(server.file, 'a managed server has a file');
  server.kill();
  server.file = { ...file, settings: new Map(file.settings).set('rename-command', command) };
  server.start();
}

async function live(plan: Plan, onNote?: OnNote): Promise<LifeReport> {
  const life = new Life(plan, onNote);
  const { world } = life;
  const group = must(life.tier.groups[0], 'a plan has a group');
  const now = () => must(life.committed.of(group.key), 'the group is declared').now;
  const described = (): string => `without ${plan.renamed}: ${life.describe(group)}`;
  await life.adoptAll();
  const [id, server] = must(
    [...group.byReplica].find(([one]) => (one === now().master) === (plan.victim === 'master')),
    'a group has a master and a slave',
  );
  world.note(`${id} restarts without ${plan.renamed}`);
  restartWithout(server, plan.renamed);
  const isLetIn = (): boolean =>
    [...now().reigns, ...now().syncSets.flatMap(({ members }) => members)].some(
      ({ incarnation }) => incarnation === server.process?.runId,
    );
  const cause = new RegExp(`^${id} .*\\b${plan.renamed}\\b.*Remove rename-command`);
  const isNamed = (): boolean =>
    (world.leader()?.loop().alerts() ?? []).some(({ message }) => cause.test(message));
  const goesOn = (): boolean =>
    now().phase.kind === 'active' &&
    now().master !== id &&
    now().syncSets.at(-1)?.members.length === group.servers.length - 2;
  await world.runUntil(() => isLetIn() || (isNamed() && goesOn()), SETTLED_WITHIN_MS);
  await world.run(STAYS_OUT_MS);
  demand(!isLetIn(), 'a server that lacks a command neither joins nor reigns', described);
  demand(goesOn(), 'a group goes on without a server that lacks a command', described);
  demand(await world.runUntil(isNamed, SETTLED_WITHIN_MS), 'an alert names the missing command', described);
  world.note('the operator removes rename-command');
  restartWithout(server, '');
  world.heal();
  await life.becomeWhole();
  demand(!isNamed(), 'an alert ends with its cause', described);
  return life.end();
}

const prepared = (plan: Plan) => ({ plan, live: (onNote?: OnNote) => live(plan, onNote) });

export const renamedCommands: Profile = {
  name: 'renamed-commands',
  mustHappen: {},
  prepare: (seed) => prepared(drawPlan(seed)),
  resume: (written) => prepared(planSchema.parse(written)),
};
