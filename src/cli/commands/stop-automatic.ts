/** `pollux automation pause`: stops, lists and lifts automatic action. Nodes go on probing. */
import { Option } from 'commander';
import type { StopScopeRequest } from '../../contract/stops.ts';
import { durationText } from '../../core/primitives/figure-text.ts';
import { readDuration } from '../option-values.ts';
import { done, failed, failureOutcome, type Outcome } from '../outcome.ts';
import type { Complete, Invocation } from '../register.ts';
import { stopTable } from '../words.ts';

type Options = {
  readonly all?: boolean;
  readonly idc?: string;
  readonly group?: string;
  readonly reason?: string;
  /** In milliseconds. */
  readonly for?: number;
  readonly resume?: boolean;
  readonly list?: boolean;
};

export const stopAutomatic: Complete = (command, register) =>
  register<Options>(
    command
      .addOption(new Option('--all', 'everywhere').conflicts(['idc', 'group', 'list']))
      .addOption(
        new Option('--idc <idc>', 'for groups whose master stands there; nobody there is promoted').conflicts(
          ['group', 'list'],
        ),
      )
      .addOption(new Option('--group <name>', 'for one group, or one RocketMQ broker set').conflicts('list'))
      .option('--reason <text>', 'shown to everybody who looks')
      .option('--for <duration>', 'it ends by itself after 90s, 30m, 2h or 3d', readDuration)
      .addOption(new Option('--resume', 'lift the stop').conflicts(['list', 'reason', 'for']))
      .option('--list', 'only show what is stopped'),
    async (invocation, { options }) => {
      if (options.list) return list(invocation);
      const scope = scopeOf(options);
      if (scope === null)
        return failed('usage', 'say what is meant: --all, --idc IDC, --group GROUP or --list');
      return options.resume ? resume(invocation, scope) : stop(invocation, scope, options);
    },
  );

function scopeOf({ all, idc, group }: Options): StopScopeRequest | null {
  if (all) return { kind: 'all' };
  if (idc !== undefined) return { kind: 'idc', site: idc };
  return group === undefined ? null : { kind: 'group', group };
}

function meant(scope: StopScopeRequest, cluster: string): string {
  if (scope.kind === 'all') return 'everywhere';
  return scope.kind === 'idc' ? `for the IDC ${scope.site}` : `for the group ${cluster}/${scope.group}`;
}

async function list({ client, paint, progress }: Invocation): Promise<Outcome> {
  const answer = await progress.during('asking for the stops', client.call('stopList', {}));
  if (!answer.ok) return failureOutcome(answer.failure);
  const { stops } = answer.value;
  return done(
    answer.value,
    stops.length === 0 ? 'automatic action is stopped nowhere' : stopTable(paint, stops),
  );
}

async function stop(
  { client, cluster, progress }: Invocation,
  scope: StopScopeRequest,
  { reason, for: forMs }: Options,
): Promise<Outcome> {
  const answer = await progress.during(
    'stopping automatic action',
    client.call('stopAdd', {
      query: { cluster },
      body: {
        scope,
        ...(reason === undefined ? {} : { reason }),
        ...(forMs === undefined ? {} : { forMs }),
      },
    }),
  );
  if (!answer.ok) return failureOutcome(answer.failure);
  const span = forMs === undefined ? '' : ` for ${durationText(forMs)}`;
  const text = `automatic action is stopped ${meant(scope, cluster)}${span}; the same with --resume lifts that`;
  return done(answer.value, text);
}

async function resume({ client, cluster, progress }: Invocation, scope: StopScopeRequest): Promise<Outcome> {
  const answer = await progress.during(
    'resuming automatic action',
    client.call('stopResume', { query: { cluster }, body: { scope } }),
  );
  if (!answer.ok) return failureOutcome(answer.failure);
  return done(answer.value, `the stop of automatic action ${meant(scope, cluster)} is lifted`);
}
