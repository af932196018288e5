/**
 * The series of one metric, and their lines in Prometheus' text format. prom-client renders a metric in one call, which
 * holds the event loop for hundreds of milliseconds when the metric has a series for each server.
 */

import { abridgedName } from '../core/primitives/bounded-text.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { visibleText } from '../core/primitives/visible-text.ts';

export type MetricShape = {
  readonly kind: 'gauge' | 'counter' | 'histogram';
  readonly help: string;
  readonly labels: readonly string[];
  /** The bucket bounds of a histogram; SECONDS_BUCKETS if omitted. */
  readonly buckets?: readonly number[];
};

type Labels = Readonly<Record<string, string | number>>;

/** The default histogram buckets. They range from a synced write on a fast disk to one that delays elections. */
const SECONDS_BUCKETS = [0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1, 5];

/** Matches anything but visible ASCII, and the quote and the backslash. */
const NEEDS_ESCAPES = /[^ !#-[\]-~]/;

/** Labels hold users' text, such as an owner. The format knows no `\u` escape, so its backslash is doubled. */
const escaped = (text: string): string =>
  NEEDS_ESCAPES.test(text)
    ? text
        .split('\n')
        .map((line) => visibleText(line).replace(/["\\]/g, '\\$&'))
        .join('\\n')
    : text;

const numberText = (value: number): string =>
  Math.abs(value) === Number.POSITIVE_INFINITY ? `${value < 0 ? '-' : '+'}Inf` : String(value);

const lineOf = (name: string, labels: string, value: number): string =>
  `${name}${labels === '' ? '' : `{${labels}}`} ${numberText(value)}\n`;

export class MetricSeries {
  readonly #name: string;
  readonly #shape: MetricShape;
  readonly #bounds: readonly number[];
  /** The value of each series, by the text of its labels. For a histogram it is the sum. */
  readonly #values = new Map<string, number>();
  /** How many observations of a histogram are at most each bound. */
  readonly #counts = new Map<string, number[]>();

  constructor(name: string, shape: MetricShape) {
    this.#name = name;
    this.#shape = shape;
    this.#bounds = [...(shape.buckets ?? SECONDS_BUCKETS), Number.POSITIVE_INFINITY];
    this.clear();
  }

  set(labels: Labels, value: number): void {
    this.#values.set(this.#textOf(labels), value);
  }

  add(labels: Labels, by: number): void {
    this.#add(this.#textOf(labels), by);
  }

  observe(labels: Labels, value: number): void {
    const key = this.#textOf(labels);
    this.#add(key, value);
    const counts = this.#counts.get(key) ?? this.#bounds.map(() => 0);
    this.#counts.set(key, counts);
    for (let at = counts.length - 1; value <= (this.#bounds[at] ?? -Infinity); at -= 1)
      counts[at] = (counts[at] ?? 0) + 1;
  }

  forget(labels: Labels): void {
    const key = this.#textOf(labels);
    this.#values.delete(key);
    this.#counts.delete(key);
  }

  /** A metric without labels keeps its only series, at 0. */
  clear(): void {
    this.#values.clear();
    this.#counts.clear();
    if (this.#shape.labels.length === 0) this.#values.set('', 0);
  }

  /** Yields the head, and then the text of one series at a time, so that a histogram's lines agree with each other. */
  *texts(): Generator<string> {
    const name = this.#name;
    const { help, kind } = this.#shape;
    yield `# HELP ${name} ${help}\n# TYPE ${name} ${kind}\n`;
    for (const [labels, value] of this.#values)
      yield kind === 'histogram' ? this.#histogramText(labels, value) : lineOf(name, labels, value);
  }

  #histogramText(labels: string, sum: number): string {
    const name = this.#name;
    const counts = this.#counts.get(labels) ?? [];
    const others = labels === '' ? '' : `,${labels}`;
    const buckets = this.#bounds.map((bound, at) =>
      lineOf(`${name}_bucket`, `le="${numberText(bound)}"${others}`, counts[at] ?? 0),
    );
    return `${buckets.join('')}${lineOf(`${name}_sum`, labels, sum)}${lineOf(`${name}_count`, labels, counts.at(-1) ?? 0)}`;
  }

  #add(key: string, by: number): void {
    this.#values.set(key, (this.#values.get(key) ?? 0) + by);
  }

  #textOf(labels: Labels): string {
    const labelOf = (name: string): string =>
      abridgedName(String(labels[name]), LIMITS.metricLabelCharacters);
    return this.#shape.labels.map((name) => `${name}="${escaped(labelOf(name))}"`).join(',');
  }
}
