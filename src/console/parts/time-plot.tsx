/** Plots one time series from its first point until now. The caption shows the value under the pointer. */
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { axisTop, runsOf } from '../flows.ts';
import { zone } from '../preferences.ts';
import { nowWallMs } from '../tier/store.ts';
import { numberText, timeText } from '../words.ts';
import { percent } from './basics.tsx';

const SHORTEST_AXIS_MS = 60_000;

export const clockText = (agoMs: number): string => timeText(nowWallMs.value - agoMs, zone.value).slice(11);

function shareAt({
  clientX,
  currentTarget,
}: {
  readonly clientX: number;
  readonly currentTarget: Element;
}): number {
  const { left, width } = currentTarget.getBoundingClientRect();
  return (clientX - left) / width;
}

type Props<Point> = {
  /** What a screen reader says instead of the plot. */
  readonly label: string;
  /** The points, from the oldest to the newest. The line has a gap where a value is null. */
  readonly points: readonly Point[];
  /** The minimum for the top of the y-axis, which has to be a power of ten. */
  readonly lowestTop?: number;
  readonly caption: (pointed: Point | undefined) => string;
  /** Draws the background behind the line. `xOf` converts a time to an x position between 0 and 1. */
  readonly background?: (xOf: (agoMs: number) => number) => ComponentChildren;
  readonly onPick?: (wallMs: number) => void;
};

export function TimePlot<Point extends { readonly agoMs: number; readonly value: number | null }>(
  props: Props<Point>,
) {
  const { label, points, caption, background, onPick } = props;
  const pointedShare = useSignal<number | null>(null);
  const spanMs = Math.max(points[0]?.agoMs ?? 0, SHORTEST_AXIS_MS);
  const top = axisTop(Math.max(...points.map(({ value }) => value ?? 0)), props.lowestTop);
  const xOf = (agoMs: number): number => 1 - agoMs / spanMs;
  const runs = runsOf(points).map((run) => ({
    line: `M${run.map(({ agoMs, value }) => `${xOf(agoMs)} ${1 - value / top}`).join('L')}`,
    left: xOf(run[0]?.agoMs ?? 0),
  }));
  const pointed = points.find(({ agoMs }) => xOf(agoMs) >= (pointedShare.value ?? 2));
  return (
    <>
      <p class="muted small">{caption(pointed)}</p>
      <div class="backlog-plot" role="img" aria-label={label}>
        <div class="ticks">
          {[top, top / 2, 0].map((tick) => (
            <span key={tick}>{numberText(tick)}</span>
          ))}
        </div>
        <div
          class={onPick === undefined ? 'area' : 'area picks'}
          onPointerUp={(event) =>
            event.button === 0 && onPick?.(nowWallMs.peek() - spanMs * (1 - shareAt(event)))
          }
          onPointerMove={(event) => {
            pointedShare.value = shareAt(event);
          }}
          onPointerLeave={() => {
            pointedShare.value = null;
          }}
        >
          {background?.(xOf)}
          <svg viewBox="0 0 1 1" preserveAspectRatio="none" aria-hidden="true">
            <path class="under" d={runs.map(({ line, left }) => `${line}V1H${left}z`).join('')} />
            <path d={runs.map(({ line }) => line).join('')} />
          </svg>
          {pointed !== undefined && <i style={{ left: percent(xOf(pointed.agoMs)) }} />}
        </div>
        <div class="times">
          {[1, 0.5, 0].map((share) => (
            <span key={share}>{clockText(share * spanMs)}</span>
          ))}
        </div>
      </div>
    </>
  );
}
