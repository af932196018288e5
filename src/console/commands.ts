/** The `pollux` commands that the page offers for an alert or a record. */

import type { AlertAnswer } from '../contract/alerts.ts';
import { commandLine, shellWord } from '../core/primitives/command-line.ts';

/** Formats a duration so that the command line's `readDuration` parses it. */
export function durationWord(durationMs: number): string {
  const units = [
    [86_400_000, 'd'],
    [3_600_000, 'h'],
    [60_000, 'm'],
    [1_000, 's'],
  ] as const;
  const [sizeMs, unit] = units.find(([one]) => durationMs >= one && durationMs % one === 0) ?? [1, 'ms'];
  return `${durationMs / sizeMs}${unit}`;
}

const WORD = String.raw`[\w%|@:=/#+-]+(?:\.[\w%|@:=/#+-]+)*`;
/** A value as `shellWord` quotes it, where nothing in it is special within double quotes. */
const QUOTED = '"[^"$`\\\\!]+"';
/** Commands that need a subcommand. An alternative that is a prefix of another stands after it. */
const NOUNS = [
  'group (?:tail|reader|password)|topic dead-letters|tier token|drill schedule',
  'group|server|broker-set|idc|drill|automation|topic|consumer-group|history|application|service|silence',
].join('|');
/** Commands that are complete without a further word. */
const VERBS = [
  // "pollux tier" is also prose, so its subcommands are spelled out.
  'tier (?:backup|restore|upgrade(?: finish)?)',
  'topic retention(?: forget| list)?|alerts(?: explain| list)?|status|serve|flows',
].join('|');
const VALUED =
  'to|set|group|idc|cluster|on-shortage|policy|replica|from|epoch|consumer-group|topic|application';

/**
 * Extracts the `pollux` commands from a node's message. Many are not quoted, so a command ends before the first word
 * that is not an option, a placeholder or a name. A name is one of `names`, or has a digit or a hyphen.
 */
export function commandsIn(text: string, names: readonly string[]): string[] {
  const known = names.map((name) => name.replace(/[^\w]/g, '\\$&'));
  const name = [QUOTED, '[A-Z]{2,}', String.raw`(?=[\w.]*[\d-])${WORD}`, ...known].join('|');
  const argument = `(?:--(?:${VALUED}) (?:${QUOTED}|${WORD})|--[a-z-]+|${name})(?![\\w-])`;
  const bare = `pollux (?:${VERBS}|(?:${NOUNS}) [a-z-]+)(?![\\w-])(?: ${argument})*`;
  const found = [...text.matchAll(new RegExp(`\`(pollux [^\`]+)\`|${bare}`, 'g'))];
  // The message may contain text that a user typed, so quote every word that a shell would interpret.
  const wordOrQuoted = new RegExp(`(${QUOTED})(?= |$)|[^ ]+`, 'g');
  const safe = (line: string): string =>
    line.replace(wordOrQuoted, (word, quoted) => quoted ?? shellWord(word));
  return [...new Set(found.map(([all, enclosed = all]) => safe(enclosed)))];
}

/** The alert about dead letters has no topic in its subject, but its command names the topic that has most of them. */
export const topicOfDeadLetters = ({ name, message }: AlertAnswer): string | undefined =>
  name === 'deadLettersFound' ? /dead-letters list '?([^\s']+)/.exec(message)?.[1] : undefined;

/** Returns the commands in an alert's message. If it has none, returns the command that shows the alert's subject. */
export function commandsOfAlert(alert: AlertAnswer, isBrokerSet: boolean): string[] {
  const { application, cluster, topic = topicOfDeadLetters(alert), consumerGroup } = alert.subject;
  const named = commandsIn(alert.message, [alert.group, topic ?? [], consumerGroup ?? []].flat());
  if (named.length > 0) return named;
  if (application !== undefined) return [commandLine('application show', [application], { cluster })];
  if (alert.node !== undefined) return [commandLine('status')];
  // This alert has the name of an external cluster in `group`, and `group show` does not know that name.
  if (alert.name === 'externalClusterDegraded')
    return [commandLine('external-cluster list', [], { cluster: alert.cluster })];
  if (isBrokerSet) return [commandLine('broker-set show', [alert.group])];
  return [commandLine('group show', [alert.group], { cluster: alert.cluster })];
}
