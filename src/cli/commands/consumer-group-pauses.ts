/**
 * `pollux consumer-group pause` and `resume`: stop consumers from reading, as for a deployment, and let them read again
 * afterwards.
 */

import { Command, Option } from 'commander';
import type { ConsumerGroupAnswer } from '../../contract/consumer-groups.ts';
import type { Committed } from '../../contract/scalars.ts';
import { commandFor } from '../../core/primitives/command-line.ts';
import { type PauseScope, pauseScopeText } from '../../core/streams/pauses.ts';
import { follow } from '../ask.ts';
import { maxWaitOption } from '../duration-options.ts';
import { done, EXIT, failed, type Outcome } from '../outcome.ts';
import { type PauseCheck, PauseWatch } from '../pause-watch.ts';
import type { Invocation, OptionsOf, Subcommand } from '../register.ts';
import { lineList, oneLine, type Paint, section, table } from '../terminal.ts';
import { timeText } from '../words.ts';

const LOOK_INTERVAL_MS = 250;
const NOTE_INTERVAL_MS = 1_000;

type Options = OptionsOf<typeof withScope>;

const withScope = (command: Command, waitsUntil: string) =>
  command
    .argument('<consumer-group>')
    .addOption(new Option('--idc <idc>', 'the pause covers only the members in this IDC').conflicts('member'))
    .option('--member <name>', 'the pause covers only the members with this name')
    .option('--wait', `wait until ${waitsUntil}`)
    .addOption(
      maxWaitOption(300_000, 'the maximum time to wait for the members; this option implies --wait').implies({
        wait: true,
      }),
    );

function scopeOf({ idc, member }: Options): PauseScope {
  if (idc !== undefined) return { kind: 'idc', idc };
  return member === undefined ? { kind: 'group' } : { kind: 'member', member };
}

function resumeCommand(cluster: string, name: string, scope: PauseScope): string {
  const idc = scope.kind === 'idc' && scope.idc;
  const member = scope.kind === 'member' && scope.member;
  return commandFor({ cluster, name }, 'consumer-group resume', { idc, member });
}

export function pauseTable(paint: Paint, { pauses }: Pick<ConsumerGroupAnswer, 'pauses'>): string {
  const rows = pauses.map(({ scope, sinceWallMs, by, reason }) => [
    pauseScopeText(scope),
    timeText(sinceWallMs),
    by,
    reason,
  ]);
  return rows.length === 0 ? '' : table(paint, ['WHO', 'SINCE', 'BY', 'REASON'], rows);
}

/** Calls `look` until its result is no longer `waiting` or the wait times out, and prints what it is waiting for. */
async function awaitFinding(
  { progress }: Invocation,
  maxWaitMs: number,
  look: () => Promise<PauseCheck>,
): Promise<PauseCheck> {
  let said = { text: '', atMs: performance.now() };
  let finding: PauseCheck = { kind: 'waiting', text: '' };
  for await (finding of follow(look, { everyMs: LOOK_INTERVAL_MS, forMs: maxWaitMs })) {
    if (finding.kind !== 'waiting') break;
    if (finding.text === said.text || performance.now() - said.atMs < NOTE_INTERVAL_MS) continue;
    progress.note(finding.text);
    said = { text: finding.text, atMs: performance.now() };
  }
  return finding;
}

/** `shown` describes the committed change. It is printed regardless of how the wait ended. */
function outcomeOf(paint: Paint, committed: Committed, shown: string, finding: PauseCheck): Outcome {
  switch (finding.kind) {
    case 'done': {
      const { text, warnings } = finding;
      const lines = [text, ...warnings.map((warning) => `${paint.warning('warning:')} ${warning}`)];
      return done({ committed, warnings }, `${shown}\n${lineList(lines)}`);
    }
    case 'waiting':
      return {
        ...failed(
          'outcomeUnknown',
          `the time is over: ${oneLine(finding.text)}\n  next: run the same command again to keep waiting`,
        ),
        shown,
      };
    case 'unknowable':
      return { ...failed('outcomeUnknown', oneLine(finding.text)), shown };
    case 'overruled':
      return {
        exit: EXIT.refused,
        json: { error: { code: 'notRunning', message: finding.text } },
        text: `pollux: ${finding.text}`,
        shown,
      };
  }
}

export const pause: Subcommand = (register) =>
  register(
    withScope(new Command('pause'), 'the last handler of the paused members has ended')
      .description(
        'stop all or some members of a consumer group from reading; the remaining members take over their queues',
      )
      .option('--reason <text>', 'the reason for the pause, which is shown together with it'),
    async (invocation, { positionals: [consumerGroup], options }) => {
      const { ask, cluster, paint, progress } = invocation;
      const scope = scopeOf(options);
      const answer = await ask(`pausing ${consumerGroup}`, 'consumerGroupPause', {
        parameters: { consumerGroup },
        query: { cluster },
        body: { scope, reason: options.reason },
      });
      const shown = `${cluster}/${consumerGroup} is paused for ${pauseScopeText(scope)}; '${resumeCommand(cluster, consumerGroup, scope)}' lifts that`;
      if (!options.wait) return done(answer, shown);
      invocation.interruption.say(`handlers may still run, and the same command waits for them; ${shown}`);
      const watch = new PauseWatch(invocation, consumerGroup, scope);
      const following = awaitFinding(invocation, options.maxWait, () => watch.drained(performance.now()));
      return outcomeOf(
        paint,
        answer,
        shown,
        await progress.during('waiting for the last handler', following),
      );
    },
  );

export const resume: Subcommand = (register) =>
  register(
    withScope(new Command('resume'), 'the members read their queues')
      .description('let paused members read again; give the same --idc or --member as for the pause')
      .addOption(new Option('--all', 'lift every pause of the group').conflicts(['idc', 'member'])),
    async (invocation, { positionals: [consumerGroup], options }) => {
      const { ask, cluster, paint, progress } = invocation;
      const scope = scopeOf(options);
      const request = { parameters: { consumerGroup }, query: { cluster } };
      const before = await ask(`asking for ${consumerGroup}`, 'consumerGroupGet', request);
      const answer = await ask(`resuming ${consumerGroup}`, 'consumerGroupResume', {
        ...request,
        body: { scope: options.all ? null : scope },
      });
      const { pauses } = before;
      const who = pauseScopeText(scope);
      const left = options.all ? [] : pauses.filter((one) => pauseScopeText(one.scope) !== who);
      const head = `${cluster}/${consumerGroup} ${left.length < pauses.length ? 'is resumed' : 'had no pause'} for ${who}`;
      const shown =
        `${head}\n${section(paint, 'STILL PAUSED (--all lifts every pause)', pauseTable(paint, { pauses: left }))}`.trimEnd();
      if (!options.wait) return done(answer, shown);
      invocation.interruption.say(`${head}; 'pollux topic clients' shows which members read`);
      const watch = new PauseWatch(invocation, consumerGroup, scope);
      const following = awaitFinding(invocation, options.maxWait, () => watch.reading());
      return outcomeOf(paint, answer, shown, await progress.during('waiting for the members', following));
    },
  );
