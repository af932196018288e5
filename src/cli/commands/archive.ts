/** `pollux archive`: the options of its commands. Their bodies are in `../archive`, and load the SDK. */
import { Command, InvalidArgumentError } from 'commander';
import { readMoment } from '../moment-values.ts';
import { collect, readCount, readDuration } from '../option-values.ts';
import { type Subcommand, subcommands } from '../register.ts';
import { BROKERS_FILE_HELP } from '../serve-command.ts';

const DEFAULT_PER_SECOND = 1_000;

const archiveCommand = (name: string) =>
  new Command(name).requiredOption(
    '--archive <location>',
    'the folder of the archive, or a URL such as s3://bucket/prefix',
  );

const withBrokers = (name: string) =>
  archiveCommand(name)
    .option(
      '--idc <name>',
      'the IDC in which this command runs (default: POLLUX_IDC, or else the IDC of its address)',
    )
    .option('--brokers-file <file>', BROKERS_FILE_HELP);

const run: Subcommand = (register) =>
  register(
    withBrokers('run')
      .description('write the topics of a consumer group to an archive of Parquet files, until Ctrl-C')
      .requiredOption('--consumer-group <name>', 'a consumer group that only archivers of this archive use')
      .option(
        '--keep <duration>',
        'DELETE each day of these topics from the archive after this time, such as 90d (default: keep all days)',
        readDuration,
      ),
    async (invocation, { options }) => (await import('../archive/run.ts')).runArchiver(invocation, options),
  );

const replay: Subcommand = (register) =>
  register(
    withBrokers('replay')
      .description(
        'send the archived messages of a period, or of some keys, to one consumer group or to a topic; try --plan first',
      )
      .argument('<topic>', 'the topic whose archived messages are sent')
      .option('--to-group <name>', 'the only consumer group that gets the messages')
      .option(
        '--to <topic>',
        'the topic that gets the messages; without --to-group, all its consumer groups will read them (default: the same topic)',
      )
      .option(
        '--from <time>',
        "replay messages that were sent from this time on, such as '2d ago' or earliest",
        (text) => readMoment(text),
      )
      .option('--until <time>', 'replay messages that were sent up to this time', (text) => readMoment(text))
      .option('--key <key>', 'replay only messages with this key, repeatable', collect(String))
      .option('--rate <count>', 'the most messages to send in a second', readCount(1), DEFAULT_PER_SECOND)
      .option(
        '--plan',
        'count the messages and name the consumer groups that would get them, but send nothing',
      ),
    async (invocation, { positionals: [topic], options }) =>
      (await import('../archive/replay.ts')).replayArchive(invocation, topic, options),
  );

/** An empty text most likely comes from a shell variable that is not set. */
function readNonEmpty(text: string): string {
  if (text === '') throw new InvalidArgumentError('expected a text that is not empty');
  return text;
}

function readProperty(text: string): readonly [name: string, value: string] {
  const [, name, value] = /^([^=]+)=(.+)$/s.exec(text) ?? [];
  if (name === undefined || value === undefined)
    throw new InvalidArgumentError('expected a name and a value, such as customer=4711');
  return [name, value];
}

const erase: Subcommand = (register) =>
  register(
    archiveCommand('erase')
      .description('DELETE the messages with some keys, ids or properties from an archive; try --plan first')
      .option('--topic <name>', 'erase only in this topic (default: all topics of the cluster)')
      .option('--key <key>', 'erase the messages with this key, repeatable', collect(readNonEmpty))
      .option('--id <id>', 'erase the message with this id, repeatable', collect(readNonEmpty))
      .option(
        '--property <name=value>',
        'erase the messages whose property has this value, repeatable',
        collect(readProperty),
      )
      .option('--plan', 'count the messages, but erase nothing'),
    async (invocation, { options }) =>
      (await import('../archive/erase.ts')).eraseFromArchive(invocation, options),
  );

export const archive = subcommands(run, replay, erase);
