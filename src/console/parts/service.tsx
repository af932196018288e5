/** A service on its application's page: its rules, its hosts, and their calls with the limit as a line over the rate. */
import type { AnswerOf } from '../../contract/endpoints.ts';
import type { ServiceTrafficAnswer } from '../../contract/services.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import { axisTop } from '../flows.ts';
import { changeQuery, queryValue } from '../navigation.ts';
import { zone } from '../preferences.ts';
import { useAnswer } from '../tier/hooks.ts';
import { nowWallMs } from '../tier/store.ts';
import { numberText, spanText, timeText, UNKNOWN } from '../words.ts';
import { ActionButton } from './action.tsx';
import { Callout, Card, Empty, Loaded, Select, State } from './basics.tsx';
import { PagedTable } from './filters.tsx';
import { ChangeRule, ruleText } from './service-rules.tsx';

type Props = { readonly application: AnswerOf<'applicationGet'> };

const SERIES = ['passed', 'blocked', 'slow'] as const;
const HOST_STATES = openTable(
  {
    current: ['ok', 'Has the rules'],
    outdated: ['warning', 'Has other rules'],
    unreachable: ['critical', 'Does not answer'],
  },
  (value) => ['warning', value],
);
/** A host writes the figures of a second about this much later. */
const LAG_MS = 3_000;

function CallsPlot({
  plot,
  windowMs,
}: {
  readonly plot: NonNullable<ServiceTrafficAnswer['plot']>;
  readonly windowMs: number;
}) {
  const { resource, seconds, limitPerSecond: limit } = plot;
  const endMs = Math.max(seconds.at(-1)?.wallMs ?? 0, 1_000 * Math.floor((nowWallMs.value - LAG_MS) / 1_000));
  const spanMs = Math.min(windowMs, Math.max(30_000, endMs - (seconds[0]?.wallMs ?? endMs)));
  const bySecond = new Map(seconds.map((second) => [second.wallMs, second]));
  const points = Array.from({ length: spanMs / 1_000 + 1 }, (_, at) =>
    bySecond.get(endMs - spanMs + 1_000 * at),
  );
  const top = axisTop(
    Math.max(1.1 * (limit ?? 0), ...seconds.flatMap((second) => SERIES.map((name) => second[name]))),
  );
  const lineOf = (name: (typeof SERIES)[number]): string =>
    points.map((point, at) => `${at / (points.length - 1)} ${1 - (point?.[name] ?? 0) / top}`).join('L');
  return (
    <>
      <div
        class="backlog-plot"
        role="img"
        aria-label={`Calls a second of ${resource}; ${limit === null ? 'no limit' : `the limit is ${limit}`}`}
      >
        <div class="ticks">
          {[top, top / 2, 0].map((tick) => (
            <span key={tick}>{numberText(tick)}</span>
          ))}
        </div>
        <div class="area">
          <svg viewBox="0 0 1 1" preserveAspectRatio="none" aria-hidden="true">
            <path class="under" d={`M${lineOf('passed')}V1H0z`} />
            {SERIES.toReversed().map((name) => (
              <path key={name} class={name} d={`M${lineOf(name)}`} />
            ))}
            {limit !== null && <path class="limit" d={`M0 ${1 - limit / top}H1`} />}
          </svg>
        </div>
        <div class="times">
          {[1, 0.5, 0].map((share) => (
            <span key={share}>{timeText(endMs - share * spanMs, zone.value).slice(11)}</span>
          ))}
        </div>
      </div>
      <ul class="legend calls">
        {SERIES.map((name) => (
          <li key={name} class={name}>
            {name}
          </li>
        ))}
        {limit !== null && <li class="limit">limit: {numberText(limit)} a second</li>}
      </ul>
    </>
  );
}

function Calls({ traffic: { plot, rows, hosts, windowMs } }: { readonly traffic: ServiceTrafficAnswer }) {
  if (plot === null) return <Empty>No host has had a call in the last {spanText(windowMs)}.</Empty>;
  const resources = new Set([plot.resource, ...rows.map(({ resource }) => resource).sort()]);
  return (
    <>
      <div class="fields">
        <Select
          label="Resource"
          value={plot.resource}
          choices={[...resources].map((one) => [one, one])}
          onChoice={(resource) => changeQuery({ resource })}
        />
        <Select
          label="Host"
          value={queryValue('host')}
          choices={[['', 'All hosts'], ...hosts.map(({ address }) => [address, address] as const)]}
          onChoice={(host) => changeQuery({ host })}
        />
      </div>
      <CallsPlot plot={plot} windowMs={windowMs} />
      <PagedTable
        headings={[`Resource, last ${spanText(windowMs)}`, 'Host', 'Passed>', 'Blocked>', 'Slow>', 'Failed>']}
        parameter="calls"
        items={rows}
        row={({ resource, address, passed, blocked, slow, failed }) => ({
          key: `${resource} ${address}`,
          cells: [resource, address, ...[passed, blocked, slow, failed].map(numberText)],
        })}
      />
    </>
  );
}

function Rules({ application, traffic }: Props & { readonly traffic: ServiceTrafficAnswer | undefined }) {
  const seen = traffic?.rows.map(({ resource }) => resource) ?? [];
  const unused = new Set(traffic?.unusedResources);
  const { flowRules = {}, breakers = {} } = application.declaration.service ?? {};
  const resources = [...new Set([...Object.keys(flowRules), ...Object.keys(breakers), ...seen])].sort();
  const cell = (resource: string, kind: 'flowRules' | 'breakers') => {
    const rule = Object.entries(kind === 'flowRules' ? flowRules : breakers).find(
      ([name]) => name === resource,
    )?.[1];
    return (
      <div class="rule">
        <span>{rule === undefined ? UNKNOWN : ruleText(rule)}</span>
        <ActionButton
          opens={() => <ChangeRule of={application} kind={kind} resource={resource} rule={rule} />}
        >
          {rule === undefined ? 'Add…' : 'Change…'}
        </ActionButton>
      </div>
    );
  };
  const nameOf = (resource: string) => (
    <>
      {resource}
      {unused.has(resource) && (
        <div>
          <State tone="warning">Unused: no running host has seen this resource</State>
        </div>
      )}
    </>
  );
  if (resources.length === 0) return <Empty>It has no rule, and no host has named a resource yet.</Empty>;
  return (
    <PagedTable
      headings={['Resource', 'Flow rule, for each host', 'Breaker']}
      parameter="rules"
      items={resources}
      row={(resource) => ({
        key: resource,
        cells: [nameOf(resource), cell(resource, 'flowRules'), cell(resource, 'breakers')],
      })}
    />
  );
}

/** The headline of a service without alerts. It is green only if the node can read every host. */
export function QuietService({ application: { cluster, name } }: Props) {
  const request = { parameters: { application: name }, query: { cluster } };
  const hosts = useAnswer('serviceTraffic', request, { everySeconds: 2 }).value?.hosts;
  if (hosts === undefined)
    return <Callout tone="quiet" title="No alert is raised. The hosts have not been read yet." />;
  if (hosts.length === 0) return <Callout tone="quiet" title="No host is known, so no call is watched." />;
  const unread = hosts.filter(({ problem }) => problem !== null).length;
  if (unread === 0) return <Callout tone="ok" title="No alert is raised." />;
  return (
    <Callout tone="warning" title={`This node cannot read ${unread} of ${counted(hosts.length, 'host')}.`}>
      <p>
        No alert is raised, but the calls of such a host are unknown. The tier forgets a host that has ended
        after ten minutes.
      </p>
    </Callout>
  );
}

export function Service({ application }: Props) {
  const { cluster, name } = application;
  const query = {
    cluster,
    resource: queryValue('resource') || undefined,
    host: queryValue('host') || undefined,
  };
  const answer = useAnswer(
    'serviceTraffic',
    { parameters: { application: name }, query },
    { everySeconds: 2, keepsLast: true },
  );
  const hostRow = ({ address, hostname, state, problem }: ServiceTrafficAnswer['hosts'][number]) => ({
    key: address,
    cells: [
      address,
      hostname,
      <State tone={HOST_STATES[state][0]}>{problem ?? HOST_STATES[state][1]}</State>,
    ],
  });
  return (
    <>
      <Card title="Calls">
        <Loaded answer={answer}>
          {(traffic) =>
            traffic.hosts.length === 0 ? (
              <Empty>No Alibaba Sentinel client of {name} has sent a heartbeat.</Empty>
            ) : (
              <>
                <Calls traffic={traffic} />
                <PagedTable
                  headings={['Host', 'Name', 'Rules']}
                  parameter="hosts"
                  items={traffic.hosts}
                  row={hostRow}
                />
              </>
            )
          }
        </Loaded>
      </Card>
      <Card title="Flow rules and breakers">
        <Rules application={application} traffic={answer.value ?? undefined} />
      </Card>
    </>
  );
}
