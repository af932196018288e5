/** One drill, while it runs and afterwards: what was predicted beside what happened. */

import type { DrillReport } from '../../contract/drill-reports.ts';
import type { PulseFrame } from '../../contract/pulse.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { isInferred, PAUSE_CAUSES } from '../../reports/content.ts';
import { storyLink } from '../../reports/places.ts';
import { PAGE_LIMITS } from '../limits.ts';
import { openDialog } from '../navigation.ts';
import {
  Bar,
  Card,
  Command,
  Dialog,
  Empty,
  Figures,
  GroupLink,
  Loaded,
  PageHead,
  State,
  Table,
  Time,
} from '../parts/basics.tsx';
import { stepTitle } from '../parts/drill-actions.tsx';
import { authorizationOf, urlOf } from '../tier/client.ts';
import { useAnswer } from '../tier/hooks.ts';
import { origin, token } from '../tier/store.ts';
import { capitalized, spaced, spanText, UNKNOWN } from '../words.ts';
import { Board, lostText, Progress } from './drills.tsx';

type OfReport = { readonly report: DrillReport };

const Compared = (props: {
  readonly tookMs: number | null;
  readonly predictedMs: number | null;
  readonly topMs: number;
}) => (
  <Bar
    share={(props.tookMs ?? 0) / props.topMs}
    mark={props.predictedMs === null ? undefined : props.predictedMs / props.topMs}
  />
);

function Steps({ report: { steps } }: OfReport) {
  const topMs = Math.max(1, ...steps.flatMap(({ tookMs, predictedMs }) => [tookMs ?? 0, predictedMs ?? 0]));
  return (
    <Table
      headings={['Step', 'Predicted>', 'Took>', 'Against the prediction', 'Paused>']}
      rows={steps.map((step, at) => ({
        key: String(at),
        cells: [
          <b>{stepTitle(step)}</b>,
          spanText(step.predictedMs),
          step.state === 'skipped' ? 'skipped' : spanText(step.tookMs),
          <Compared {...step} topMs={topMs} />,
          step.pausedMs === 0 ? UNKNOWN : spanText(step.pausedMs),
        ],
      }))}
    />
  );
}

function Gaps({ report: { groups: all, idcs, leftOff } }: OfReport) {
  const groups = all.slice(0, PAGE_LIMITS.listRows);
  const topMs = Math.max(
    1,
    ...groups.flatMap(({ gaps, predictedGapMs }) => [
      predictedGapMs ?? 0,
      ...gaps.map(({ longestMs }) => longestMs ?? 0),
    ]),
  );
  const more = all.length - groups.length + leftOff;
  const rows = groups.map((group) => ({
    key: `${group.cluster}/${group.group}`,
    cells: [
      <GroupLink cluster={group.cluster} name={group.group} isRow />,
      spanText(group.predictedGapMs),
      ...group.gaps.map((gap) => (
        <>
          {gap.isOpen && 'at least '}
          {gap.longestMs === null ? 'not measured' : spanText(gap.longestMs)}{' '}
          {isInferred(gap) && <span class="muted small">not probed from here</span>}
          <Compared tookMs={gap.longestMs} predictedMs={group.predictedGapMs} topMs={topMs} />
        </>
      )),
      <span title={group.lossDetail}>
        <State tone={group.lostBytes === '0' ? 'ok' : 'warning'}>{lostText(group.lostBytes)}</State>
        {group.lostBytes !== '0' && <span class="muted small block">{group.lossDetail}</span>}
      </span>,
      group.moves.map(({ recordId, from, to, state, detail }, at) => (
        <span key={at} class="block small">
          {recordId === null ? (
            `${spaced(state)}: ${detail}`
          ) : (
            <a href={storyLink({ source: group.kind === 'rocketmq' ? 'rocketmq' : 'redis', id: recordId })}>
              {from} → {to ?? UNKNOWN}
            </a>
          )}
        </span>
      )),
    ],
  }));
  return (
    <>
      <Table
        headings={['Group', 'Predicted>', ...idcs.map((idc) => `Seen from ${idc}`), 'Lost', 'Moves']}
        rows={rows}
      />
      {more > 0 && (
        <Empty>And {counted(more, 'more group')}. The exports have those that the tier keeps.</Empty>
      )}
    </>
  );
}

/** A link cannot carry the token, so the page fetches the file itself. */
async function download(event: Event, href: string, fileName: string): Promise<void> {
  if (token.peek() === null) return;
  event.preventDefault();
  const response = await fetch(href, { headers: authorizationOf() }).catch(() => null);
  if (response?.ok !== true) {
    openDialog(<Dialog title="No report">The node did not send the report. Try again.</Dialog>);
    return;
  }
  const url = URL.createObjectURL(await response.blob());
  Object.assign(document.createElement('a'), { href: url, download: fileName }).click();
  URL.revokeObjectURL(url);
}

function Exports({ id }: { readonly id: string }) {
  const parameters = { id };
  const files = [
    ['JSON', 'json', urlOf(origin.value, 'reportGet', { parameters })],
    ['Markdown', 'md', urlOf(origin.value, 'reportExport', { parameters, query: { format: 'markdown' } })],
    ['HTML', 'html', urlOf(origin.value, 'reportExport', { parameters, query: { format: 'html' } })],
  ] as const;
  // Browsers ignore `download` on a link to another origin, such as another node, and navigate instead. Open a new tab,
  // so that this page and the operator token in its memory survive.
  return files.map(([name, ending, href]) => (
    <a
      key={name}
      class="button"
      href={href}
      download={`${id}.${ending}`}
      target="_blank"
      rel="noreferrer"
      onClick={(event) => download(event, href, `${id}.${ending}`)}
    >
      ↓ {name}
    </a>
  ));
}

function Told({ report, frame }: OfReport & { readonly frame: PulseFrame }) {
  const { totals, pauses, steps } = report;
  const hasOnlySets = report.groups.every(({ kind }) => kind === 'rocketmq');
  const ofSets =
    hasOnlySets || totals.longestBrokerSetGapMs === null
      ? 'without an acknowledgement'
      : `${spanText(totals.longestBrokerSetGapMs)} for RocketMQ`;
  const stroke = <span class="muted small">The mark on each bar is the prediction.</span>;
  return (
    <>
      <PageHead
        title={report.kind === 'rotation' || steps[0] === undefined ? 'Rotation' : stepTitle(steps[0])}
        about={
          <>
            Started at <Time wallMs={report.startedWallMs} /> by{' '}
            {report.schedule === null ? report.by : `schedule ${report.schedule}`}
          </>
        }
      >
        <Exports id={report.id} />
      </PageHead>
      <Progress report={report} />
      {report.endedWallMs === null && <Board frame={frame} />}
      <Figures
        figures={[
          [
            'Lost',
            <State tone={totals.lostBytes === '0' ? 'ok' : 'warning'}>{lostText(totals.lostBytes)}</State>,
            'of acknowledged writes',
          ],
          ['Longest gap', spanText(hasOnlySets ? totals.longestBrokerSetGapMs : totals.longestGapMs), ofSets],
          [
            'Took',
            spanText(totals.tookMs),
            totals.predictedMs === null
              ? 'no earlier move to predict from'
              : `${spanText(totals.predictedMs)} predicted`,
          ],
          ['Groups', totals.groups, `${totals.away} with another master than at the start`],
        ]}
      />
      <Card title="Longest time without an acknowledgement" aside={stroke}>
        <Gaps report={report} />
      </Card>
      <Card title="Steps" aside={stroke}>
        <Steps report={report} />
      </Card>
      {pauses.length > 0 && (
        <Card title="Pauses">
          <Table
            headings={['Since', 'For>', 'Cause', 'Detail']}
            rows={pauses.map(({ sinceWallMs, endedWallMs, cause, detail }) => ({
              key: String(sinceWallMs),
              cells: [
                <Time wallMs={sinceWallMs} />,
                endedWallMs === null ? 'still' : spanText(endedWallMs - sinceWallMs),
                capitalized(PAUSE_CAUSES[cause]),
                detail,
              ],
            }))}
          />
        </Card>
      )}
      <Command line={commandLine('drill report', [report.id])} />
    </>
  );
}

export function Report({ id, frame }: { readonly id: string; readonly frame: PulseFrame }) {
  const answer = useAnswer('reportGet', { parameters: { id } });
  return (
    <>
      {answer.value === null && <PageHead title="Report" />}
      <Loaded answer={answer}>{(report) => <Told report={report} frame={frame} />}</Loaded>
    </>
  );
}
