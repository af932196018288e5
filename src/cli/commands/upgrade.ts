/** `pollux tier upgrade`: which release runs on each node, what to do next, and the end of an upgrade. */
import { Command } from 'commander';
import type { UpgradeAnswer } from '../../contract/upgrade.ts';
import { done } from '../outcome.ts';
import type { Complete, Subcommand } from '../register.ts';
import { keepText, readKeepTime } from '../setting-options.ts';
import { facts, type Paint, table } from '../terminal.ts';

export const upgrade: Complete = (command, register) => {
  register(command, async ({ ask, paint }) => {
    const answer = await ask('asking for the releases', 'upgrade', {});
    return done(answer, upgradeText(paint, answer));
  });
  command.addCommand(finish(register));
};

const finish: Subcommand = (register) =>
  register(
    new Command('finish')
      .description("enable the new release's features; afterwards no node can be downgraded")
      .option(
        '--keep-acknowledged <duration>',
        'only for an upgrade from feature level 0, which needs it: how long the existing topics keep acknowledged messages, such as 30d or forever',
        readKeepTime,
      ),
    async ({ ask }, { options: { keepAcknowledged } }) => {
      const query = { keepAcknowledgedMs: keepAcknowledged?.toString() };
      const answer = await ask('finishing the upgrade', 'upgradeFinish', { query });
      const lines = [
        'The upgrade is finished: the tier uses all features of the release that its nodes run.',
        ...(answer.notes ?? []),
      ];
      if (keepAcknowledged !== undefined)
        lines.push(
          `In the existing topics, messages that all consumer groups have acknowledged are ${keepText(keepAcknowledged)}.`,
        );
      return done(answer, lines.join('\n'));
    },
  );

function upgradeText(paint: Paint, { featureLevel, finished, nextStep, members }: UpgradeAnswer): string {
  const head = facts([
    ['upgrade', finished ? paint.good('finished') : paint.warning('not finished')],
    ['feature level', `${featureLevel}`],
    ['next step', nextStep],
  ]);
  const rows = members.map(({ name, release, featureLevel: known, connected }) => [
    name,
    release ?? '',
    known === null ? '' : `${known}`,
    connected ? paint.good('yes') : paint.bad('no'),
  ]);
  return `${head}\n\n${table(paint, ['NODE', 'RELEASE', 'LEVEL', 'CONNECTED'], rows)}`;
}
