/** `pollux group lift-fence`: lets a master take writes without its slaves, while the nodes have no majority. */
import { Command } from 'commander';
import type { AnswerOf } from '../../contract/endpoints.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { forGroups, SCOPES } from '../group-selection.ts';
import { done, EXIT } from '../outcome.ts';
import type { Subcommand } from '../register.ts';
import { lineList } from '../terminal.ts';

const GIVEN_UP = [
  'Its writes may then have no second copy. If it dies, they are lost.',
  'If the other nodes run and are only cut off from here, they fail over, and all that it takes from now on is lost.',
  'Clients that wait for slaves, as the SDK does, still get no acknowledgement without them.',
  'The fence returns by itself when the nodes have a majority again.',
].map((line) => `  - ${line}`);

function stateText({ master, minimumSlaves, goodSlaves }: AnswerOf<'groupLiftFence'>): string {
  const verdict = goodSlaves < minimumSlaves ? 'refuses writes' : 'takes writes now';
  return `${master} needs ${counted(minimumSlaves, 'slave')} and has ${goodSlaves}, so it ${verdict}`;
}

export const groupLiftFence: Subcommand = (register) =>
  forGroups(register, SCOPES.managedRedis, { stops: false })(
    new Command('lift-fence')
      .description(
        "lift a master's time fence, so that it takes writes although slaves are missing; this is for times when the pollux nodes have no majority",
      )
      .argument('<group>')
      .option(
        '--unsafe',
        "lift the fence, and accept that the master's new writes can be lost; without this option, the command only explains the risks",
      ),
    async ({ ask, cluster }, { positionals: [group], options: { unsafe = false } }) => {
      const answer = await ask(`asking the master of ${group}`, 'groupLiftFence', {
        parameters: { group },
        query: { cluster },
        body: { unsafe },
      });
      const { node, master, minimumSlaves, lifted, notRecorded } = answer;
      if (minimumSlaves === 0) return done(answer, `${master} has no time fence; nothing was changed`);
      if (!lifted) {
        const shown = lineList([`${stateText(answer)}. Without its time fence:`, ...GIVEN_UP]);
        return {
          exit: EXIT.refused,
          json: answer,
          shown,
          text: 'pollux: nothing was changed; add --unsafe to accept this',
        };
      }
      const record = notRecorded === undefined ? '' : `, unless it restarts: its disk fails (${notRecorded})`;
      return done(
        answer,
        lineList([
          `${master} takes writes without its slaves:`,
          ...GIVEN_UP,
          `${node} adds this to the history once the tier is back${record}`,
        ]),
      );
    },
  );
