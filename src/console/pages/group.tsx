/**
 * The page of one group: each server's offset, what the loss of each server would cost, what each node sees, and its
 * history.
 */

import type { ComponentChildren } from 'preact';
import type { BrokerSetDetail } from '../../contract/broker-sets.ts';
import type { EvidenceAnswer } from '../../contract/evidence.ts';
import type { GroupDetail } from '../../contract/groups.ts';
import type { PulseFrame, PulseGroup, PulseServer } from '../../contract/pulse.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { KIND_NAMES } from '../../reports/content.ts';
import { brokerFactText } from '../../reports/details.ts';
import { linkTo, whatIfLink } from '../../reports/places.ts';
import {
  groupKeyOf,
  idcNamesOf,
  masterOf,
  type QualifiedGroupName,
  riskOf,
  serverNote,
  shapeOf,
  toneOfGroup,
  troublesText,
} from '../groups.ts';
import { PAGE_LIMITS } from '../limits.ts';
import { ActionButton } from '../parts/action.tsx';
import {
  Callout,
  Card,
  Command,
  Empty,
  Facts,
  Figures,
  PageHead,
  percent,
  State,
  Table,
  Time,
} from '../parts/basics.tsx';
import { BrokerDetailCards } from '../parts/details.tsx';
import { Acknowledge, MoveMaster, ResumeAutomatic, StopAutomatic } from '../parts/group-actions.tsx';
import { IdcHeadings, Lane, Legend, Mark } from '../parts/group-table.tsx';
import { storyOfElection, storyOfRecord } from '../story.ts';
import { useAnswer, useGroups } from '../tier/hooks.ts';
import { capitalized, errorText, offsetText, rateText, spaced, spanText, UNKNOWN } from '../words.ts';
import { Alert } from './alerts.tsx';
import { ExternalCluster } from './external-cluster.tsx';
import { StoryList } from './failovers.tsx';
import { Outcome } from './what-if.tsx';

type OfGroup = { readonly group: PulseGroup };
type Detail = GroupDetail | BrokerSetDetail;

function Actions({ group, frame }: OfGroup & { readonly frame: PulseFrame }) {
  if (group.steering !== 'managed') return null;
  const scope = { kind: 'group', cluster: group.cluster, group: group.name } as const;
  const hasOwnStop = frame.stops.some(
    ({ scope: one }) => one.kind === 'group' && one.group === group.name && one.cluster === group.cluster,
  );
  // The streamed update lists only the first pauses of automatic failover, so this group's may be missing.
  const isStopped = hasOwnStop || (group.automaticStopped && frame.sums.stops > frame.stops.length);
  return (
    <>
      {group.coolingDownUntilWallMs !== null && group.kind !== 'rocketmq' && (
        <ActionButton opens={() => <Acknowledge group={group} />}>Acknowledge…</ActionButton>
      )}
      {isStopped ? (
        <ActionButton opens={() => <ResumeAutomatic scope={scope} />}>Lift the stop…</ActionButton>
      ) : (
        <ActionButton opens={() => <StopAutomatic scopes={[scope]} />}>Stop automatic failover…</ActionButton>
      )}
      <ActionButton isMain opens={() => <MoveMaster group={group} />}>
        Move the master…
      </ActionButton>
    </>
  );
}

function IfLost({ group, server }: OfGroup & { readonly server: PulseServer }) {
  const target = group.kind === 'rocketmq' ? server.id : `${group.name}/${server.id}`;
  const query = { target, cluster: group.cluster, search: group.name };
  const { value } = useAnswer('whatIf', { query }, { everySeconds: 5 });
  const forecast = value?.groups.find((one) => one.group === group.name && one.cluster === group.cluster);
  if (forecast === undefined) return <>{UNKNOWN}</>;
  return (
    <a class="quiet-link" href={whatIfLink(target, group.cluster)} title={forecast.detail}>
      <Outcome forecast={forecast} />
    </a>
  );
}

/**
 * The table of a group's servers, with a bar for each offset. `floor` is the highest offset known to be acknowledged.
 * A bar's length is the server's share of the highest of these values, so a slave in sync has a full bar.
 */
function Servers({ group, floor }: OfGroup & { readonly floor: string | null }) {
  const known = [floor, ...group.servers.map(({ offset }) => offset)].flatMap((one) =>
    one === null ? [] : [Number(one)],
  );
  const highest = Math.max(...known);
  const shareOf = (offset: string): string => percent(highest === 0 ? 1 : Number(offset) / highest);
  return (
    <>
      <Table
        headings={['Server', 'IDC', 'State', 'Holds', 'Offset>', 'If it is lost']}
        rows={group.servers.map((server) => ({
          key: server.id,
          cells: [
            <span class="server">
              <Mark shape={shapeOf(server)} />
              <span>
                <b>{server.id}</b>
                <span class="muted small block">{server.address}</span>
              </span>
            </span>,
            server.site ?? UNKNOWN,
            <>
              {serverNote(server)}
              {server.state !== 'up' && <span class="muted small block">{errorText(server.detail)}</span>}
            </>,
            <span class="bar" aria-hidden="true">
              {server.offset !== null && <span style={{ width: shareOf(server.offset) }} />}
              {floor !== null && <i style={{ left: shareOf(floor) }} />}
            </span>,
            offsetText(server.offset),
            group.steering === 'managed' && shapeOf(server) !== 'gone' ? (
              <IfLost group={group} server={server} />
            ) : (
              UNKNOWN
            ),
          ],
        }))}
      />
      <p class="muted small">
        {floor !== null &&
          `The tick on each bar is the highest offset known to be acknowledged, ${offsetText(floor)}. No server below it is promoted. `}
        Servers are read at different moments, so offsets differ by what is written in between.
      </p>
    </>
  );
}

function seenText({ outcome, answerMs }: EvidenceAnswer): ComponentChildren {
  if (outcome.kind === 'answered') return <State tone="ok">answers in {spanText(answerMs)}</State>;
  if (outcome.kind !== 'silent') {
    const error = 'error' in outcome ? `: ${errorText(outcome.error)}` : '';
    return <State tone="critical">{`${spaced(outcome.kind)}${error}`}</State>;
  }
  return (
    <State tone="critical">{outcome.obstacle?.detail ?? `silent for ${spanText(outcome.waitedMs)}`}</State>
  );
}

function ObserverReports({ detail, frame }: { readonly detail: Detail; readonly frame: PulseFrame }) {
  const nodes = frame.nodes.map(({ name }) => name);
  const rows =
    'replicas' in detail
      ? detail.replicas.map(({ id, evidence }) => ({
          key: id,
          cells: [
            <b>{id}</b>,
            ...nodes.map(
              (node) => evidence.filter(({ vantage }) => vantage === node).map(seenText)[0] ?? UNKNOWN,
            ),
          ],
        }))
      : detail.brokers.map(({ id, address, heard }) => ({
          key: `${id} ${address}`,
          cells: [
            <b>{id === null ? address : `${detail.name}#${id}`}</b>,
            ...nodes.map((node) => {
              const seen = heard.find((one) => one.node === node);
              if (seen === undefined) return UNKNOWN;
              return seen.closed ? (
                <State tone="critical">connection closed</State>
              ) : (
                `heard ${spanText(seen.ageMs)} ago`
              );
            }),
          ],
        }));
  return <Table headings={['Server', ...nodes]} rows={rows} />;
}

function settingsOf(detail: Detail): (readonly [string, ComponentChildren])[] {
  const own = 'replicas' in detail ? detail : detail.controlled;
  if (own === null) return [['Failover', 'None: its brokers only register here']];
  const shared = [
    ['Policy', own.policy],
    [
      'With too few slaves',
      own.onShortage === 'block' ? 'Writes are blocked' : 'Writes go on with fewer copies',
    ],
    ['Suspected after', `${spanText(own.detectionMs)} of silence`],
    ['Automatic failover', own.automaticStopped ? <State tone="warning">Stopped</State> : 'On'],
  ] as const;
  if (!('replicas' in detail))
    return [
      ...shared,
      ['Plug-in', brokerFactText(detail, 'hasPlugIn')],
      ['minInSyncReplicas', brokerFactText(detail, 'minInSyncReplicas')],
      ['Topics', detail.topics],
    ];
  const labels = Object.entries(detail.labels).map(([name, value]) => [`Label ${name}`, value] as const);
  const cooldown =
    detail.cooldown === null ? (
      spanText(detail.cooldownMs)
    ) : (
      <>
        until <Time wallMs={detail.cooldown.untilWallMs} />
      </>
    );
  return [...shared, ['Cool-down', cooldown], ['Owner', detail.owner || UNKNOWN], ...labels];
}

function Overview({ group, frame }: OfGroup & { readonly frame: PulseFrame }) {
  const master = masterOf(group);
  const risk = riskOf(group);
  const idcs = idcNamesOf(frame);
  return (
    <>
      {group.troubles.length > 0 && (
        <Callout tone={toneOfGroup(group)} title={capitalized(troublesText(group))} />
      )}
      <Figures
        figures={[
          ['Master', master?.id ?? UNKNOWN, `in ${master?.site ?? UNKNOWN}, epoch ${group.epoch ?? UNKNOWN}`],
          ['Written', rateText(group.writtenBytesPerSecond)],
          [
            'A write waits for',
            group.waitCount === null ? UNKNOWN : counted(group.waitCount, 'slave'),
            group.degraded ? 'fewer than the policy asks for' : undefined,
          ],
          ['One more failure', <State tone={risk.tone}>{risk.text}</State>, group.nextFailure?.detail],
        ]}
      />
      <section class="card alone" aria-label="Servers in their IDCs">
        <IdcHeadings idcs={idcs} />
        <Lane group={group} idcs={idcs} />
        <Legend />
      </section>
    </>
  );
}

function Known({ group, frame }: OfGroup & { readonly frame: PulseFrame }) {
  const { cluster, name } = group;
  const isSet = group.kind === 'rocketmq';
  const often = { everySeconds: 2 };
  const ofGroup = useAnswer(
    'groupGet',
    isSet ? null : { parameters: { group: name }, query: { cluster } },
    often,
  ).value;
  const ofSet = useAnswer('brokerSetGet', isSet ? { parameters: { brokerSet: name } } : null, often).value;
  const limit = String(PAGE_LIMITS.homeRows);
  const moves = useAnswer('historyList', isSet ? null : { query: { cluster, group: name, limit } }).value;
  const told = moves?.records.map(storyOfRecord) ?? ofSet?.elections.map(storyOfElection) ?? [];
  const detail = ofGroup ?? ofSet;
  return (
    <>
      <PageHead
        title={name}
        about={[`${KIND_NAMES[group.kind]} group of cluster ${cluster}`, group.owner]
          .filter(Boolean)
          .join(' · ')}
      >
        <Actions group={group} frame={frame} />
      </PageHead>
      {detail?.alerts.map((alert) => (
        <Alert key={alert.id} alert={alert} isBrokerSet={isSet} />
      ))}
      <Overview group={group} frame={frame} />
      <Card title="Who holds what">
        <Servers group={group} floor={ofGroup?.floor ?? null} />
        {ofGroup?.serverChanges?.map(({ replica, message, needsOperator }) => (
          <Callout key={replica} tone={needsOperator ? 'warning' : 'busy'} title={message} />
        ))}
      </Card>
      {detail !== null && (
        <>
          <Card title="What each node sees">
            <ObserverReports detail={detail} frame={frame} />
          </Card>
          <div class="pair">
            <Card title="Settings">
              <Facts facts={settingsOf(detail)} />
              <Command
                line={
                  isSet
                    ? commandLine('broker-set show', [name])
                    : commandLine('group show', [name], { cluster })
                }
              />
            </Card>
            <Card title="Which clients are protected">
              <Facts
                isStacked
                facts={detail.protection.map(({ client, protection }) => [client, protection])}
              />
            </Card>
          </div>
        </>
      )}
      <Card title="History">
        {told.length === 0 ? <Empty>No record of this group is kept.</Empty> : <StoryList stories={told} />}
      </Card>
      {isSet && <BrokerDetailCards brokerSet={name} />}
    </>
  );
}

export function Group({ name, frame }: { readonly name: QualifiedGroupName; readonly frame: PulseFrame }) {
  const key = groupKeyOf(name);
  // The event stream refuses names that contain a slash or a comma. No group has such a name, so do not subscribe.
  const group = useGroups(/^[^/,]+\/[^/,]+$/.test(key) ? [key] : []).get(key);
  const search = useAnswer(
    'pulseGroups',
    group === undefined ? { query: { search: name.name, order: 'name' } } : null,
  ).value;
  const external = useAnswer(
    'externalClusterList',
    group === undefined ? { query: { cluster: name.cluster } } : null,
    { everySeconds: 10 },
  );
  if (group !== undefined) return <Known group={group} frame={frame} />;
  const cluster = external.value?.externalClusters.find((one) => one.name === name.name);
  if (cluster !== undefined) return <ExternalCluster of={cluster} />;
  const isMissing =
    (external.value ?? external.failure) !== null &&
    search?.groups.some((one) => groupKeyOf(one) === key) === false;
  return (
    <>
      <PageHead title={name.name} />
      <Empty>
        {isMissing ? `Cluster ${name.cluster} has no group of that name. ` : 'Asking the tier… '}
        <a href={linkTo(['groups'])}>See all groups</a>
      </Empty>
    </>
  );
}
