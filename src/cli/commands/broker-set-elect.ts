/** `pollux broker-set elect`: like `mqadmin electMaster`, but needs a token and records who asked. */

import { Command } from 'commander';
import { LIMITS } from '../../core/primitives/limits.ts';
import { AdminClient } from '../../sdk/admin-client.ts';
import { orFail } from '../ask.ts';
import { readCount } from '../option-values.ts';
import { done, EXIT, type Outcome } from '../outcome.ts';
import type { Invocation, Subcommand } from '../register.ts';
import { facts, lineList, section } from '../terminal.ts';

async function showPlan(
  { ask, paint }: Invocation,
  brokerSet: string,
  { to, unsafe }: { readonly to: number; readonly unsafe: boolean },
): Promise<Outcome> {
  const plan = await ask('comparing the brokers', 'brokerSetElectPlan', {
    parameters: { brokerSet },
    query: { to: String(to) },
  });
  const head = facts([
    ['plan for', `the election of broker ${to} of ${brokerSet} (nothing was changed)`],
    ['master', plan.from === to ? `${to} already` : `${plan.from ?? 'none'} -> ${to}`],
    ['in sync', plan.isInSync ? 'yes' : paint.bad('no, so it may lack acknowledged messages')],
  ]);
  const shown = `${head}\n${section(paint, 'GOOD TO KNOW', lineList(plan.warnings.map((warning) => `- ${warning}`)))}`;
  if (plan.isInSync || unsafe) return done(plan, shown);
  const text = `pollux: broker ${to} is not in sync, or has a fault; --unsafe accepts the loss of the messages that it lacks`;
  return { exit: EXIT.refused, json: plan, shown, text };
}

export const brokerSetElect: Subcommand = (register) =>
  register(
    new Command('elect')
      .description("make a broker the master of its RocketMQ broker set (for Redis, see 'group switchover')")
      .argument('<name>')
      .requiredOption(
        '--to <id>',
        'the id of the broker to elect, which must be in the sync state set unless --unsafe is given',
        readCount(1),
      )
      .option(
        '--unsafe',
        'elect a broker that is out of sync, reports a fault or lacks ACL users, and accept the loss of the messages that it lacks',
      )
      .option(
        '--plan',
        'only show what the move would mean for clients, such as ACL users that the broker lacks',
      ),
    async (invocation, { positionals: [brokerSet], options }) => {
      const { connection, interruption, progress } = invocation;
      const body = { unsafe: options.unsafe === true, to: options.to };
      if (options.plan === true) return showPlan(invocation, brokerSet, body);
      const timeoutMs = connection.timeoutMs + LIMITS.slaveCopyMs + LIMITS.lateElectionMs;
      const client = new AdminClient({ ...connection, timeoutMs });
      const answer = orFail(
        await progress.during(
          `electing broker ${body.to} of ${brokerSet}, once it has copied topics, groups and offsets`,
          interruption.during(() => client.call('brokerSetElect', { parameters: { brokerSet }, body })),
        ),
      );
      const { changed, master, masterEpoch } = answer;
      const verb = changed ? 'is' : 'was already';
      return done(answer, `broker ${master} ${verb} the master of ${brokerSet}, epoch ${masterEpoch}`);
    },
  );
