/**
 * `pollux secure enforce-grants`. It changes the running tier, whereas the other subcommands of
 * `pollux secure` write files.
 */
import { Command, Option } from 'commander';
import { counted } from '../../core/primitives/figure-text.ts';
import { fileLines } from '../applications/grant-text.ts';
import { done, EXIT } from '../outcome.ts';
import type { Subcommand } from '../register.ts';
import { table } from '../terminal.ts';

export const enforceGrants: Subcommand = (register) =>
  register(
    new Command('enforce-grants')
      .description(
        "let an application use another application's topic only with the owner's grant; this changes the running tier, not a configuration file",
      )
      .option(
        '--plan',
        'only list the applications that would lose access to a topic, and the YAML lines that would grant it',
      )
      .option(
        '--force',
        'enforce grants even if that locks out applications that use a topic without a grant',
      )
      .addOption(
        new Option(
          '--off',
          "stop enforcing grants, so that applications can use each other's topics again",
        ).conflicts(['plan', 'force']),
      ),
    async ({ ask, paint }, { options: { plan = false, force = false, off = false } }) => {
      const answer = await ask('comparing uses and grants', 'grantPolicySet', {
        body: { isEnforced: !off, plan, force },
      });
      const { isEnforced, uses, grants } = answer;
      const state = `grants are ${isEnforced ? '' : 'not '}enforced`;
      if (off) return done(answer, state);
      const unseen = 'a producer that is not running, and not listed under writesTo, is not seen';
      if (uses.length === 0) return done(answer, `${state}; every known use has its grant\n${unseen}`);
      const rows = uses.map(({ topic, owner, application, use, by }) => [
        topic,
        owner,
        application,
        `${use}s`,
        by,
      ]);
      const shown = [
        table(paint, ['TOPIC', 'OWNER', 'USED BY', 'USE', 'KNOWN FROM'], rows),
        ...fileLines(grants),
      ].join('\n');
      const hasOrphans = uses.some(({ topic }) => !grants.some((one) => one.topic === topic));
      const ofOrphans = hasOrphans
        ? '\na topic whose application was removed needs a new one first, which can give grants'
        : '';
      const text = `${state}; ${counted(uses.length, 'use has', 'uses have')} no grant; add the lines above to the owners' files${ofOrphans}\ngrants bind the SDK and gateways, and no stock client\n${unseen}`;
      return plan || isEnforced
        ? done(answer, `${shown}\n\n${text}`)
        : {
            exit: EXIT.refused,
            json: answer,
            shown,
            text: `pollux: ${text}\napply them first, or end these uses with --force`,
          };
    },
  );
