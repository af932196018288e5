/**
 * What every benchmark gives back: a figure of ours, the same of a peer that was measured in the same run, and
 * whether the goal holds. The goal is stated once, in the benchmark's own file, and printed with the result.
 */
import type { ControllerKind } from '../interop/rocketmq/stock-tier.ts';
import type { LayoutName } from './distance/layouts.ts';

export type Progress = (line: string) => void;

export type Outcome = {
  /** Ours, in `unit`. */
  readonly figure: number;
  /** The peer's, in `unit`. */
  readonly peer: number;
  /** figure / peer. */
  readonly ratio: number;
  readonly unit: string;
  /** True only if the goal holds. */
  readonly met: boolean;
  readonly goal: string;
  readonly comparedWith: string;
  /** Whatever else helps to judge the figure; numbers carry their unit in the name. */
  readonly details: Readonly<Record<string, unknown>>;
  /** The details for people. Without `--json` it is printed in their place. */
  readonly table?: string;
};

/** `tiny` goes through the same motions within seconds, for the test that the motions work; its figures mean nothing. */
export type Size = 'full' | 'tiny';

/** What the command line asks of a benchmark. Null leaves a size to the benchmark. */
export type Selection = {
  readonly parts: readonly string[];
  /** The length of a window. */
  readonly seconds: number | null;
  /** How many windows or faults a median is taken of. */
  readonly rounds: number | null;
  /** The number of broker groups or broker sets. */
  readonly groups: number | null;
  /** The number of idle topics on each broker. */
  readonly topics: number | null;
  /** Leaves the peer out, so the goals that compare with it are not met. */
  readonly alone: boolean;
  /** The broker set refuses writes without a member in the other IDC. */
  readonly block: boolean;
  /** The round trips between the sites. */
  readonly layout: LayoutName;
  /** The Raft library of RocketMQ's stock controllers. */
  readonly controller: ControllerKind;
  /** The SVG file to write the plot to. */
  readonly plot: string | null;
};

export type Benchmark = {
  readonly summary: string;
  /** Programs of others that have to be on the path; `tools.ts` knows where they come from. */
  readonly needs?: readonly string[];
  /** The names that `--only` takes. */
  readonly parts?: readonly string[];
  /** The other options of the command line that this benchmark takes. */
  readonly options?: readonly Exclude<keyof Selection, 'parts'>[];
  /** `progress` takes lines for whoever waits; the result is the value. */
  readonly measure: (size: Size, progress: Progress, selection: Selection) => Promise<Outcome>;
};
