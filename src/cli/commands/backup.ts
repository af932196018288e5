/**
 * `pollux tier backup` and `pollux tier restore`. The command line plans the restore itself, so that no node is blocked
 * by parsing a whole backup.
 */

import { createReadStream } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { type Command, Option } from 'commander';
import { type Backup, type BackupHeader, parseBackup, storeBackup } from '../../backup/backup-file.ts';
import { planRestore, type RestorePlan, type RestoreStep } from '../../backup/restore-plan.ts';
import { judgeServerTests, stepsToTest } from '../../backup/server-tests.ts';
import type { ServerTest } from '../../contract/backup.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { accepted, type Result } from '../../core/primitives/refusal.ts';
import type { AdminClient, AdminFailure } from '../../sdk/admin-client.ts';
import { orFail } from '../ask.ts';
import { downloadBackup } from '../backup-download.ts';
import { collect, readCount } from '../option-values.ts';
import { done, EXIT, failed, failureOutcome, type Outcome } from '../outcome.ts';
import type { Complete, Invocation, OptionsOf } from '../register.ts';
import { facts, type Paint, table } from '../terminal.ts';
import { timeText } from '../words.ts';

const ROWS_SHOWN_PER_KIND = 20;
const ELECTION_TIMEOUT_MS = 120_000;
const ELECTION_LOOK_MS = 100;
/** The most bytes of restore commands in one request. Half the HTTP limit leaves room for the rest of the body. */
const BATCH_BYTES = LIMITS.httpBodyBytes / 2;

const headerFacts = (paint: Paint, header: BackupHeader): (readonly [string, string])[] => [
  ['backup of tier', header.tierId],
  ['taken', `${timeText(Date.parse(header.takenAt))} by ${header.node}, at log index ${header.index}`],
  [
    'confirmed',
    header.stale ? paint.warning('no, it may be stale: the node had no majority') : 'by a majority',
  ],
];

export const backup: Complete = (command, register) => {
  const declared = command
    .argument('<file>', 'the file to write; an earlier backup there is replaced')
    .option(
      '--allow-stale',
      'accept a backup from a node that cannot reach a majority of the nodes; such a backup may lack the latest changes',
    );
  register(declared, async ({ connection, paint, progress }, { positionals: [file], options }) => {
    const answer = orFail(
      await progress.during(
        'taking the backup',
        downloadBackup(connection, options.allowStale === true, (chunks) => storeBackup(file, chunks)),
      ),
    );
    if (!answer.ok) return failed('usage', `${file} was not written: ${answer.refusal.message}`);
    const stored = answer.value;
    const written = `${file}, ${counted(stored.bytes, 'byte')}, checksum verified`;
    return done({ file, ...stored }, facts([...headerFacts(paint, stored), ['written', written]]));
  });
};

const restoreCommand = (command: Command) =>
  command
    .argument('<file>', 'a backup of this tier, or of a lost tier that this one replaces')
    .addOption(new Option('--plan', 'only show what would be done (default)').conflicts('apply'))
    .option('--apply', 'carry out the restore, instead of only showing its plan')
    .option('--topic <name>', 'restore only this topic, repeatable', collect(String))
    .option('--overwrite', 'also overwrite key-values, rules and settings that differ from the backup')
    .option(
      '--skip-server-test',
      "when this tier replaces a lost one, do not first test the nodes' secrets at the Redis servers",
    )
    .option(
      '--epoch <number>',
      "when this tier replaces a lost one, number new epochs above this number (default: derived from the node's clock)",
      readCount(1),
    );

type Options = OptionsOf<typeof restoreCommand>;

export const restore: Complete = (command, register) =>
  register(restoreCommand(command), (invocation, { positionals: [file], options }) =>
    restoreFrom(invocation, file, options),
  );

async function restoreFrom(invocation: Invocation, file: string, options: Options): Promise<Outcome> {
  const { client, connection, cluster, paint, progress } = invocation;
  const saved = await progress.during('reading the backup', parseBackup(createReadStream(file)));
  if (!saved.ok) return failed('usage', `${file} cannot be restored: ${saved.refusal.message}`);
  const asked = await progress.during('reading the tier', downloadBackup(connection, false, parseBackup));
  if (!asked.ok) return failureOutcome(asked.failure);
  const { node, value: tier } = asked;
  if (!tier.ok) return failed('unreachable', `the state of ${node} cannot be read: ${tier.refusal.message}`);
  const planned = planRestore(saved.value, tier.value, {
    overwrite: options.overwrite === true,
    topics: (options.topic ?? []).map((name) => `${cluster}/${name}`),
    epoch: options.epoch ?? null,
  });
  if (!planned.ok) return failureOutcome({ kind: 'refused', refusal: planned.refusal, node });
  const plan = planned.value;
  const { tierId } = tier.value.header;
  const { header } = saved.value;
  const tested = options.skipServerTest
    ? accepted([])
    : await progress.during('testing the secrets', testServers(client, tier.value, plan));
  const planShown = planText(paint, header, tierId, plan);
  if (!tested.ok)
    return { ...failureOutcome({ kind: 'refused', refusal: tested.refusal, node }), shown: planShown };
  const shown = [planShown, tested.value.join('\n')].filter((part) => part !== '').join('\n\n');
  const applied = options.apply === true;
  if (applied)
    invocation.interruption.say('the restore may be incomplete; the same command restores what is missing');
  const failure = applied ? await progress.during('restoring', carryOut(client, tierId, plan)) : null;
  if (failure !== null) {
    const { json, text } = failureOutcome(failure);
    const again = 'The restore broke off. Run the same command again: it goes on with what is missing.';
    return { exit: EXIT.outcomeUnknown, json, shown, text: `${text}\n${again}` };
  }
  const steps = plan.steps.map(({ command: _command, ...step }) => step);
  const epoch = plan.takeover?.epoch ?? null;
  const json = {
    applied,
    backup: header,
    tierId,
    epoch,
    steps,
    unchanged: plan.unchanged,
    serverTest: tested.value,
  };
  const refusals = steps.filter(({ action }) => action === 'refused').length;
  const text = `${shown}\n\n${conclusion(plan, applied)}`;
  if (refusals === 0) return done(json, text);
  const why = `pollux: the tier refuses ${counted(refusals, 'step')}; repair the cause, and restore again`;
  return { exit: EXIT.refused, json, shown: text, text: why };
}

/** Has a node log in at the servers that the restore would take over. Returns the lines for the plan. */
async function testServers(
  client: AdminClient,
  { header }: Backup,
  plan: RestorePlan,
): Promise<Result<readonly string[]>> {
  const tests: ServerTest[] = [];
  for (const steps of batchesOf(stepsToTest(plan.steps))) {
    const answer = await client.call('restore', { body: { tierId: header.tierId, steps, testOnly: true } });
    if (!answer.ok && answer.failure.kind === 'refused' && answer.failure.refusal.code === 'notPermitted')
      return accepted(['The steering secret was not tested, because that needs a token which may restore.']);
    tests.push(...(orFail(answer).servers ?? []));
  }
  return tests.length === 0 ? accepted([]) : judgeServerTests(tests);
}

function conclusion({ steps, takeover }: RestorePlan, applied: boolean): string {
  const count = steps.filter(({ command }) => command !== null).length;
  if (count === 0 && takeover === null) return 'There is nothing to restore.';
  const changes = counted(count, 'change');
  if (takeover === null)
    return applied ? `Restored: ${changes}.` : `Nothing was changed. --apply makes ${changes}.`;
  return applied
    ? `Restored: ${changes}. The tier now looks for each master; 'pollux status' shows where it needs you.`
    : `Nothing was changed. --apply makes ${changes}, and takes over the brokers from the tier that made the backup.\nStop every node of that tier that you can reach first.`;
}

function planText(paint: Paint, header: BackupHeader, tierId: string, plan: RestorePlan): string {
  const { takeover, steps, unchanged } = plan;
  const head = facts([
    ...headerFacts(paint, header),
    ['into', tierId === header.tierId ? 'the same tier' : `another tier, ${tierId}`],
    ...(takeover === null
      ? []
      : [['goes on above', `epoch ${takeover.epoch}, term ${takeover.term}`] as const]),
    ['unchanged', counted(unchanged, 'entry', 'entries')],
  ]);
  const counts = new Map<string, number>();
  const rows = steps.flatMap(({ action, kind, name, detail }) => {
    const count = (counts.get(action + kind) ?? 0) + 1;
    counts.set(action + kind, count);
    return count > ROWS_SHOWN_PER_KIND ? [] : [[action, kind, name, detail]];
  });
  if (rows.length === 0) return head;
  const more = rows.length < steps.length ? `\nand ${steps.length - rows.length} more; --json lists all` : '';
  return `${head}\n\n${table(paint, ['ACTION', 'KIND', 'NAME', 'NOTE'], rows)}${more}`;
}

/**
 * Splits the steps into requests. The steps of one request are committed in any order, so each request holds only one
 * kind of item: a topic must not be committed before its groups.
 */
function* batchesOf(steps: readonly RestoreStep[]): Generator<unknown[]> {
  let batch = { kind: '', bytes: 0, commands: [] as unknown[] };
  for (const { kind, command } of steps) {
    if (command === null) continue;
    const bytes = Buffer.byteLength(JSON.stringify(command));
    const isFull = batch.commands.length >= LIMITS.restoreStepsAtOnce || batch.bytes + bytes > BATCH_BYTES;
    if (isFull || kind !== batch.kind) {
      if (batch.commands.length > 0) yield batch.commands;
      batch = { kind, bytes: 0, commands: [] };
    }
    batch.commands.push(command);
    batch.bytes += bytes;
  }
  if (batch.commands.length > 0) yield batch.commands;
}

async function commit(client: AdminClient, tierId: string, steps: unknown[]): Promise<AdminFailure | null> {
  const answer = await client.call('restore', { body: { tierId, steps } });
  if (!answer.ok) return answer.failure;
  const refusal = answer.value.refusals.find((one) => one !== null);
  if (refusal === undefined) return null;
  return { kind: 'refused', refusal: { code: refusal.code, message: refusal.message }, node: answer.node };
}

/**
 * Commits the command with which these nodes replace lost ones. It makes the leader step down so that the Raft term
 * jumps to `term`, perhaps before the leader answers. The command is idempotent, so it is repeated until a leader above
 * that term accepts it.
 */
async function takeOver(
  client: AdminClient,
  tierId: string,
  { command, term }: NonNullable<RestorePlan['takeover']>,
): Promise<AdminFailure | null> {
  const deadlineMs = performance.now() + ELECTION_TIMEOUT_MS;
  while (performance.now() < deadlineMs) {
    const status = await client.call('status', {});
    if (!status.ok) return status.failure;
    const failure = await commit(client, tierId, [command]);
    if (failure === null && status.value.node.term > term) return null;
    const isElection = failure?.kind === 'refused' && DURING_ELECTION.has(failure.refusal.code);
    if (failure !== null && !isElection) return failure;
    await pause(ELECTION_LOOK_MS);
  }
  return { kind: 'outcomeUnknown', detail: `no leader was elected above term ${term}` };
}

const DURING_ELECTION: ReadonlySet<string> = new Set(['noLeader', 'notLeader', 'timedOut']);

async function carryOut(
  client: AdminClient,
  tierId: string,
  plan: RestorePlan,
): Promise<AdminFailure | null> {
  let failure = plan.takeover === null ? null : await takeOver(client, tierId, plan.takeover);
  for (const batch of batchesOf(plan.steps)) failure ??= await commit(client, tierId, batch);
  return failure;
}
