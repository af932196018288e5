/** The drills page: the masters in each IDC, the running drill, past reports, and schedules. */

import type { ReportSummary } from '../../contract/drill-reports.ts';
import type { DrillSummary } from '../../contract/drills.ts';
import type { PulseFrame, PulseIdc } from '../../contract/pulse.ts';
import type { ScheduleAnswer } from '../../contract/rotations.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import { KIND_NAMES, lossOf, stateOf } from '../../reports/content.ts';
import { whatIfLink } from '../../reports/places.ts';
import { byName, groupKeyOf, idcNamesOf, masterOf, toneOfGroup, troublesText } from '../groups.ts';
import { PAGE_LIMITS } from '../limits.ts';
import { ActionButton } from '../parts/action.tsx';
import {
  Ago,
  Bar,
  Callout,
  Card,
  Command,
  Empty,
  GroupLink,
  PageHead,
  State,
  Table,
  Time,
} from '../parts/basics.tsx';
import {
  AbortMove,
  AbortRotation,
  MoveIdc,
  PauseRotation,
  ResumeRotation,
  reportLink,
  StartRotation,
  stepTitle,
} from '../parts/drill-actions.tsx';
import { useAnswer } from '../tier/hooks.ts';
import { nowWallMs } from '../tier/store.ts';
import { capitalized, rateText, spanText, type Tone, UNKNOWN } from '../words.ts';

const DRILL_TONES: Record<ReportSummary['state'], Tone> = openTable(
  {
    running: 'busy',
    paused: 'warning',
    goingBack: 'busy',
    completed: 'ok',
    incomplete: 'warning',
    aborted: 'quiet',
  },
  () => 'warning',
);

const DrillState = ({ state }: Pick<ReportSummary, 'state'>) => (
  <State tone={DRILL_TONES[state]}>{capitalized(stateOf({ state }).text)}</State>
);

export const lostText = (bytes: string | null): string => capitalized(lossOf(bytes).text);

const isDrilling = ({ rotation, drill }: PulseFrame): boolean =>
  rotation?.endedWallMs === null || drill?.outcome === 'running';

function Column({ idc, frame }: { readonly idc: PulseIdc; readonly frame: PulseFrame }) {
  const here = frame.groups.filter((group) => masterOf(group)?.site === idc.name);
  const shown = here.slice(0, PAGE_LIMITS.cardsPerIdc).sort((one, other) => byName(one.name, other.name));
  const aside = (
    <span class="muted">
      {idc.state !== 'active' && <b class="tag busy">{idc.state}</b>} {counted(idc.masters, 'master')},{' '}
      {rateText(idc.masters === 0 ? 0 : idc.writtenBytesPerSecond)}
    </span>
  );
  return (
    <Card title={idc.name} aside={aside}>
      <ul class="masters">
        {shown.map((group) => (
          <li key={groupKeyOf(group)} class={toneOfGroup(group)}>
            <GroupLink {...group} isRow />
            <span class="muted small block">
              {group.troubles.length > 0 ? (
                <State tone={toneOfGroup(group)}>{troublesText(group, 1)}</State>
              ) : (
                `${KIND_NAMES[group.kind]} · ${rateText(group.writtenBytesPerSecond)}`
              )}
            </span>
          </li>
        ))}
        {idc.masters > shown.length && <li class="rest">{idc.masters - shown.length} more</li>}
        {idc.masters === 0 && <li class="rest">No master runs here.</li>}
      </ul>
      {idc.neededBy?.map(({ message, needsOperator }) => (
        <Callout key={message} tone={needsOperator ? 'warning' : 'busy'} title={message} />
      ))}
      {!isDrilling(frame) && (
        <div class="buttons">
          <a class="button" href={whatIfLink(idc.name)}>
            What if it is lost?
          </a>
          <ActionButton
            opens={() => <MoveIdc kind="evacuation" idc={idc.name} />}
          >{`Evacuate ${idc.name}…`}</ActionButton>
          <ActionButton
            isMain={idc.state !== 'active'}
            opens={() => <MoveIdc kind="return" idc={idc.name} />}
          >{`Return to ${idc.name}…`}</ActionButton>
        </div>
      )}
    </Card>
  );
}

/**
 * A column for each IDC, and a card for each master. While a drill runs, a card slides in from the side of its master's
 * previous IDC.
 */
export const Board = ({ frame }: { readonly frame: PulseFrame }) => (
  <div class={isDrilling(frame) ? 'pair board moving' : 'pair board'}>
    {frame.idcs
      .toSorted((one, other) => byName(one.name, other.name))
      .map((idc) => (
        <Column key={idc.name} idc={idc} frame={frame} />
      ))}
  </div>
);

const STEP_TONES = openTable(
  {
    waiting: 'quiet',
    running: 'busy',
    completed: 'ok',
    incomplete: 'warning',
    aborted: 'quiet',
    skipped: 'quiet',
  },
  () => 'warning',
);

function Step({
  step,
  isPaused,
}: {
  readonly step: ReportSummary['steps'][number];
  readonly isPaused: boolean;
}) {
  const { kind, state, groups, moved, predictedMs } = step;
  const heldMs = Math.max(nowWallMs.value - (step.startedWallMs ?? nowWallMs.value) - step.pausedMs, 0);
  const isHolding = kind === 'hold' && state === 'running' && !isPaused;
  const share =
    kind !== 'hold' ? moved / Math.max(groups, 1) : isHolding ? heldMs / Math.max(predictedMs ?? 0, 1) : 0;
  const hold = isHolding
    ? `${spanText(heldMs)} of ${spanText(predictedMs)}`
    : spanText(step.tookMs ?? predictedMs);
  const progress = kind === 'hold' ? hold : `${moved} of ${groups} moved`;
  return (
    <li class={state} aria-current={state === 'running' ? 'step' : undefined}>
      <State tone={STEP_TONES[state]}>
        <b>{stepTitle(step)}</b>
      </State>
      <span class="muted small">
        {['aborted', 'skipped', 'incomplete'].includes(state) ? state : progress}
      </span>
      <Bar share={state === 'completed' ? 1 : share} />
    </li>
  );
}

export function Progress({ report }: { readonly report: ReportSummary }) {
  const [first] = report.steps;
  const runs = report.endedWallMs === null;
  return (
    <section class="card" aria-label="Progress of the drill">
      <div class="card-head">
        <h2>
          <DrillState state={report.state} />
        </h2>
        <div class="buttons">
          {runs && report.kind === 'rotation' && (
            <>
              {report.pause === null ? (
                <ActionButton opens={() => <PauseRotation rotation={report} />}>Pause…</ActionButton>
              ) : (
                <ActionButton isMain opens={() => <ResumeRotation rotation={report} />}>
                  Resume…
                </ActionButton>
              )}
              <ActionButton opens={() => <AbortRotation rotation={report} />}>Abort…</ActionButton>
            </>
          )}
          {runs && report.kind !== 'rotation' && first !== undefined && first.kind !== 'hold' && (
            <ActionButton
              opens={() => (
                <AbortMove kind={report.kind === 'return' ? 'return' : 'evacuation'} idc={first.idc} />
              )}
            >
              Abort…
            </ActionButton>
          )}
        </div>
      </div>
      <p>{report.headline}</p>
      <ol class="steps">
        {report.steps.map((step, at) => (
          <Step key={at} step={step} isPaused={report.pause !== null} />
        ))}
      </ol>
    </section>
  );
}

function Reports({
  rotations,
  drills,
}: {
  readonly rotations: readonly ReportSummary[];
  readonly drills: readonly DrillSummary[];
}) {
  const reports = [
    ...rotations.map((one) => ({
      ...one,
      name: 'Rotation',
      gapMs: one.totals.longestGapMs ?? one.totals.longestBrokerSetGapMs,
      lost: lostText(one.totals.lostBytes),
    })),
    ...drills
      .filter(({ rotationId }) => rotationId === undefined)
      .map((one) => ({ ...one, name: stepTitle(one), state: one.outcome, gapMs: null, lost: UNKNOWN })),
  ].sort((one, other) => other.startedWallMs - one.startedWallMs);
  if (reports.length === 0) return <Empty>No drill has run yet. Each leaves a report here.</Empty>;
  return (
    <Table
      headings={['Drill', 'Started', 'State', 'Took>', 'Longest gap>', 'Lost']}
      rows={reports.map(({ id, name, state, startedWallMs, endedWallMs, gapMs, lost }) => ({
        key: id,
        cells: [
          <a class="name" href={reportLink(id)} data-row>
            {name}
          </a>,
          <Ago wallMs={startedWallMs} />,
          <DrillState state={state} />,
          spanText(endedWallMs === null ? null : endedWallMs - startedWallMs),
          spanText(gapMs),
          lost,
        ],
      }))}
    />
  );
}

function Schedules({ schedules }: { readonly schedules: readonly ScheduleAnswer[] }) {
  if (schedules.length === 0) {
    return (
      <>
        <p class="muted">No rotation is scheduled. This one would run every fourth week, at night:</p>
        <Command line="pollux drill schedule set monthly --days sun --window 02:00-05:00 --time-zone UTC --every 4w" />
      </>
    );
  }
  return (
    <Table
      headings={['Schedule', 'Window', 'Nothing moves on', 'Next', 'Last']}
      rows={schedules.map(
        ({ name, weekdays, window, timeZone, quietWeekdays, quietDates, next: [next], last }) => ({
          key: name,
          cells: [
            <b>{name}</b>,
            `${weekdays.join(', ')}, ${window.from} to ${window.until} ${timeZone}`,
            [...quietWeekdays, ...quietDates].join(', ') || UNKNOWN,
            next === undefined ? UNKNOWN : <Time wallMs={next.opensWallMs} />,
            last?.rotationId ? (
              <a href={reportLink(last.rotationId)}>{last.date}</a>
            ) : last === null ? (
              UNKNOWN
            ) : (
              `${last.date}: ${last.detail}`
            ),
          ],
        }),
      )}
    />
  );
}

export function Drills({ frame }: { readonly frame: PulseFrame }) {
  const rotations = useAnswer('rotationList', {}).value?.rotations ?? [];
  const drills = useAnswer('drillList', {}).value?.drills ?? [];
  const schedules = useAnswer('scheduleList', {}, { everySeconds: 10 }).value?.schedules;
  const rotation = frame.rotation?.endedWallMs === null ? frame.rotation : null;
  const moveId = rotation === null && frame.drill?.outcome === 'running' ? frame.drill.id : null;
  const move = useAnswer('reportGet', moveId === null ? null : { parameters: { id: moveId } }).value;
  const running = rotation ?? move;
  return (
    <>
      <PageHead
        title="Drills"
        about="A drill moves real masters, and keeps acknowledged writes. A rotation empties each IDC in turn, holds, and returns."
      >
        {!isDrilling(frame) && (
          <ActionButton isMain opens={() => <StartRotation idcs={idcNamesOf(frame)} />}>
            Plan a rotation…
          </ActionButton>
        )}
      </PageHead>
      {running !== null && <Progress report={running} />}
      <Board frame={frame} />
      <Card title="Reports">
        <Reports rotations={rotations} drills={drills} />
      </Card>
      {schedules !== undefined && (
        <Card title="Schedules">
          <Schedules schedules={schedules} />
        </Card>
      )}
    </>
  );
}
