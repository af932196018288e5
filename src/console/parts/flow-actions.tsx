/** Pauses and resumes a consumer group, and moves its position in one topic. */
import { useState } from 'preact/hooks';
import type { AnswerOf } from '../../contract/endpoints.ts';
import type { FlowDetailAnswer } from '../../contract/flows.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { unknownValueText } from '../../core/primitives/unknown-values.ts';
import { request } from '../tier/client.ts';
import { useAnswer, useSettled } from '../tier/hooks.ts';
import { nowWallMs } from '../tier/store.ts';
import { capitalized, numberText } from '../words.ts';
import { Action, ActionButton, ownedBy } from './action.tsx';
import { Ago, Callout, Loaded, Notes, Select, Table, TextField, TimeField } from './basics.tsx';

type Props = { readonly flow: FlowDetailAnswer };
type Scope = NonNullable<AnswerOf<'consumerGroupGet'>['pauses']>[number]['scope'];

const callFor = ({ consumerGroup, cluster }: FlowDetailAnswer) => ({
  parameters: { consumerGroup },
  query: { cluster },
});

function scopeText(scope: Scope): string {
  if (scope.kind === 'group') return 'all members';
  if (scope.kind === 'idc') return `the members in ${scope.idc}`;
  return scope.kind === 'member' ? `member ${scope.member}` : unknownValueText(scope);
}

export function Pause({ flow }: Props) {
  const { consumerGroup, cluster } = flow;
  const [reason, setReason] = useState('');
  const call = { ...callFor(flow), body: { scope: { kind: 'group' }, reason } } as const;
  return (
    <Action
      application={ownedBy(flow)}
      title={`Pause ${consumerGroup}`}
      confirm="Pause"
      command={commandLine('consumer-group pause', [consumerGroup], { reason, cluster })}
      run={(origin, token) => request(origin, 'consumerGroupPause', call, token)}
    >
      <p>
        Its members finish the messages that they hold, and take no more from any topic until it is resumed.
        New messages wait.
      </p>
      <p class="muted">
        Only RocketMQ's brokers can pause a consumer that uses neither the SDK nor a gateway.
      </p>
      <TextField label="Reason" value={reason} onText={setReason} />
    </Action>
  );
}

function Resume({ flow }: Props) {
  const { consumerGroup, cluster, backlog, topic } = flow;
  return (
    <Action
      application={ownedBy(flow)}
      title={`Resume ${consumerGroup}`}
      confirm="Resume"
      command={commandLine('consumer-group resume', [consumerGroup], { cluster })}
      run={(origin, token) =>
        request(origin, 'consumerGroupResume', { ...callFor(flow), body: { scope: null } }, token)
      }
    >
      <p>
        Every pause of the group ends. In {topic}, it has {counted(backlog, 'message')} to handle.
      </p>
    </Action>
  );
}

export function Pauses({ flow }: Props) {
  const { pauses = [] } = useAnswer('consumerGroupGet', callFor(flow)).value ?? {};
  if (pauses.length === 0) return null;
  return (
    <Callout
      tone="busy"
      title="A pause is in force."
      aside={<ActionButton opens={() => <Resume flow={flow} />}>Resume…</ActionButton>}
    >
      {pauses.map(({ scope, by, reason, sinceWallMs }) => (
        <p key={scopeText(scope)}>
          {by} paused {scopeText(scope)} <Ago wallMs={sinceWallMs} />
          {reason && `: ${reason}`}
        </p>
      ))}
    </Callout>
  );
}

const MOVES = {
  rewind: {
    endpoint: 'consumerGroupRewind',
    effect: 'delivered again',
    end: 'earliest',
    endText: 'The oldest stored message',
  },
  skip: { endpoint: 'consumerGroupSkip', effect: 'skipped', end: 'now', endText: 'Now' },
} as const;

function Moved({
  answer: { isPlan, queues, notes },
  effect,
}: {
  readonly answer: AnswerOf<'consumerGroupRewind'>;
  readonly effect: string;
}) {
  const total = queues.reduce((sum, { messages }) => sum + messages, 0);
  const count = `${queues.some(({ isLowerBound }) => isLowerBound) ? 'At least ' : ''}${counted(total, 'message')}`;
  const rows = queues
    .filter(({ messages }) => messages > 0)
    .map(({ group, queue, messages }) => ({
      key: `${group} ${queue}`,
      cells: [`${group} ${queue}`, numberText(messages)],
    }));
  return (
    <>
      <Callout tone={isPlan ? 'quiet' : 'ok'} title={`${count} ${isPlan ? 'would' : 'will'} be ${effect}.`} />
      {queues.some(({ isStartRemoved }) => isStartRemoved) && (
        <Callout tone="warning" title="Retention has removed older messages, which cannot come again." />
      )}
      {rows.length > 0 && <Table headings={['Queue', 'Messages>']} rows={rows} />}
      <Notes notes={notes} />
    </>
  );
}

/**
 * The dialog that rewinds or skips a consumer group. `pickedWallMs` is the time that the user clicked on the
 * plot. Rewinding is preselected, because it loses no messages.
 */
export function Reposition({ flow, pickedWallMs }: Props & { readonly pickedWallMs?: number }) {
  const { consumerGroup, cluster, topic } = flow;
  const [verb, setVerb] = useState<keyof typeof MOVES>('rewind');
  const [isToEnd, setToEnd] = useState(false);
  const [wallMs, setWallMs] = useState<number | null>(
    1_000 * Math.floor((pickedWallMs ?? nowWallMs.peek()) / 1_000),
  );
  const { endpoint, effect, end, endText } = MOVES[verb];
  const to = isToEnd ? end : wallMs === null ? null : { wallMs };
  const call = useSettled(to && { ...callFor(flow), body: { to, topics: [topic] } });
  const plan = useAnswer(endpoint, call && { ...call, body: { ...call.body, plan: true } }, {
    everySeconds: 10,
  });
  const time = wallMs === null ? 'TIME' : new Date(wallMs).toISOString().replace('.000', '');
  return (
    <Action
      application={ownedBy(flow)}
      title={`Rewind or skip ${consumerGroup} in ${topic}`}
      confirm={capitalized(verb)}
      command={commandLine(
        verb === 'skip' ? 'consumer-group skip' : 'consumer-group rewind',
        [consumerGroup],
        {
          to: isToEnd ? end : time,
          topic,
          cluster,
        },
      )}
      run={call && plan.value && ((origin, token) => request(origin, endpoint, call, token))}
      result={(answer: AnswerOf<typeof endpoint>) => <Moved answer={answer} effect={effect} />}
    >
      <div class="fields">
        <Select
          label="Direction"
          value={verb}
          choices={[
            ['rewind', 'Rewind: deliver again'],
            ['skip', 'Skip: never deliver'],
          ]}
          onChoice={(one) => setVerb(one === 'skip' ? one : 'rewind')}
        />
        <Select
          label="To"
          value={isToEnd ? 'end' : 'time'}
          choices={[
            ['time', 'A time'],
            ['end', endText],
          ]}
          onChoice={(one) => setToEnd(one === 'end')}
        />
        {!isToEnd && <TimeField label="Time" wallMs={wallMs} onTime={setWallMs} />}
      </div>
      {to !== null && <Loaded answer={plan}>{(answer) => <Moved answer={answer} effect={effect} />}</Loaded>}
    </Action>
  );
}
