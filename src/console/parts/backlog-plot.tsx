/** Plots a flow's backlog over the last hour. Behind it, a band with a name marks each period that had a cause. */
import type { FlowDetailAnswer } from '../../contract/flows.ts';
import { causeWords } from '../../core/primitives/backlog-causes.ts';
import { bandsOf, CAUSE_TONES } from '../flows.ts';
import { numberText, spanText } from '../words.ts';
import { Empty, percent } from './basics.tsx';
import { CauseState } from './flow-table.tsx';
import { clockText, TimePlot } from './time-plot.tsx';

const LISTED_BANDS = 6;

export function BacklogPlot({
  flow,
  onPick,
}: {
  readonly flow: FlowDetailAnswer;
  readonly onPick: (wallMs: number) => void;
}) {
  if (flow.history.length === 0) return <Empty>The plot begins with the next sample.</Empty>;
  const points = [...flow.history, { ...flow, agoMs: 0 }].map(({ agoMs, backlog, cause, isRetrying }) => ({
    agoMs,
    value: backlog,
    cause,
    isRetrying,
  }));
  const peak = numberText(Math.max(...points.map(({ value }) => value)));
  const bands = bandsOf(points).filter(({ cause }) => cause !== 'none');
  return (
    <>
      <TimePlot
        label={`Backlog over time; the peak is ${peak}`}
        points={points}
        onPick={onPick}
        caption={(pointed) =>
          pointed === undefined
            ? `Messages that are not acknowledged. The peak is ${peak}. Pick a time to rewind or skip to it.`
            : `${numberText(pointed.value)} at ${clockText(pointed.agoMs)}: ${causeWords(pointed)}`
        }
        background={(xOf) =>
          bands.map(({ cause, isRetrying, fromAgoMs, toAgoMs }, at) => (
            <div
              key={at}
              class={`band ${CAUSE_TONES[cause]}`}
              style={{ left: percent(xOf(fromAgoMs)), right: percent(1 - xOf(toAgoMs)) }}
            >
              <span>{causeWords({ cause, isRetrying })}</span>
            </div>
          ))
        }
      />
      <ul class="legend" aria-label="The latest causes">
        {bands.slice(-LISTED_BANDS).map(({ cause, isRetrying, fromAgoMs, toAgoMs }, at) => (
          <li key={at}>
            <CauseState cause={cause} isRetrying={isRetrying} />
            {toAgoMs === fromAgoMs ? 'just now' : `for ${spanText(fromAgoMs - toAgoMs)}`}
          </li>
        ))}
      </ul>
    </>
  );
}
