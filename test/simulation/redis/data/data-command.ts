/** What the commands on Streams, hashes and sorted sets have in common. */
import type { AnyReply } from '../reply.ts';
import type { Effect, Keyspace } from './keyspace.ts';

/** One command, script or transaction at work. */
export type Run = {
  readonly keyspace: Keyspace;
  /** The server's time of day. */
  readonly nowMs: number;
  change(effect: Effect): void;
};

type DataCommand = {
  /** At least so many, with its name. */
  readonly words: number;
  readonly isWrite?: boolean;
  /** `words` are those behind its name and subcommand. */
  run(run: Run, words: readonly string[]): AnyReply;
};

export type DataCommands = Readonly<Record<string, DataCommand>>;

/** Thrown by a command; its message is the error reply. */
export class CommandError extends Error {}

export const indexOfOption = (words: readonly string[], option: string): number =>
  words.findIndex((word) => word.length === option.length && word.toUpperCase() === option);

export const hasOption = (words: readonly string[], option: string): boolean =>
  indexOfOption(words, option) >= 0;

export function integerOf(word = ''): number {
  if (!/^-?\d+$/.test(word)) throw new CommandError('ERR value is not an integer or out of range');
  return Number(word);
}

/** The number behind an option; null without that option. */
export function numberAfter(words: readonly string[], option: string): number | null {
  const at = indexOfOption(words, option);
  return at < 0 ? null : integerOf(words[at + 1]);
}

export const byName = ([one]: readonly [string, unknown], [other]: readonly [string, unknown]): number =>
  one < other ? -1 : 1;
