/** `pollux lane`: keeps the brokers of core applications apart from the others. */
import { Argument, Command } from 'commander';
import { LANES, SERVICE_CLASSES } from '../../core/primitives/applications.ts';
import { DEFAULT_CLUSTER } from '../../core/primitives/command-line.ts';
import { done } from '../outcome.ts';
import { addDefaultSubcommand, type Complete, type Subcommand } from '../register.ts';
import { oneLine, table } from '../terminal.ts';

const list: Subcommand = (register) =>
  register(
    new Command('list').description(
      'list the broker groups that are in a lane, and their topics by the class of the owning application',
    ),
    async ({ ask, cluster, paint }) => {
      const answer = await ask('asking for the lanes', 'laneList', {
        query: cluster === DEFAULT_CLUSTER ? {} : { cluster },
      });
      const rows = answer.lanes.map((one) => [
        `${one.cluster}/${one.group}`,
        one.lane,
        one.businessLine || '(any)',
        ...SERVICE_CLASSES.map((name) => String(one.topics[name] ?? 0)),
      ]);
      return done(
        answer,
        rows.length === 0
          ? "no broker group is in a lane; 'pollux lane set' puts one there"
          : table(paint, ['GROUP', 'LANE', 'BUSINESS LINE', ...SERVICE_CLASSES], rows),
      );
    },
  );

const set: Subcommand = (register) =>
  register(
    new Command('set')
      .description('put a broker group or broker set into a lane; existing topics stay where they are')
      .argument('<group>', 'the name of the broker group or broker set')
      .addArgument(
        new Argument(
          '<lane>',
          'stable is for applications of classes S1 and S2, standalone is for the other classes, and none takes the group out of its lane',
        ).choices([...LANES, 'none']),
      )
      .option('--business-line <name>', 'reserve the group for the applications of this business line'),
    async ({ ask, cluster }, { positionals: [group, word], options: { businessLine = '' } }) => {
      const lane = word === 'none' ? null : word;
      const answer = await ask('setting the lane', 'laneSet', {
        parameters: { group },
        query: { cluster },
        body: { lane, businessLine },
      });
      const where =
        lane === null ? 'in no lane' : `in the lane ${lane}, for ${businessLine || 'any business line'}`;
      return done(answer, oneLine(`${group} is ${where}`));
    },
  );

export const lane: Complete = (command, register) => {
  addDefaultSubcommand(command, list(register));
  command.addCommand(set(register));
};
