/** An application's silences, and the dialogs that add and end one. */
import { useState } from 'preact/hooks';
import type { AlertAnswer } from '../../contract/alerts.ts';
import type { SilenceAnswer } from '../../contract/notifications.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { durationWord } from '../commands.ts';
import type { QualifiedGroupName } from '../groups.ts';
import { LIVE } from '../limits.ts';
import { request } from '../tier/client.ts';
import { useAnswer } from '../tier/hooks.ts';
import { Action, ActionButton } from './action.tsx';
import { Card, Loaded, Select, State, TextField, Time } from './basics.tsx';
import { PagedTable } from './filters.tsx';

type Scope = Pick<SilenceAnswer, 'alert' | 'topic' | 'consumerGroup'>;

const LENGTHS = [
  ['1800000', '30 minutes'],
  ['7200000', '2 hours'],
  ['86400000', '1 day'],
  ['604800000', '7 days'],
] as const;

const coverText = ({ alert, topic, consumerGroup }: Scope): string =>
  [alert ?? 'All alerts', consumerGroup && `of ${consumerGroup}`, topic && `in ${topic}`]
    .filter(Boolean)
    .join(' ');

/** With `alert`, it offers the narrowest silence that covers this alert first. */
export function AddSilence({
  of: { cluster, name },
  alert,
}: {
  readonly of: QualifiedGroupName;
  readonly alert?: AlertAnswer;
}) {
  const { topic, consumerGroup } = alert?.subject ?? {};
  const narrow = alert === undefined ? [] : [{ alert: alert.name, topic, consumerGroup }];
  const scopes: readonly Scope[] = [
    ...narrow,
    ...(consumerGroup === undefined ? [] : [{ consumerGroup }]),
    {},
  ];
  const [chosen, setChosen] = useState('0');
  const [length, setLength] = useState<string>(LENGTHS[0][0]);
  const [reason, setReason] = useState('');
  const scope = scopes[Number(chosen)] ?? {};
  const body = { application: name, ...scope, forMs: Number(length), reason };
  const options = { alert: scope.alert, topic: scope.topic, 'consumer-group': scope.consumerGroup };
  return (
    <Action
      application={`${cluster}/${name}`}
      title={`Silence alerts of ${name}`}
      confirm="Silence"
      command={commandLine('silence add', [name], {
        ...options,
        for: durationWord(body.forMs),
        reason: reason || 'REASON',
        cluster,
      })}
      run={
        reason.trim() === ''
          ? null
          : (origin, token) => request(origin, 'silenceAdd', { query: { cluster }, body }, token)
      }
    >
      <p>
        A silenced alert stays listed here, but neither the webhook nor Alertmanager tells the owner of it.
      </p>
      <div class="fields">
        <Select
          label="Which alerts"
          value={chosen}
          onChoice={setChosen}
          choices={scopes.map((one, at) => [String(at), coverText(one)])}
        />
        <Select label="For how long" value={length} onChoice={setLength} choices={LENGTHS} />
        <TextField label="Reason, shown to everybody" hint="Required" value={reason} onText={setReason} />
      </div>
    </Action>
  );
}

const EndSilence = ({ silence }: { readonly silence: SilenceAnswer }) => (
  <Action
    application={`${silence.cluster}/${silence.application}`}
    title={`End a silence of ${silence.application}`}
    confirm="End the silence"
    command={commandLine('silence remove', [silence.id])}
    run={(origin, token) => request(origin, 'silenceRemove', { parameters: { id: silence.id } }, token)}
  >
    <p>{coverText(silence)} will reach the owner again, unless another silence applies.</p>
  </Action>
);

export function Silences({ of }: { readonly of: QualifiedGroupName }) {
  const answer = useAnswer('silenceList', { query: { cluster: of.cluster, application: of.name } }, LIVE);
  const row = (silence: SilenceAnswer) => ({
    key: silence.id,
    cells: [
      <State tone="quiet">{coverText(silence)}</State>,
      silence.reason,
      silence.by,
      <Time wallMs={silence.untilWallMs} />,
      <ActionButton opens={() => <EndSilence silence={silence} />}>End it…</ActionButton>,
    ],
  });
  return (
    <Card
      title="Silences"
      aside={<ActionButton opens={() => <AddSilence of={of} />}>Silence all alerts…</ActionButton>}
    >
      <Loaded answer={answer}>
        {({ silences }) =>
          silences.length === 0 ? (
            <p class="muted">No silence is in force.</p>
          ) : (
            <PagedTable
              headings={['Covers', 'Reason', 'By', 'Until', 'Action']}
              parameter="silences"
              items={silences}
              row={row}
            />
          )
        }
      </Loaded>
    </Card>
  );
}
