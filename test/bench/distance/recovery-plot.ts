/** An SVG step plot of how many groups take writes again, over the time since their IDC was lost. */

export type Curve = {
  /** Curves with the same label share a style, and one entry in the legend. */
  readonly label: string;
  /** When each group took its first write, in rising order. A group that never did has Infinity. */
  readonly timesMs: readonly number[];
};

const WIDTH = 760;
const HEIGHT = 420;
const AREA = { left: 64, right: 736, top: 88, bottom: 364 } as const;
const MOST_TICKS = 10;
const LEGEND_ENTRY_WIDTH = 230;
/** The colours are from Okabe and Ito's palette, which colour-blind readers can tell apart. */
const STYLES = ['stroke="#0072b2"', 'stroke="#009e73" stroke-dasharray="6 3"', 'stroke="#d55e00"'] as const;

/** Whole numbers from 0 to at least `highest`, in steps of 1, 2 or 5 times a power of ten. */
function ticksUpTo(highest: number): readonly number[] {
  const power = 10 ** Math.max(0, Math.floor(Math.log10(highest / MOST_TICKS)));
  const step = power * ([1, 2, 5].find((factor) => factor * power * MOST_TICKS >= highest) ?? 10);
  return Array.from({ length: Math.ceil(highest / step) + 1 }, (_, position) => position * step);
}

const text = (x: number, y: number, anchor: 'start' | 'middle' | 'end', content: string | number): string =>
  `<text x="${x}" y="${y}" text-anchor="${anchor}">${content}</text>`;

const line = (path: string, style: string): string => `<path d="${path}" fill="none" ${style}/>`;

export function recoveryPlot(title: string, subtitle: string, curves: readonly Curve[]): string {
  const latestMs = Math.max(1, ...curves.flatMap(({ timesMs }) => timesMs.filter(Number.isFinite)));
  const secondTicks = ticksUpTo(latestMs / 1_000);
  const groupTicks = ticksUpTo(Math.max(...curves.map(({ timesMs }) => timesMs.length)));
  const xOf = (seconds: number): number =>
    Math.round(AREA.left + ((AREA.right - AREA.left) * seconds) / Math.max(...secondTicks));
  const yOf = (groups: number): number =>
    Math.round(AREA.bottom - ((AREA.bottom - AREA.top) * groups) / Math.max(...groupTicks));
  const labels = [...new Set(curves.map(({ label }) => label))].sort((one, other) =>
    one.localeCompare(other, 'en'),
  );
  const styleOf = (label: string): string =>
    `stroke-width="2" ${STYLES[labels.indexOf(label) % STYLES.length]}`;
  const curveOf = ({ label, timesMs }: Curve): string => {
    const steps = timesMs.map((ms, position) =>
      Number.isFinite(ms) ? `H${xOf(ms / 1_000)}V${yOf(position + 1)}` : `H${AREA.right}`,
    );
    return line(`M${AREA.left} ${AREA.bottom}${steps.join('')}`, styleOf(label));
  };
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${HEIGHT}" viewBox="0 0 ${WIDTH} ${HEIGHT}" font-family="sans-serif" font-size="13" role="img">`,
    `<title>${title}</title>`,
    `<rect width="${WIDTH}" height="${HEIGHT}" fill="white"/>`,
    `<g font-size="16" font-weight="bold">${text(AREA.left, 24, 'start', title)}</g>`,
    text(AREA.left, 44, 'start', subtitle),
    ...labels.flatMap((label, position) => {
      const x = AREA.left + position * LEGEND_ENTRY_WIDTH;
      return [line(`M${x} 66h24`, styleOf(label)), text(x + 30, 70, 'start', label)];
    }),
    ...secondTicks.flatMap((seconds) => [
      line(`M${xOf(seconds)} ${AREA.top}V${AREA.bottom}`, 'stroke="#ddd"'),
      text(xOf(seconds), AREA.bottom + 18, 'middle', seconds),
    ]),
    ...groupTicks.flatMap((groups) => [
      line(`M${AREA.left} ${yOf(groups)}H${AREA.right}`, 'stroke="#ddd"'),
      text(AREA.left - 8, yOf(groups) + 4, 'end', groups),
    ]),
    text((AREA.left + AREA.right) / 2, HEIGHT - 14, 'middle', 'seconds since the IDC was lost'),
    `<g transform="translate(20 ${(AREA.top + AREA.bottom) / 2}) rotate(-90)">${text(0, 0, 'middle', 'groups that take writes')}</g>`,
    ...curves.map(curveOf),
    '</svg>\n',
  ].join('\n');
}
