/** The inspection: probes from each IDC, the health of the brokers, and the findings of the weekly report. */
import type { InspectionAnswer } from '../../contract/inspection.ts';
import type { PulseFrame } from '../../contract/pulse.ts';
import type { WeeklyReportAnswer } from '../../contract/weekly-report.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { FINDING_TITLES } from '../../core/primitives/finding-kinds.ts';
import { groupKeyOf, idcNamesOf } from '../groups.ts';
import { LIVE } from '../limits.ts';
import {
  Ago,
  Bar,
  Callout,
  Card,
  Command,
  Empty,
  Figures,
  GroupLink,
  Loaded,
  PageHead,
  State,
} from '../parts/basics.tsx';
import { chosenFilters, Filters, PagedTable } from '../parts/filters.tsx';
import { Owner } from '../parts/flow-table.tsx';
import { LIGHT_TONES, ProbeLight } from '../parts/probes.tsx';
import { useAnswer } from '../tier/hooks.ts';
import { bytesText, capitalized, perSecondText, shareText, spanText, UNKNOWN } from '../words.ts';

type Cluster = InspectionAnswer['clusters'][number];
type Group = InspectionAnswer['groups'][number];

const Note = ({ children }: { readonly children: string }) => (
  <span class="muted small block">{children}</span>
);

function Capacity({
  rate: { perSecond, provenPerSecond, changePerMinute },
}: {
  readonly rate: Group['written'];
}) {
  const change = Math.round(changePerMinute ?? 0);
  const relation = (perSecond ?? 0) > (provenPerSecond ?? 0) ? 'above' : 'of';
  return (
    <>
      {provenPerSecond ? <Bar share={(perSecond ?? 0) / provenPerSecond} /> : null}
      <Note>
        {provenPerSecond ? `${relation} ${perSecondText(provenPerSecond)} proven` : 'capacity unproven'}
      </Note>
      {change !== 0 && (
        <Note>{`${change > 0 ? 'up' : 'down'} ${perSecondText(Math.abs(change))} in a minute`}</Note>
      )}
    </>
  );
}

const Brokers = ({ brokers: { present, expected } }: Pick<Group, 'brokers'>) => (
  <State tone={present < expected ? 'warning' : 'ok'}>
    {present} of {expected}
  </State>
);

const limitText = ({ memory }: Pick<Group, 'memory'>): string =>
  memory === null ? 'not reported' : memory.limitBytes ? `of ${bytesText(memory.limitBytes)}` : 'no limit';

const diskText = ({ disk }: Pick<Group, 'disk'>): string =>
  disk?.usedShare == null ? bytesText(disk?.usedBytes ?? null) : `${shareText(disk.usedShare)} full`;

function ClusterFigures({ cluster }: { readonly cluster: Cluster }) {
  const { answerMs, written, consumed } = cluster;
  return (
    <>
      <h2>
        <State tone={LIGHT_TONES[cluster.light]}>
          Cluster {cluster.cluster}: probes {cluster.light === 'ok' ? 'arrive' : cluster.light}
        </State>
      </h2>
      <Figures
        figures={[
          ['Brokers present', <Brokers {...cluster} />, `in ${counted(cluster.groups, 'group')}`],
          ['Written', perSecondText(written.perSecond), <Capacity rate={written} />],
          ['Consumed', perSecondText(consumed.perSecond), <Capacity rate={consumed} />],
          [
            'Answer time',
            spanText(answerMs?.median ?? null),
            `at worst ${spanText(answerMs?.worst ?? null)}`,
          ],
          ['Slow requests', shareText(cluster.slowShare), 'in the last 5 min'],
          ['Memory', bytesText(cluster.memory?.usedBytes ?? null), limitText(cluster)],
          ['Disk', diskText(cluster), cluster.disk === null ? 'not reported' : undefined],
        ]}
      />
    </>
  );
}

function probeCell({ probes }: Group, idc: string) {
  const probe = probes.find((one) => one.idc === idc);
  if (probe === undefined) return <span class="muted">not probed</span>;
  return (
    <>
      <ProbeLight probe={probe} />
      {probe.error !== null && <Note>{probe.error}</Note>}
      {probe.isDryRun && <Note>without a write</Note>}
    </>
  );
}

function GroupsCard({
  answer,
  idcs,
}: {
  readonly answer: InspectionAnswer;
  readonly idcs: readonly string[];
}) {
  const headings = ['Group', ...idcs.map((idc) => `Probe from ${idc}`), 'Brokers', 'Written', 'Consumed'];
  const row = (group: Group) => ({
    key: groupKeyOf({ cluster: group.cluster, name: group.group }),
    cells: [
      <>
        <GroupLink cluster={group.cluster} name={group.group} isRow />
        <Note>{group.idc === null ? 'no master' : `master in ${group.idc}`}</Note>
      </>,
      ...idcs.map((idc) => probeCell(group, idc)),
      <Brokers {...group} />,
      ...[group.written, group.consumed].map((rate) => (
        <>
          {perSecondText(rate.perSecond)}
          <Capacity rate={rate} />
        </>
      )),
      shareText(group.slowShare),
      <>
        {bytesText(group.memory?.usedBytes ?? null)}
        <Note>{limitText(group)}</Note>
      </>,
      diskText(group),
    ],
  });
  return (
    <Card title="Groups that carry topics">
      <div class="inspected">
        <PagedTable headings={[...headings, 'Slow>', 'Memory>', 'Disk>']} items={answer.groups} row={row} />
      </div>
      {answer.leftOff > 0 && (
        <Empty>The list leaves out {counted(answer.leftOff, 'group')}. Choose a cluster.</Empty>
      )}
    </Card>
  );
}

function Findings({ report }: { readonly report: WeeklyReportAnswer }) {
  const findings = report.owners.flatMap(({ owner, findings: own }) => own.map((one) => ({ ...one, owner })));
  return (
    <>
      <p class="muted">
        By owner, the worst first. The report's period began <Ago wallMs={report.fromWallMs} />.
      </p>
      {findings.length === 0 ? (
        <State tone="ok">Nothing was found to be slow, large, outdated or unused.</State>
      ) : (
        <PagedTable
          headings={['Finding', 'Application', 'Subject', 'Measured', 'Last seen']}
          parameter="findings"
          items={findings}
          row={(one) => ({
            key: `${one.kind} ${one.cluster} ${one.subject}`,
            cells: [
              <b>{capitalized(FINDING_TITLES[one.kind])}</b>,
              <Owner of={one} />,
              one.subject,
              one.detail || UNKNOWN,
              <Ago wallMs={one.lastSeenWallMs} />,
            ],
          })}
        />
      )}
      {report.leftOut > 0 && (
        <Empty>The report leaves out {counted(report.leftOut, 'finding')}. Choose an owner.</Empty>
      )}
      {report.notes.map((note) => (
        <Note key={note}>{note.replaceAll('`', '')}</Note>
      ))}
    </>
  );
}

export function Inspection({ frame }: { readonly frame: PulseFrame }) {
  const query = chosenFilters();
  const health = useAnswer('inspectionGet', { query: { cluster: query.cluster } }, LIVE);
  const report = useAnswer('weeklyReport', { query }, { ...LIVE, everySeconds: 10 });
  const { cluster, businessLine, owner } = query;
  return (
    <>
      <PageHead
        title="Inspection"
        about="A real message goes from each IDC into each group, and is consumed. Business line and owner filter only the findings."
      />
      <Filters clusters={health.value?.clusters} />
      <Loaded answer={health}>
        {(answer) => (
          <>
            {answer.probeEveryMs === null && (
              <Callout tone="quiet" title="The configuration of this node switches the probes off." />
            )}
            {answer.clusters.map((one) => (
              <ClusterFigures key={one.cluster} cluster={one} />
            ))}
            {answer.groups.length === 0 ? (
              <Empty>
                No group carries a topic here. The inspection begins when an application declares one.
              </Empty>
            ) : (
              <GroupsCard answer={answer} idcs={idcNamesOf(frame)} />
            )}
          </>
        )}
      </Loaded>
      <Card title="Findings of the weekly report">
        <Loaded answer={report}>{(value) => <Findings report={value} />}</Loaded>
        <Command line={commandLine('inspect', [], { cluster, 'business-line': businessLine, owner })} />
      </Card>
    </>
  );
}
