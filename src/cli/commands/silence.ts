/** `pollux silence`: keeps an application's alerts from its webhook and from Alertmanager for a time. */
import { Command } from 'commander';
import type { SilenceAnswer } from '../../contract/notifications.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { readDuration } from '../option-values.ts';
import { done, type Outcome } from '../outcome.ts';
import { addDefaultSubcommand, type Complete, type Invocation, type OptionsOf } from '../register.ts';
import { oneLine, table } from '../terminal.ts';
import { timeText } from '../words.ts';

const addCommand = () =>
  new Command('add')
    .description(
      "stop sending an application's alerts to its webhook and to Alertmanager; 'pollux alerts' still lists them",
    )
    .argument('<application>')
    .option('--alert <name>', 'silence only the alerts of this name, such as backlogTooLarge')
    .option('--topic <topic>', 'silence only the alerts about this topic')
    .option('--consumer-group <group>', 'silence only the alerts about this consumer group')
    .requiredOption(
      '--for <duration>',
      'how long the silence lasts, such as 30m or 2h; the maximum is 30d',
      readDuration,
    )
    .requiredOption(
      '--reason <text>',
      "the reason for the silence, which 'silence list' and the history show",
    );

type AddOptions = OptionsOf<typeof addCommand>;

function scopeText({ alert, topic, consumerGroup }: SilenceAnswer): string {
  const parts = [
    alert ?? 'all alerts',
    topic && `topic ${topic}`,
    consumerGroup && `consumer group ${consumerGroup}`,
  ];
  return parts.filter(Boolean).join(', ');
}

async function add(
  { ask, cluster }: Invocation,
  application: string,
  { alert, topic, consumerGroup, for: forMs, reason }: AddOptions,
): Promise<Outcome> {
  const body = { application, alert, topic, consumerGroup, forMs, reason };
  const answer = await ask('adding the silence', 'silenceAdd', { query: { cluster }, body });
  const { silence, alerts } = answer;
  const lines = [
    oneLine(
      `silenced ${cluster}/${application} (${scopeText(silence)}) until ${timeText(silence.untilWallMs)}`,
    ),
    `it covers ${counted(alerts.length, 'raised alert')} now; '${commandLine('silence remove', [silence.id])}' ends it`,
  ];
  return done(answer, lines.join('\n'));
}

async function list({ ask, cluster, paint }: Invocation, application?: string): Promise<Outcome> {
  const query = application === undefined ? {} : { cluster, application };
  const answer = await ask('asking for the silences', 'silenceList', { query });
  const rows = answer.silences.map((one) => [
    one.id,
    `${one.cluster}/${one.application}`,
    scopeText(one),
    timeText(one.untilWallMs),
    one.by,
    one.reason,
  ]);
  const head = ['ID', 'APPLICATION', 'COVERS', 'UNTIL', 'BY', 'REASON'];
  return done(answer, rows.length === 0 ? 'no silences' : table(paint, head, rows));
}

async function remove({ ask }: Invocation, id: string): Promise<Outcome> {
  const answer = await ask('ending the silence', 'silenceRemove', { parameters: { id } });
  return done(answer, `silence ${id} has ended`);
}

export const silence: Complete = (command, register) => {
  addDefaultSubcommand(
    command,
    register(
      new Command('list')
        .description('list the silences that are in force')
        .argument('[application]', 'list only the silences of this application'),
      (invocation, { positionals: [application] }) => list(invocation, application),
    ),
  );
  command.addCommand(
    register(addCommand(), (invocation, { positionals: [application], options }) =>
      add(invocation, application, options),
    ),
  );
  command.addCommand(
    register(
      new Command('remove')
        .description('end a silence before it expires')
        .argument('<id>', "the id of the silence, as 'silence list' shows it"),
      (invocation, { positionals: [id] }) => remove(invocation, id),
    ),
  );
};
