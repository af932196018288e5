/**
 * Terminal output. Control characters in names and messages are escaped, so that they cannot drive the terminal: only
 * the command's own colours and line breaks take effect. Wrap free text in `oneLine` before putting it into a
 * sentence.
 */

import picocolors from 'picocolors';
import stringWidth from 'string-width';
import { visibleLines, visibleText } from '../core/primitives/visible-text.ts';
import type { RecoverNode } from './local-node.ts';

/** All I/O of the command. `src/main` passes the process's, and tests pass their own. */
export type CliIo = {
  readonly stdout: { write(text: string): unknown };
  readonly stderr: { write(text: string): unknown };
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Whether output goes to a terminal. Only a terminal gets colours and progress lines that are rewritten. */
  readonly isTTY: boolean;
  /** Reads a line that the user types, or '' at the end of input. Absent unless input and output are a terminal. */
  readonly readLine?: (stop?: AbortSignal) => Promise<string>;
  readonly isOutputClosed?: () => boolean;
  readonly fetch: typeof fetch;
  /** The version of this program. */
  readonly version: string;
  readonly recoverNode?: RecoverNode;
  /** Calls `lastWords` when the process is told to end, as by Ctrl-C, and ends it afterwards. */
  readonly onInterrupt?: (lastWords: () => void) => void;
  /** From this call on, the first request to end the process only aborts the returned signal. */
  readonly stopSignal?: () => AbortSignal;
};

/**
 * Says on standard error what is being waited for, once that takes longer than a second. A terminal gets one line
 * that is rewritten; a file gets a line now and then.
 */
const WAIT_LIMIT_MS = 1_000;
const TERMINAL_INTERVAL_MS = 1_000;
const FILE_INTERVAL_MS = 10_000;

export type ProgressDisplay = {
  /** Awaits `work`. After a second, prints `what` with the elapsed time until the work ends. */
  during<Value>(what: string | (() => string), work: Promise<Value>): Promise<Value>;
  /** Prints a line that later progress does not overwrite. */
  note(line: string): void;
};

/** Prints nothing. For a sub-step of work whose progress is already shown. */
export const NO_PROGRESS: ProgressDisplay = { during: (_, work) => work, note: () => undefined };

export function progressOn(io: Pick<CliIo, 'stderr' | 'isTTY'>): ProgressDisplay {
  const clear = io.isTTY ? '\r\u001b[2K' : '';
  return {
    note: (line) => {
      io.stderr.write(`${clear}${forScreen(oneLine(line))}\n`);
    },
    during: async (what, work) => {
      let waitedMs = 0;
      let timer: NodeJS.Timeout | null = null;
      const say = (intervalMs: number): void => {
        waitedMs += intervalMs;
        const text = typeof what === 'string' ? what : what();
        io.stderr.write(
          `${clear}${forScreen(oneLine(text))}, ${waitedMs / 1_000} s ...${io.isTTY ? '' : '\n'}`,
        );
        const next = io.isTTY ? TERMINAL_INTERVAL_MS : FILE_INTERVAL_MS;
        timer = setTimeout(() => say(next), next);
      };
      timer = setTimeout(() => say(WAIT_LIMIT_MS), WAIT_LIMIT_MS);
      try {
        return await work;
      } finally {
        clearTimeout(timer);
        if (waitedMs > 0 && io.isTTY) io.stderr.write(clear);
      }
    },
  };
}

const BAR_CHARACTERS = 24;

/** Draws the finished part of some work, from 0 to 1. */
export const progressBar = (part: number): string =>
  `[${'#'.repeat(Math.floor(part * BAR_CHARACTERS)).padEnd(BAR_CHARACTERS, '-')}] ${Math.floor(100 * part)}%`;

/** Asks a question on standard error, and returns whether the user has answered yes before `stop` was aborted. */
export type Confirm = (question: string, stop?: AbortSignal) => Promise<boolean>;

/** Null if nobody is there to answer. Some CI systems give their jobs a terminal, and set the variable `CI`. */
export function confirmOn({ readLine, stderr, env }: CliIo): Confirm | null {
  if (readLine === undefined || (env['CI'] ?? '') !== '') return null;
  return async (question, stop) => {
    stderr.write(`${forScreen(oneLine(question))} [y/N] `);
    return /^y(es)?$/i.test((await readLine(stop)).trim());
  };
}

/** Colours a text. `Paint` has one brush for each meaning. Without a terminal, a brush returns its text unchanged. */
type Brush = (text: string) => string;
export type Paint = {
  readonly good: Brush;
  readonly warning: Brush;
  readonly bad: Brush;
  readonly quiet: Brush;
  readonly heading: Brush;
};

const CONTROL_SEQUENCE = '\u001b[';
/**
 * The prefix that marks the command's own colour codes until they are printed. It holds a random number, so text from
 * outside cannot forge it.
 */
const OWN_COLOUR = `${CONTROL_SEQUENCE}${2 ** 32 + Math.floor(Math.random() * 2 ** 48)};`;

/** Escapes line breaks and other control characters in a value, but keeps the command's own colours. */
export const oneLine = (text: string): string => text.split(OWN_COLOUR).map(visibleText).join(OWN_COLOUR);

/** Joins the values with line breaks, after escaping the control characters within each. */
export const lineList = (values: readonly string[]): string => values.map(oneLine).join('\n');

/**
 * Applied to all output last: escapes foreign control characters, and turns the command's colour markers into real
 * ones.
 */
export const forScreen = (text: string): string =>
  text.split(OWN_COLOUR).map(visibleLines).join(CONTROL_SEQUENCE);

function own(colour: Brush): Brush {
  const [open = '', close = ''] = colour(' ').replaceAll(CONTROL_SEQUENCE, OWN_COLOUR).split(' ');
  return (text) => `${open}${text}${close}`;
}

export function paintFor(colours: boolean): Paint {
  const { green, yellow, red, dim, bold } = picocolors.createColors(colours);
  return { good: own(green), warning: own(yellow), bad: own(red), quiet: own(dim), heading: own(bold) };
}

const COLUMN_GAP = 2;
const OWN_COLOUR_CODE = new RegExp(`${OWN_COLOUR.replace('[', '\\[')}\\d+m`, 'g');

/** The columns that a text takes on the screen. */
const widthOf = (text: string): number =>
  /^[ -~]*$/.test(text) ? text.length : stringWidth(text.replace(OWN_COLOUR_CODE, ''));

/**
 * Formats `rows` as a table under `headings`. It has no borders, so a script can cut a line into fields. An empty cell is
 * printed as `-`. Libraries for tables take quadratic time, and a search can have 100,000 rows.
 */
export function table(
  paint: Paint,
  headings: readonly string[],
  rows: readonly (readonly string[])[],
): string {
  const lines = [
    headings.map((heading) => paint.heading(oneLine(heading))),
    ...rows.map((row) => row.map((cell) => (cell === '' ? '-' : oneLine(cell)))),
  ].map((cells) => cells.map((text) => ({ text, width: widthOf(text) })));
  const widths: number[] = [];
  for (const cells of lines)
    for (const [column, { width }] of cells.entries()) widths[column] = Math.max(widths[column] ?? 0, width);
  const padded = lines.map((cells) =>
    cells.map(({ text, width }, column) => text + ' '.repeat((widths[column] ?? 0) - width + COLUMN_GAP)),
  );
  return padded.map((cells) => cells.join('').trimEnd()).join('\n');
}

/** `name: value` lines whose values line up. */
export function facts(pairs: readonly (readonly [name: string, value: string])[]): string {
  const widest = Math.max(0, ...pairs.map(([name]) => oneLine(name).length));
  return lineList(pairs.map(([name, value]) => `${`${oneLine(name)}:`.padEnd(widest + 3)}${value}`));
}

/** A block with a heading, or nothing if the body is empty. */
export function section(paint: Paint, title: string, body: string): string {
  return body === '' ? '' : `\n${paint.heading(oneLine(title))}\n${body}\n`;
}
