/** Bar charts for a terminal. */
const EIGHTHS = ' ▁▂▃▄▅▆▇█';
const LABEL_WIDTH = 7;

/** One column for each value, from 0 to `top`. A value above 0 always shows. */
export function plot(values: readonly number[], rows: number, top: number = Math.max(...values)): string {
  const heights = values.map((value) => (value > 0 ? Math.max(1, Math.round((value / top) * rows * 8)) : 0));
  return Array.from({ length: rows }, (_, row) => {
    const below = (rows - 1 - row) * 8;
    const bars = heights.map((height) => EIGHTHS[Math.min(8, Math.max(0, height - below))]).join('');
    const label = row === 0 ? String(Math.round(top)) : below === 0 ? '0' : '';
    return `${label.padStart(LABEL_WIDTH)} │${bars}`.trimEnd();
  }).join('\n');
}

/** The line below a plot, with a label at each mark. Marks are in rising order. */
export function axis(columns: number, marks: readonly (readonly [column: number, label: string])[]): string {
  const line = Array.from({ length: columns }, (_, at) =>
    marks.some(([column]) => column === at) ? '┬' : '─',
  );
  const labels = marks.reduce((text, [column, label]) => `${text.padEnd(column)}${label} `, '');
  const indent = ' '.repeat(LABEL_WIDTH);
  return `${indent} └${line.join('')}\n${indent}  ${labels.trimEnd()}`;
}
