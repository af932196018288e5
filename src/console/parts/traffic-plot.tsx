/**
 * Plots the write rate of an IDC's masters over time, with a line at every failover. All IDCs share one scale, so they
 * compare at a glance.
 */
import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import type { PulseIdc } from '../../contract/pulse.ts';
import { prefersDark, theme, zone } from '../preferences.ts';
import { isNews } from '../story.ts';
import { stories, traffic } from '../tier/store.ts';
import { rateText, timeText } from '../words.ts';

const SHORTEST_AXIS_SECONDS = 60;
/** The minimum top of the y axis, so that an idle master's replication pings do not fill the plot. */
const LOWEST_TOP_BYTES = 1_024;

const clockText = (second: number): string => timeText(second * 1_000, zone.peek()).slice(11);

function dataOf(idc: string): uPlot.AlignedData {
  const { lastSecond, byIdc } = traffic.peek();
  const rates = byIdc.get(idc) ?? [];
  return [rates.map((_, at) => lastSecond - rates.length + 1 + at), [...rates]];
}

const peakOf = (rates: readonly (number | null)[]): number => Math.max(0, ...rates.map((rate) => rate ?? 0));

function drawFailovers(plot: uPlot, colour: string): void {
  const { ctx: canvas, bbox } = plot;
  const seconds = stories
    .peek()
    .flatMap((story) => (isNews(story) ? [Math.round(story.startWallMs / 1_000)] : []));
  canvas.fillStyle = colour;
  for (const second of new Set(seconds)) {
    const x = plot.valToPos(second, 'x', true);
    if (x < bbox.left) continue;
    const size = 4 * uPlot.pxRatio;
    canvas.fillRect(x - uPlot.pxRatio / 2, bbox.top, uPlot.pxRatio, bbox.height);
    canvas.fill(new Path2D(`M${x - size} ${bbox.top}h${2 * size}l${-size} ${1.5 * size}z`));
  }
}

/** The options of the plot. A canvas cannot use CSS, so its colours are read from three CSS properties of `box`. */
function optionsFor(box: HTMLElement, onCursor: (text: string | null) => void): uPlot.Options {
  const { color, outlineColor, borderTopColor, fontFamily } = getComputedStyle(box);
  return {
    width: box.clientWidth,
    height: box.clientHeight,
    legend: { show: false },
    padding: [2, 4, 0, 4],
    cursor: { y: false, drag: { x: false, y: false } },
    scales: {
      x: {
        time: false,
        range: (_plot, first, last) => [Math.min(first, last - SHORTEST_AXIS_SECONDS), last],
      },
      y: {
        range: () => [0, 1.1 * Math.max(LOWEST_TOP_BYTES, ...[...traffic.peek().byIdc.values()].map(peakOf))],
      },
    },
    axes: [
      {
        stroke: borderTopColor,
        font: `11px ${fontFamily}`,
        size: 18,
        gap: 4,
        space: 90,
        incrs: [15, 30, 60, 120, 300, 600],
        grid: { show: false },
        ticks: { show: false },
        values: (plot, seconds) =>
          seconds.map((second) => {
            const x = plot.valToPos(second, 'x');
            return x < 24 || x > plot.width - 32 ? '' : clockText(second);
          }),
      },
      { show: false },
    ],
    series: [{}, { stroke: color, fill: color.replace(')', ', 0.14)'), width: 1.5, points: { show: false } }],
    hooks: {
      draw: [(plot) => drawFailovers(plot, outlineColor)],
      setCursor: [
        ({ cursor: { idx: at }, data: [seconds, rates] }) =>
          onCursor(at == null ? null : `${rateText(rates?.[at] ?? null)} at ${clockText(seconds[at] ?? 0)}`),
      ],
    },
  };
}

export function TrafficPlot({ idc }: { readonly idc: PulseIdc }) {
  const box = useRef<HTMLDivElement>(null);
  const pointed = useSignal<string | null>(null);
  useEffect(() => {
    const element = box.current;
    if (element === null) return undefined;
    const options = optionsFor(element, (text) => {
      pointed.value = text;
    });
    const plot = new uPlot(options, dataOf(idc.name), element);
    const unsubscribe = traffic.subscribe(() => plot.setData(dataOf(idc.name)));
    const sizes = new ResizeObserver(() =>
      plot.setSize({ width: element.clientWidth, height: element.clientHeight }),
    );
    sizes.observe(element);
    return () => {
      unsubscribe();
      sizes.disconnect();
      plot.destroy();
    };
  }, [idc.name, theme.value, prefersDark.value]);
  const rates = traffic.value.byIdc.get(idc.name) ?? [];
  const peak = rates.some((rate) => rate !== null) ? rateText(peakOf(rates)) : rateText(null);
  const leftOut =
    idc.unmeasuredMasters > 0 ? `, by ${idc.masters - idc.unmeasuredMasters} of ${idc.masters}` : '';
  return (
    <div class="traffic">
      <div>
        <div class="big">{rateText(idc.masters === 0 ? 0 : idc.writtenBytesPerSecond)}</div>
        <div class="muted small">written{leftOut}</div>
        <div class="muted small">{pointed.value ?? `peak ${peak}`}</div>
      </div>
      <div
        class="plot"
        ref={box}
        role="img"
        aria-label={`Writes to ${idc.name} over time; the peak is ${peak}`}
      />
    </div>
  );
}
