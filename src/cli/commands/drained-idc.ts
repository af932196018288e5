/** Says whether an evacuated IDC can be switched off: at the end of `pollux idc evacuate`, and in `pollux status`. */

import type { IdcAnswer } from '../../contract/drills.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { follow } from '../ask.ts';
import { done, type Outcome } from '../outcome.ts';
import type { Invocation } from '../register.ts';
import { lineList, type Paint } from '../terminal.ts';

const POLL_MS = 200;
/**
 * How long to wait for an evacuated IDC to drain. Its slaves normally leave their sync sets, and Raft leadership moves
 * out of it, much sooner.
 */
const DRAINS_WITHIN_MS = 30_000;

/** Says whether the IDC can be switched off, and if not, why. Empty for an IDC that is not evacuated. */
export function drainedText(paint: Paint, { name, neededBy }: IdcAnswer): string {
  if (neededBy === undefined) return '';
  if (neededBy.length === 0)
    return `\n${lineList([paint.good(`${name} is drained, and can be switched off`)])}`;
  return `\n${lineList([paint.bad(`${name} is NOT drained; do not switch it off yet:`), ...neededBy.map(({ message }) => `  - ${message}`)])}`;
}

/** Polls until the IDC is drained, needs an operator, or the wait times out. Null if no node returns the IDC. */
async function settledIdc({ client }: Invocation, name: string): Promise<IdcAnswer | null> {
  let idc: IdcAnswer | null = null;
  const look = () => client.call('status', {});
  for await (const answer of follow(look, { everyMs: POLL_MS, forMs: DRAINS_WITHIN_MS })) {
    idc = answer.ok ? (answer.value.idcs.find((one) => one.name === name) ?? null) : null;
    if (!idc?.neededBy?.some(({ needsOperator }) => !needsOperator)) break;
  }
  return idc;
}

/**
 * The outcome of a completed evacuation. The exit code is 0 because all masters have moved, even if the IDC cannot be
 * switched off yet.
 */
export async function evacuatedOutcome(
  invocation: Invocation,
  name: string,
  json: object,
  shown: string,
): Promise<Outcome> {
  invocation.interruption.say(
    `all masters have left ${name}, and the tier goes on draining it; 'pollux status' says when it can be switched off, '${commandLine('idc return', [name])}' undoes the evacuation`,
  );
  const idc = await invocation.progress.during(
    `waiting until nothing needs ${name}`,
    settledIdc(invocation, name),
  );
  if (idc === null) return done(json, shown);
  return done({ ...json, idc }, `${shown}${drainedText(invocation.paint, idc)}`);
}
