/** What an operator does to a group: move its master, stop automatic failover, acknowledge a failover. */

import { useState } from 'preact/hooks';
import type { PulseGroup } from '../../contract/pulse.ts';
import type { StopAnswer, StopScopeRequest } from '../../contract/stops.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { storyLink } from '../../reports/places.ts';
import { durationWord } from '../commands.ts';
import { masterOf, serverNote } from '../groups.ts';
import { request } from '../tier/client.ts';
import { useAnswer } from '../tier/hooks.ts';
import { bytesText, capitalized, stopScopeText } from '../words.ts';
import { Action } from './action.tsx';
import { Callout, Loaded, Select, TextField } from './basics.tsx';

type OfGroup = { readonly group: PulseGroup };
type Scope = StopAnswer['scope'];

const slaveChoices = (group: PulseGroup) =>
  group.servers
    .filter(({ role }) => role === 'slave')
    .map(
      (server) =>
        [server.id, `${server.id} in ${server.site ?? 'no known IDC'}, ${serverNote(server)}`] as const,
    );

function Switchover({ group }: OfGroup) {
  const [wanted, setWanted] = useState('');
  const { cluster, name } = group;
  const parameters = { group: name };
  const plan = useAnswer('movePlan', {
    parameters,
    query: { cluster, ...(wanted === '' ? {} : { to: wanted }) },
  });
  // Promote the slave that the displayed plan names, even if another has become the best choice meanwhile.
  const to = plan.value?.to;
  return (
    <Action
      title={`Move the master of ${name}`}
      confirm="Move the master"
      command={commandLine('group switchover', [name], { to: to ?? wanted, cluster })}
      run={
        to === undefined
          ? null
          : (origin, token) =>
              request(origin, 'switchover', { parameters, query: { cluster }, body: { to } }, token)
      }
      next={(moved) =>
        moved.kind === 'moveStarted' ? storyLink({ source: 'redis', id: moved.recordId }) : location.hash
      }
    >
      <Select
        label="New master"
        value={wanted}
        onChoice={setWanted}
        choices={[['', 'The best choice'], ...slaveChoices(group)]}
      />
      <Loaded answer={plan}>
        {({ from, to: next, lagBytes, steps, waitsFor }) => (
          <>
            <h3>
              The plan: from {from} to {next}, which is {bytesText(lagBytes)} behind
            </h3>
            <ol class="plan">
              {steps.map((step) => (
                <li key={step}>{capitalized(step)}</li>
              ))}
            </ol>
            {waitsFor !== undefined && <Callout tone="busy" title={`This move is under way: ${waitsFor}`} />}
          </>
        )}
      </Loaded>
    </Action>
  );
}

function Election({ group }: OfGroup) {
  const choices = slaveChoices(group);
  const [wanted, setWanted] = useState(choices[0]?.[0] ?? '');
  const to = Number(wanted.split('#').at(-1));
  const call = { parameters: { brokerSet: group.name }, body: { to } };
  return (
    <Action
      title={`Move the master of ${group.name}`}
      confirm="Move the master"
      command={commandLine('broker-set elect', [group.name], { to: wanted === '' ? 'ID' : to })}
      run={wanted === '' ? null : (origin, token) => request(origin, 'brokerSetElect', call, token)}
    >
      {wanted === '' ? (
        <Callout tone="warning" title="No slave is in the sync set, so none can take over without a loss." />
      ) : (
        <>
          <Select label="New master" value={wanted} onChoice={setWanted} choices={choices} />
          <h3>The plan</h3>
          <ol class="plan">
            <li>Elect {wanted}, if it is still in the sync set and answers</li>
            <li>Tell every broker its role; {masterOf(group)?.id ?? 'the old master'} becomes a slave</li>
            <li>Producers find the new master when they next ask for their routes</li>
          </ol>
        </>
      )}
    </Action>
  );
}

export const MoveMaster = ({ group }: OfGroup) =>
  group.kind === 'rocketmq' ? <Election group={group} /> : <Switchover group={group} />;

export function Acknowledge({ group: { cluster, name } }: OfGroup) {
  const [note, setNote] = useState('');
  const call = { parameters: { group: name }, query: { cluster }, body: { note } };
  return (
    <Action
      title={`Acknowledge the failover of ${name}`}
      confirm="Acknowledge"
      command={commandLine('group acknowledge', [name], { reason: note, cluster })}
      run={(origin, token) => request(origin, 'groupAcknowledge', call, token)}
    >
      <p>
        This ends the cool-down. From then on pollux fails {name} over again whenever its master is suspected
        and found dead. No server is touched.
      </p>
      <TextField label="What you found, for the history" value={note} onText={setNote} />
    </Action>
  );
}

function scopeParts(scope: Scope) {
  const asked: StopScopeRequest = scope.kind === 'group' ? { kind: 'group', group: scope.group } : scope;
  const query = scope.kind === 'group' ? { cluster: scope.cluster } : {};
  const options = {
    all: scope.kind === 'all',
    idc: scope.kind === 'idc' && scope.site,
    group: scope.kind === 'group' && scope.group,
  };
  return { asked, query, options };
}

const STOP_LENGTHS = [
  ['1800000', '30 minutes'],
  ['7200000', '2 hours'],
  ['86400000', '1 day'],
  ['', 'Until it is lifted'],
] as const;

const STOP_EFFECTS = {
  all: 'No master that dies is replaced, in any group.',
  idc: 'No master that dies in that IDC is replaced, and no slave there is promoted by itself.',
  group: 'If the master of this group dies, it is not replaced.',
} as const;

export function StopAutomatic({ scopes }: { readonly scopes: readonly [Scope, ...Scope[]] }) {
  const [chosen, setChosen] = useState('0');
  const [reason, setReason] = useState('');
  const [length, setLength] = useState<string>(STOP_LENGTHS[0][0]);
  const scope = scopes[Number(chosen)] ?? scopes[0];
  const { asked, query, options } = scopeParts(scope);
  const body = { scope: asked, reason, ...(length === '' ? {} : { forMs: Number(length) }) };
  const duration = length !== '' && durationWord(Number(length));
  return (
    <Action
      title={`Stop automatic failover ${stopScopeText(scope)}`}
      confirm="Stop it"
      command={commandLine('automation pause', [], { ...options, reason, for: duration, ...query })}
      run={(origin, token) => request(origin, 'stopAdd', { query, body }, token)}
    >
      <Callout tone="warning" title={STOP_EFFECTS[scope.kind]}>
        <p>
          Such a group takes no writes until an operator acts. pollux keeps monitoring, and raises an alert.
        </p>
      </Callout>
      <div class="fields">
        {scopes.length > 1 && (
          <Select
            label="Where"
            value={chosen}
            onChoice={setChosen}
            choices={scopes.map((one, at) => [String(at), capitalized(stopScopeText(one))])}
          />
        )}
        <Select label="For how long" value={length} onChoice={setLength} choices={STOP_LENGTHS} />
        <TextField label="Reason, shown to everybody" value={reason} onText={setReason} />
      </div>
    </Action>
  );
}

export function ResumeAutomatic({ scope }: { readonly scope: Scope }) {
  const { asked, query, options } = scopeParts(scope);
  return (
    <Action
      title={`Lift the stop ${stopScopeText(scope)}`}
      confirm="Lift the stop"
      command={commandLine('automation resume', [], { ...options, ...query })}
      run={(origin, token) => request(origin, 'stopResume', { query, body: { scope: asked } }, token)}
    >
      <p>
        pollux fails over by itself again. A master that is dead now is replaced at once, unless another stop
        covers it.
      </p>
    </Action>
  );
}
