/** `pollux group tail`: the writes of old masters that the present master lacks, and whether they are saved. */
import { Command } from 'commander';
import type { TailAnswer } from '../../contract/tails.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { readCount } from '../option-values.ts';
import { done } from '../outcome.ts';
import { type Subcommand, subcommands } from '../register.ts';
import { lineList, type Paint, section, table } from '../terminal.ts';
import { yesNo } from '../words.ts';

const tailShow: Subcommand = (register) =>
  register(
    new Command('show')
      .description(
        'show the writes of old masters that never reached the new master, and say if some could not be saved',
      )
      .argument('<group>')
      .option(
        '--epoch <epoch>',
        'the epoch of the new master that replaced the old one (default: the newest epoch with saved writes)',
        readCount(1),
      )
      .option('--limit <count>', 'the maximum number of Redis commands to print', readCount(1), 100),
    async ({ ask, cluster, paint }, { positionals: [group], options: { epoch, limit } }) => {
      const query = {
        cluster,
        limit: String(limit),
        ...(epoch === undefined ? {} : { epoch: String(epoch) }),
      };
      const answer = await ask(`asking for ${group}`, 'tailGet', { parameters: { group }, query });
      return done(answer, tailText(paint, { group, cluster }, answer));
    },
  );

type Asked = { readonly group: string; readonly cluster: string };

/** The findings come last, so that a long list of commands does not push them off the screen. */
function tailText(paint: Paint, asked: Asked, answer: TailAnswer): string {
  const { tails, shown } = answer;
  const saved = shown === null ? '' : savedText(paint, asked, tails, shown).trimEnd();
  return [saved, lineList(findingLines(paint, asked, answer))].filter((part) => part !== '').join('\n\n');
}

function findingLines(paint: Paint, { group }: Asked, { findings, shown }: TailAnswer): string[] {
  const lines = findings.map(({ state, detail }) =>
    state === 'none' || state === 'saved' ? detail : paint.warning(detail),
  );
  return lines.length === 0 && shown === null
    ? [`There are none: no former master in the history of ${group} had writes that its successor lacks.`]
    : lines;
}

function savedText(
  paint: Paint,
  asked: Asked,
  tails: TailAnswer['tails'],
  shown: NonNullable<TailAnswer['shown']>,
): string {
  const rows = table(
    paint,
    ['EPOCH', 'REPLICA', 'NODE', 'FILE', 'BYTES', 'WRITES', 'DEL (EXPIRY?)', 'OTHER', 'COMPLETE'],
    tails.map((tail) => [
      String(tail.epoch),
      tail.replica,
      tail.node,
      tail.file,
      String(tail.bytes),
      String(tail.writes),
      String(tail.perhapsExpiries),
      String(tail.others),
      yesNo(tail.complete),
    ]),
  );
  return `${rows}\n${commandText(paint, asked, tails, shown)}`;
}

function commandText(
  paint: Paint,
  { group, cluster }: Asked,
  tails: TailAnswer['tails'],
  shown: NonNullable<TailAnswer['shown']>,
): string {
  if (!shown.here) {
    const keeper = tails.find(({ epoch }) => epoch === shown.epoch)?.node ?? 'another node';
    if (shown.gone) return `${keeper} no longer has the file: it keeps only the most recently saved ones`;
    const options = { cluster, epoch: shown.epoch, node: shown.keeperUrl ?? 'URL' };
    return `the file is on ${keeper}; ask there: ${commandLine('group tail show', [group], options)}`;
  }
  const lines = shown.commands.map((command) => command.map((word) => JSON.stringify(word)).join(' '));
  if (shown.commandsLeft > 0)
    lines.push(`... and ${shown.commandsLeft} more; --limit prints more, and the file has them all`);
  return section(paint, `UNREPLICATED COMMANDS, before epoch ${shown.epoch}`, lines.join('\n'));
}

export const tail = subcommands(tailShow);
