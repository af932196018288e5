/**
 * The result of a command: a value for scripts, a text for people, and the exit code. Nothing else is printed to
 * stdout.
 */

import { isRefusalCode } from '../core/primitives/refusal.ts';
import type { AdminFailure } from '../sdk/admin-client.ts';
import { lineList, oneLine } from './terminal.ts';

/** Exit codes of the `pollux` command. Scripts rely on them: a number never changes its meaning. */
export const EXIT = {
  /** The command succeeded. */
  done: 0,
  /** A node refused, a plan found problems, or a move did not end as requested; nothing is left half done. */
  refused: 1,
  /** The command line, or a file that it names, cannot be understood; no change was requested. */
  usage: 2,
  /** No node answered; nothing was changed. */
  unreachable: 3,
  /** The wait timed out, the answer was lost, or the work broke off. The change may or may not have been made. */
  outcomeUnknown: 4,
  /** Only with `--detailed-exitcode`: the plan succeeded, and an apply would change something. */
  differs: 5,
} as const;

type ExitCode = (typeof EXIT)[keyof typeof EXIT];

export type Outcome = {
  readonly exit: ExitCode;
  /** Printed as one JSON value under `--json`. */
  readonly json: unknown;
  /** The text that is printed without `--json`: to stdout on success, and to stderr on failure. */
  readonly text: string;
  /** Output that goes to stdout before `text` even if the command fails, such as a plan that found problems. */
  readonly shown?: string;
};

export const done = (json: unknown, text: string): Outcome => ({ exit: EXIT.done, json, text });

/** The user has answered the question at the terminal with no. */
export const NOT_CONFIRMED: Outcome = {
  exit: EXIT.refused,
  json: null,
  text: 'pollux: not confirmed; nothing was changed',
};

type FailureCode = 'usage' | 'unreachable' | 'outcomeUnknown';

/** A failure that the command line itself reports. A refusal by a node carries the node's code instead. */
export const failed = (code: FailureCode, message: string): Outcome => ({
  exit: EXIT[code],
  json: { error: { code, message } },
  text: `pollux: ${message}`,
});

/** Advice by refusal code. The nodes' messages serve all HTTP callers, so hints about flags are added here. */
const NEXT_STEPS: Readonly<Record<string, string>> = {
  unauthorized:
    "give the operator token by --token-file FILE, POLLUX_TOKEN_FILE or POLLUX_TOKEN; the tier's first token is the file 'operator-token', in the folder of 'pollux init' or else in the data directory of the node that founded the tier",
  unknownGroup: "'pollux group list' shows the groups; --cluster chooses another cluster",
  unknownTopic: "'pollux topic list' shows the topics; --cluster chooses another cluster",
  unknownConsumerGroup:
    "'pollux consumer-group list' shows the consumer groups; --cluster chooses another cluster",
  unknownApplication: "'pollux application list' shows the applications; --cluster chooses another cluster",
  unknownReplica: "'pollux group show GROUP' lists the group's servers",
  unknownSite: "'pollux status' lists the sites",
  unknownMaster: 'omit --master to adopt all masters that the Sentinel watches',
  unknownBrokerSet: "'pollux broker-set list' shows the broker sets of all clusters",
  invalidReplicas: "'pollux broker-set show NAME' lists its brokers with their ids",
  notInSyncStateSet:
    "'pollux broker-set show NAME' shows the sync state set; --unsafe accepts the loss of messages that only its members hold",
  notCaughtUp:
    "try again once it has caught up: 'pollux broker-set show NAME' or 'pollux group show GROUP' shows its lag",
  groupNotEmpty:
    "'pollux group drain GROUP --to OTHER' moves its topics away; 'pollux topic remove TOPIC' removes one",
  preflightFailed: 'the same command with --plan shows every finding and changes nothing',
  brokerUnreachable:
    "'pollux status', 'pollux group show GROUP' and 'pollux broker-set show NAME' show which servers answer",
  busy: "'pollux history list --group GROUP' shows what is under way",
  unprovable:
    "bring a missing server back, or run the command that the message ends with; 'pollux group show GROUP' shows which servers answered",
  majorityAtRisk: "'pollux member list' shows which nodes are up",
  noLeader: "'pollux status' against each node shows who is up; two of three nodes are needed",
};

/**
 * Refusal codes after which the change may have been made, wholly or in part. They exit with `outcomeUnknown`, and so
 * does a code of a later release.
 */
const OUTCOME_UNKNOWN = new Set(['notLeader', 'timedOut', 'adoptionStopped']);

/** What a command words differently in a failure, because it knows more than the node. */
type Wording = {
  /** The place of the refused field in the user's file. It is printed instead of the field's name. */
  readonly place?: string | undefined;
  /** Replaces the usual next step. Null leaves it out of a refusal whose message names one. */
  readonly next?: string | null | undefined;
};

export function failureOutcome(failure: AdminFailure, wording: Wording = {}): Outcome {
  switch (failure.kind) {
    case 'refused': {
      const { code, message, field, expected } = failure.refusal;
      const { place, next = NEXT_STEPS[code] } = wording;
      const lines = [`pollux: ${code}: ${message}`];
      if (field !== undefined) lines.push(place === undefined ? `  field: ${field}` : `  at: ${place}`);
      if (expected !== undefined) lines.push(`  expected: ${expected}`);
      if (next != null) lines.push(`  next: ${next}`);
      const exit = OUTCOME_UNKNOWN.has(code) || !isRefusalCode(code) ? EXIT.outcomeUnknown : EXIT.refused;
      return { exit, json: { error: failure.refusal }, text: lineList(lines) };
    }
    case 'unreachable': {
      const next = wording.next ?? 'check --node or POLLUX_NODES, and that a node runs there';
      const details = failure.details.map((line) => `  ${oneLine(line)}`).join('\n');
      return failed('unreachable', `no node answered; nothing was changed\n${details}\n  next: ${next}`);
    }
    case 'outcomeUnknown': {
      const next = wording.next ?? 'check whether the change was made before trying again';
      return failed(
        'outcomeUnknown',
        `the request was sent and no answer came (${oneLine(failure.detail)}): it may or may not have been done\n  next: ${next}`,
      );
    }
  }
}

/** A short description of a failed request, for use inside another message. */
export function failureText(failure: AdminFailure): string {
  if (failure.kind === 'refused') return `${failure.refusal.code}: ${failure.refusal.message}`;
  return failure.kind === 'unreachable' ? failure.details.join('; ') : failure.detail;
}

/** The message for work that was started, but whose record no node returned in time. It quotes the last failure. */
export function neverShown(what: string, withinSeconds: number, failure: AdminFailure | null): string {
  const why = failure === null ? 'no answer came' : failureText(failure);
  return `no node showed ${what} within ${withinSeconds} s: ${oneLine(why)}`;
}
