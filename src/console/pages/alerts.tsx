/** The alerts page: each active alert with the command that helps, and where automatic failover is stopped. */

import { type ComponentChildren, Fragment } from 'preact';
import { nestByCause, subjectDetail } from '../../contract/alert-fields.ts';
import type { AlertAnswer } from '../../contract/alerts.ts';
import type { PulseFrame } from '../../contract/pulse.ts';
import { firstStepOf, SEVERITIES } from '../../core/alerts/catalogue.ts';
import { DEFAULT_CLUSTER } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { sortedBy } from '../../core/primitives/lists.ts';
import { applicationLink, deadLettersLink, flowLink } from '../../reports/places.ts';
import { commandsOfAlert, topicOfDeadLetters } from '../commands.ts';
import { groupKeyOf, idcNamesOf } from '../groups.ts';
import { LIVE, PAGE_LIMITS } from '../limits.ts';
import { changeQuery, queryValue } from '../navigation.ts';
import { ActionButton } from '../parts/action.tsx';
import {
  Ago,
  Callout,
  Card,
  Command,
  Empty,
  GroupLink,
  PageHead,
  Pager,
  State,
  Table,
  Time,
} from '../parts/basics.tsx';
import { ResumeAutomatic, StopAutomatic } from '../parts/group-actions.tsx';
import { useAnswer } from '../tier/hooks.ts';
import { alertTitle, capitalized, stopScopeText, toneOfLevel, UNKNOWN } from '../words.ts';

/** Links what an alert is about. An owner's alert has only a placeholder in `cluster` and `group`. */
function Subject({ alert }: { readonly alert: AlertAnswer }) {
  if (alert.subject.idc !== undefined) return <b>IDC {alert.subject.idc}</b>;
  const { node, cluster, group } = alert;
  const { application, topic, consumerGroup, cluster: own = cluster } = alert.subject;
  if (application === undefined) {
    const detail = subjectDetail(alert);
    return (
      <>
        {node === undefined ? <GroupLink cluster={cluster} name={group} isRow /> : <b>node {node}</b>}
        {detail && `, ${detail}`}
      </>
    );
  }
  const ofLetters = topicOfDeadLetters(alert);
  return (
    <>
      <a class="name" href={applicationLink({ cluster: own, name: application })} data-row>
        {own === DEFAULT_CLUSTER ? application : `${own}/${application}`}
      </a>
      {ofLetters !== undefined && consumerGroup !== undefined && (
        <>
          ,{' '}
          <a href={deadLettersLink({ cluster: own, topic: ofLetters, consumerGroup })}>
            dead letters of {consumerGroup}
          </a>
        </>
      )}
      {topic !== undefined && consumerGroup !== undefined && (
        <>
          ,{' '}
          <a href={flowLink({ cluster: own, topic, consumerGroup })}>
            {consumerGroup} in {topic}
          </a>
        </>
      )}
    </>
  );
}

export function Alert(props: {
  readonly alert: AlertAnswer;
  readonly isBrokerSet: boolean;
  /** Buttons that act on the alert. */
  readonly children?: ComponentChildren;
}) {
  const { alert, isBrokerSet } = props;
  const { name, severity } = alert;
  return (
    <Callout
      tone={severity === 'notice' || alert.silenced ? 'quiet' : toneOfLevel(severity)}
      title={alertTitle(name)}
      aside={alert.silenced ? <b class="tag">silenced</b> : props.children}
    >
      <span class="alert-about">
        <code>{name}</code> on <Subject alert={alert} />, raised <Ago wallMs={alert.sinceWallMs} />
      </span>
      <p>
        <b>{firstStepOf(name).replaceAll('`', '')}</b> {alert.message}
      </p>
      {commandsOfAlert(alert, isBrokerSet).map((line) => (
        <Command key={line} line={line} />
      ))}
    </Callout>
  );
}

/** The alerts that follow from the one above. They are folded away unless one of them is critical. */
function Consequences(props: {
  readonly alerts: readonly AlertAnswer[];
  readonly draw: (alert: AlertAnswer) => ComponentChildren;
}) {
  const { alerts, draw } = props;
  const more = alerts.length - PAGE_LIMITS.listRows;
  return (
    <details class="consequences" open={alerts.some(({ severity }) => severity === 'critical')}>
      <summary>{counted(alerts.length, 'alert follows', 'alerts follow')} from this one</summary>
      {alerts.slice(0, PAGE_LIMITS.listRows).map(draw)}
      {more > 0 && <Empty>{more} more are on the pages of their groups.</Empty>}
    </details>
  );
}

function Stops({ frame, stops }: { readonly frame: PulseFrame; readonly stops: PulseFrame['stops'] }) {
  const idcs = idcNamesOf(frame).map((site) => ({ kind: 'idc', site }) as const);
  const button = (
    <ActionButton opens={() => <StopAutomatic scopes={[{ kind: 'all' }, ...idcs]} />}>
      Stop automatic failover…
    </ActionButton>
  );
  return (
    <Card title="Automatic failover" aside={button}>
      {stops.length === 0 ? (
        <State tone="ok">It is on everywhere.</State>
      ) : (
        <Table
          headings={['Stopped', 'Reason', 'By', 'Since', 'Until', 'Action']}
          rows={stops.map(({ scope, reason, by, sinceWallMs, untilWallMs }) => ({
            key: JSON.stringify(scope),
            cells: [
              <State tone="warning">{capitalized(stopScopeText(scope))}</State>,
              reason || UNKNOWN,
              by,
              <Ago wallMs={sinceWallMs} />,
              untilWallMs === null ? 'it is lifted' : <Time wallMs={untilWallMs} />,
              <ActionButton opens={() => <ResumeAutomatic scope={scope} />}>Lift the stop…</ActionButton>,
            ],
          }))}
        />
      )}
    </Card>
  );
}

export function Alerts({ frame }: { readonly frame: PulseFrame }) {
  const { sums, health } = frame;
  // The full status is large, so fetch it only if the streamed update omits some alerts or pauses of failover.
  const isCut = sums.alerts > frame.alerts.length || sums.stops > frame.stops.length;
  const { alerts, stops } = useAnswer('status', isCut ? {} : null, { everySeconds: 10 }).value ?? frame;
  // Streamed updates do not say which alerts are silenced.
  const hasOwners = alerts.some(({ subject }) => subject.application !== undefined);
  const listed = useAnswer('alertList', hasOwners ? {} : null, LIVE).value?.alerts ?? [];
  const silenced = new Set(listed.filter((one) => one.silenced).map(({ id }) => id));
  const sets = new Set(frame.groups.filter(({ kind }) => kind === 'rocketmq').map(groupKeyOf));
  const wanted = Number.parseInt(queryValue('offset'), 10);
  // A streamed update lists the alerts about nodes first, whatever their severity.
  const nested = nestByCause(sortedBy(alerts, (alert) => SEVERITIES.indexOf(alert.severity)));
  const offset = wanted > 0 && wanted < nested.length ? wanted : 0;
  const draw = (alert: AlertAnswer) => (
    <Alert
      key={alert.id}
      alert={{ ...alert, silenced: silenced.has(alert.id) }}
      isBrokerSet={sets.has(groupKeyOf({ cluster: alert.cluster, name: alert.group }))}
    />
  );
  return (
    <>
      <PageHead title="Alerts" about="What needs an operator, the most severe first." />
      {alerts.length === 0 && <Callout tone="ok" title="Nothing needs an operator." />}
      {nested.slice(offset, offset + PAGE_LIMITS.listRows).map(({ alert, consequences }) => (
        <Fragment key={alert.id}>
          {draw(alert)}
          {consequences.length > 0 && <Consequences alerts={consequences} draw={draw} />}
        </Fragment>
      ))}
      <Pager
        offset={offset}
        size={PAGE_LIMITS.listRows}
        total={nested.length}
        onOffset={(at) => changeQuery({ offset: String(at) })}
      />
      {sums.alerts > alerts.length && (
        <Empty>{sums.alerts - alerts.length} more are on the pages of their groups.</Empty>
      )}
      {health.reasons.length > 0 && (
        <Card title="What the health check reports">
          <ul class="plan">
            {health.reasons.map((reason) => (
              <li key={reason}>{reason}</li>
            ))}
          </ul>
          <Command line="pollux status --check" />
        </Card>
      )}
      <Stops frame={frame} stops={stops} />
    </>
  );
}
