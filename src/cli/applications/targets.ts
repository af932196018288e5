/** The environments of an application's file, each with the client that reaches its tier. */

import type { AdminClient, AdminFailure } from '../../sdk/admin-client.ts';
import { clusterOfFile } from '../apply-outcome.ts';
import { isRefusedWith } from '../ask.ts';
import { tokenOfText, usage } from '../connection.ts';
import { InterruptibleClient } from '../interruption.ts';
import { failureOutcome, type Outcome } from '../outcome.ts';
import type { Invocation } from '../register.ts';
import { lineList, oneLine } from '../terminal.ts';
import type { Environment } from './file.ts';

export type TargetEnvironment = Environment & {
  readonly cluster: string;
  readonly title: string;
  readonly client: AdminClient;
  /** The URLs of the tier's nodes. They identify the tier until a plan has returned the tier's id. */
  readonly urls: readonly string[];
};

const tokenVariable = (environment: string): string =>
  `POLLUX_TOKEN_OF_${environment.toUpperCase().replaceAll('-', '_')}`;

/**
 * Creates the client for an environment. Anybody who edits the file can point its `nodes` at any host. So the
 * command's general token is sent only to nodes that `--node` or POLLUX_NODES also names.
 */
function targetOf(invocation: Invocation, environment: Environment): TargetEnvironment {
  const { connection } = invocation;
  const { name, nodes = connection.nodes } = environment;
  const cluster = clusterOfFile(invocation, environment.cluster);
  const urls = nodes.map((node) => new URL(node).origin);
  const isNamed = urls.every((url) => connection.nodes.some((node) => new URL(node).origin === url));
  const own = name !== null && invocation.environment[tokenVariable(name)];
  const token = own ? tokenOfText(own, tokenVariable(name)) : isNamed ? connection.token : null;
  const client = new InterruptibleClient({ ...connection, nodes, token }, invocation.interruption);
  const title = name === null ? `cluster ${cluster}` : `environment ${name} (cluster ${cluster})`;
  return { ...environment, cluster, title, client, urls };
}

/**
 * Throws CommanderError if two environments name the same cluster of the same tier, because applying one
 * would undo the other.
 */
export function checkOwnCluster(
  { name, cluster }: TargetEnvironment,
  onSameTier: readonly TargetEnvironment[],
): void {
  const twin = onSameTier.find((one) => one.cluster === cluster);
  if (twin !== undefined)
    throw usage(
      `environments ${twin.name} and ${name} are both cluster ${cluster} of the same tier; give each its own nodes or cluster, or choose one with --environment`,
    );
}

export function targetsOf(
  invocation: Invocation,
  all: readonly Environment[],
  chosen?: readonly string[],
): TargetEnvironment[] {
  const names = all.flatMap(({ name }) => name ?? []);
  const unknown = chosen?.find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw usage(`the file has no environment ${unknown}; it has ${names.join(', ') || 'none'}`);
  const targets = all
    .filter(({ name }) => chosen?.some((one) => one === name) ?? true)
    .map((environment) => targetOf(invocation, environment));
  for (const [position, target] of targets.entries()) {
    const onSameTier = targets
      .slice(0, position)
      .filter(({ urls }) => urls.some((url) => target.urls.includes(url)));
    checkOwnCluster(target, onSameTier);
  }
  return targets;
}

/**
 * Returns the advice for a failure whose usual advice does not fit an application's file, such as which
 * variable holds the token.
 */
function nextStepIn({ name, nodes }: TargetEnvironment, failure: AdminFailure): string | undefined {
  if (name !== null && isRefusedWith(failure, 'unauthorized'))
    return `put a token of this environment's tier into ${tokenVariable(name)}`;
  if (isRefusedWith(failure, 'unknownGroup')) return "check the file's cluster, and the names under queues";
  if (nodes !== undefined && failure.kind === 'unreachable')
    return "check the environment's nodes in the file; --environment chooses the others";
  return undefined;
}

/**
 * Additions to the text of a failure. `subject` is printed after the environment's name. `next` is the advice
 * to print, unless `nextStepIn` has more specific advice.
 */
export type Circumstances = { readonly subject?: string; readonly next?: string };

/**
 * Builds the outcome of a failure. Its text names the environment, and for a refused setting also the
 * position in the file.
 */
export function failureIn(
  target: TargetEnvironment,
  failure: AdminFailure,
  { subject, next }: Circumstances = {},
): Outcome {
  const field = failure.kind === 'refused' ? failure.refusal.field : undefined;
  const place = (field && target.placeOf(field)) || undefined;
  const outcome = failureOutcome(failure, { place, next: nextStepIn(target, failure) ?? next });
  const where = oneLine([target.title, subject].filter(Boolean).join(', '));
  const lines = outcome.text.replace(/^pollux: /, '').split('\n');
  return { ...outcome, text: `pollux: ${where}: ${lineList(lines)}` };
}
