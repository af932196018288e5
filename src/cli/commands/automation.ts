/**
 * `pollux automation`: pauses and resumes automatic failover. The HTTP interface calls such a pause a "stop". The nodes
 * keep probing the servers during a pause.
 */
import { Command, Option } from 'commander';
import type { StopScopeRequest } from '../../contract/stops.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { durationText } from '../../core/primitives/figure-text.ts';
import { readDuration } from '../option-values.ts';
import { done, failed, type Outcome } from '../outcome.ts';
import { type Invocation, type OptionsOf, type Subcommand, subcommands } from '../register.ts';
import { stopTable } from '../words.ts';

type Options = OptionsOf<typeof withTerms>;

const withScope = (command: Command) =>
  command
    .addOption(new Option('--all', 'the pause covers the whole tier').conflicts(['idc', 'group']))
    .addOption(
      new Option(
        '--idc <idc>',
        'the pause covers the groups whose master is in this IDC, and the promotion of any slave in this IDC',
      ).conflicts('group'),
    )
    .option('--group <name>', 'the pause covers this broker group or RocketMQ broker set');

const withTerms = (command: Command) =>
  withScope(command)
    .option('--reason <text>', 'the reason for the pause, which the status and the console show')
    .option('--for <duration>', 'resume automatically after this time, such as 90s, 30m or 2h', readDuration);

async function inScope(
  options: Options,
  act: (scope: StopScopeRequest) => Promise<Outcome>,
): Promise<Outcome> {
  const scope = scopeOf(options);
  return scope === null ? failed('usage', 'name the scope: --all, --idc IDC or --group GROUP') : act(scope);
}

const pauseCommand: Subcommand = (register) =>
  register(
    withTerms(new Command('pause').description('stop automatic failover; monitoring and alerts continue')),
    (invocation, { options }) => inScope(options, (scope) => stop(invocation, scope, options)),
  );

const resumeCommand: Subcommand = (register) =>
  register(
    withScope(
      new Command('resume').description(
        'resume automatic failover; give the same --all, --idc or --group as for the pause',
      ),
    ),
    (invocation, { options }) => inScope(options, (scope) => resume(invocation, scope)),
  );

const listCommand: Subcommand = (register) =>
  register(new Command('list').description('show where automatic failover is paused, by whom and why'), list);

export const automation = subcommands(pauseCommand, resumeCommand, listCommand);

function scopeOf({ all, idc, group }: Options): StopScopeRequest | null {
  if (all) return { kind: 'all' };
  if (idc !== undefined) return { kind: 'idc', site: idc };
  return group === undefined ? null : { kind: 'group', group };
}

function meant(scope: StopScopeRequest, cluster: string): string {
  if (scope.kind === 'all') return 'everywhere';
  return scope.kind === 'idc' ? `for the IDC ${scope.site}` : `for the group ${cluster}/${scope.group}`;
}

async function list({ ask, paint }: Invocation): Promise<Outcome> {
  const answer = await ask('asking for the stops', 'stopList', {});
  const { stops } = answer;
  return done(answer, stops.length === 0 ? 'automatic action is stopped nowhere' : stopTable(paint, stops));
}

async function stop(
  { ask, cluster }: Invocation,
  scope: StopScopeRequest,
  { reason, for: forMs, all, idc, group }: Options,
): Promise<Outcome> {
  const answer = await ask('stopping automatic action', 'stopAdd', {
    query: { cluster },
    body: {
      scope,
      ...(reason === undefined ? {} : { reason }),
      ...(forMs === undefined ? {} : { forMs }),
    },
  });
  const span = forMs === undefined ? '' : ` for ${durationText(forMs)}`;
  const lift = commandLine('automation resume', [], { all, idc, group, cluster });
  const text = `automatic action is stopped ${meant(scope, cluster)}${span}; '${lift}' lifts that`;
  return done(answer, text);
}

async function resume({ ask, cluster }: Invocation, scope: StopScopeRequest): Promise<Outcome> {
  const answer = await ask('resuming automatic action', 'stopResume', {
    query: { cluster },
    body: { scope },
  });
  return done(answer, `the stop of automatic action ${meant(scope, cluster)} is lifted`);
}
