/**
 * `pollux group failover`, `switchover` and `acknowledge`: commands that move one group's master, or end the cool-down
 * after its failover.
 */

import { setTimeout as pause } from 'node:timers/promises';
import type { MovePlan } from '../../contract/endpoints.ts';
import type { FailoverPlanAnswer } from '../../contract/forced-failover.ts';
import type { HistoryRecordAnswer } from '../../contract/history.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import type { AdminFailure } from '../../sdk/admin-client.ts';
import { follow, orFail } from '../ask.ts';
import { maxWaitOption } from '../duration-options.ts';
import { forGroups, SCOPES } from '../group-selection.ts';
import { done, EXIT, neverShown, type Outcome } from '../outcome.ts';
import type { Complete, Invocation } from '../register.ts';
import { facts } from '../terminal.ts';
import { failoverPlanText } from './forced-failover.ts';
import { recordText } from './history.ts';

const POLL_MS = 200;
/** The interval for polling what a switchover is waiting for before it fences the master. Most finish sooner. */
const ASK_PROGRESS_MS = 700;

type StartedMove = { readonly recordId: string; readonly epoch: number };

/** `to` is the server that the operator has named. */
type Following = { readonly wait: boolean; readonly maxWait: number; readonly to?: string | undefined };

/**
 * Follows the move to its end by its history record, and prints each step once it is committed. Without `wait` it only
 * prints the command that shows the move's progress.
 */
async function followMove(
  invocation: Invocation,
  started: StartedMove,
  following: Following,
): Promise<Outcome> {
  if (following.wait) return followToTheEnd(invocation, started, following);
  const { recordId, epoch } = started;
  const text = `move ${recordId} to epoch ${epoch} is under way; '${commandLine('history show', [recordId])}' follows it`;
  return done(started, text);
}

async function followToTheEnd(
  invocation: Invocation,
  started: StartedMove,
  { maxWait: timeoutMs, to }: Following,
): Promise<Outcome> {
  const { paint, progress } = invocation;
  const { recordId } = started;
  progress.note(`the move goes on if you leave; '${commandLine('history show', [recordId])}' follows it`);
  invocation.interruption.say(
    `the move goes on in the tier, and cannot be aborted; '${commandLine('history show', [recordId])}' follows it`,
  );
  const { record, lastFailure } = await progress.during(
    'waiting for the end of the move',
    lastRecord(invocation, started, timeoutMs),
  );
  if (record === null || record.outcome === 'running') {
    const message =
      record === null
        ? neverShown(`the move ${started.recordId}`, timeoutMs / 1_000, lastFailure)
        : `the move ${started.recordId} was still running after ${timeoutMs / 1_000} s; it goes on by itself`;
    return {
      exit: EXIT.outcomeUnknown,
      json: { error: { code: 'outcomeUnknown', message }, started, record },
      text: `pollux: ${message}\n  next: '${commandLine('history show', [started.recordId])}' follows it`,
    };
  }
  const shown = recordText(paint, record);
  // An operator names the old master if it has to be promoted again, as after another tier has fenced it.
  const isAsWished = record.outcome === 'reinstated' && record.from === to;
  if (record.outcome === 'completed' || isAsWished) return done({ started, record }, shown);
  const message =
    record.outcome === 'reinstated'
      ? `the old master was reinstated; ${record.from ?? 'it'} stays the master`
      : `another move took the place of this one; '${commandLine('history list', [], { group: record.group, cluster: record.cluster })}' shows how both ended`;
  return {
    exit: EXIT.refused,
    json: { error: { code: record.outcome, message }, started, record },
    shown,
    text: `pollux: ${message}`,
  };
}

const waitingText = ({ to }: HistoryRecordAnswer): string =>
  to === null
    ? 'waiting: the servers are being fenced and read; the group takes no writes'
    : `waiting: ${to} is being promoted; the group takes no writes`;

/** Polls the move's record until it ends or the wait times out. `record` is null if no node ever returned it. */
async function lastRecord(
  { client, progress }: Invocation,
  { recordId }: StartedMove,
  timeoutMs: number,
): Promise<{ readonly record: HistoryRecordAnswer | null; readonly lastFailure: AdminFailure | null }> {
  let record: HistoryRecordAnswer | null = null;
  let lastFailure: AdminFailure | null = null;
  let shownSteps = 0;
  let shownWait = '';
  const look = () => client.call('historyGet', { parameters: { id: recordId } });
  for await (const answer of follow(look, { everyMs: POLL_MS, forMs: timeoutMs })) {
    if (answer.ok) {
      record = answer.value;
      for (const { step, detail } of record.steps.slice(shownSteps)) progress.note(`${step}: ${detail}`);
      const isStalled = record.outcome === 'running' && record.steps.length === shownSteps;
      if (isStalled && shownWait !== waitingText(record)) {
        shownWait = waitingText(record);
        progress.note(shownWait);
      }
      shownSteps = Math.max(shownSteps, record.steps.length);
      if (record.outcome !== 'running') return { record, lastFailure };
      lastFailure = null;
    } else {
      if (record !== null && lastFailure === null) progress.note('no node shows the move now; asking again');
      lastFailure = answer.failure;
    }
  }
  return { record, lastFailure };
}

function planOutcome(invocation: Invocation, group: string, plan: FailoverPlanAnswer): Outcome {
  const shown = failoverPlanText(invocation, group, plan);
  if (plan.chosen !== null) return done(plan, `${shown}\n\nNothing was changed.`);
  return {
    exit: EXIT.refused,
    json: plan,
    shown,
    text: 'pollux: nobody would be promoted; nothing was changed',
  };
}

/** `pollux group failover`: moves a master by force; without `--unsafe` only where no acknowledged write can be lost. */
export const failover: Complete = (command, register) =>
  forGroups(register, SCOPES.managed)(
    command
      .argument('<group>')
      .option(
        '--to <server-id>',
        'the server to promote; it must hold every acknowledged write, unless that can be proven of no server (default: the server that loses the fewest writes)',
      )
      .option('--unsafe', 'fail over even if acknowledged writes may be lost')
      .option('--plan', 'only show what each server holds, and what promoting it would lose')
      .option('--reason <text>', 'the reason for the failover, which is kept in the history')
      .option('--no-wait', 'return as soon as the move has started')
      .addOption(maxWaitOption(60_000)),
    async (invocation, { positionals: [group], options }) => {
      const { ask, client, cluster, progress } = invocation;
      const { to, unsafe = false, plan = false, reason, ...following } = options;
      const wish = { unsafe, ...(to === undefined ? {} : { to }) };
      const request = { parameters: { group }, query: { cluster }, body: wish };
      // The table of servers is printed as progress output, so `--no-wait` omits it, as it omits the steps.
      if (plan || (unsafe && following.wait)) {
        const planned = await progress.during(`looking at ${group}`, client.call('failoverPlan', request));
        if (plan) return planOutcome(invocation, group, orFail(planned));
        // A plan that fails must not hold up the failover, which is then requested without the table.
        const lines = planned.ok ? `${failoverPlanText(invocation, group, planned.value)}\n`.split('\n') : [];
        for (const line of lines) progress.note(line);
      }
      const body = { ...wish, ...(reason === undefined ? {} : { reason }) };
      const answer = await ask(`failing over ${group}`, 'failover', { ...request, body });
      return followMove(invocation, answer, { ...following, to });
    },
  );

/**
 * Prints what a switchover is waiting for, until `answered` fires. The move has no history record before it fences the
 * master, so this polls the group's move plan instead.
 */
async function followToTheFence(
  { client, cluster, progress }: Invocation,
  group: string,
  answered: AbortSignal,
): Promise<void> {
  let shown: string | null = null;
  while (await pause(ASK_PROGRESS_MS, true, { signal: answered }).catch(() => false)) {
    const plan = await client.call('switchover', {
      parameters: { group },
      query: { cluster },
      body: { plan: true },
    });
    const waitsFor = plan.ok && plan.value.kind === 'movePlan' ? plan.value.waitsFor : undefined;
    if (answered.aborted || waitsFor === undefined || waitsFor === shown) continue;
    if (shown === null)
      progress.note('if you leave, the tier finishes the move or gives it up within seconds');
    progress.note(`waiting: ${waitsFor}`);
    shown = waitsFor;
  }
}

/** `pollux group switchover`: moves a master as planned, without loss. */
export const switchover: Complete = (command, register) =>
  forGroups(register, SCOPES.managed)(
    command
      .argument('<group>')
      .option('--to <server-id>', 'the slave that becomes the master (default: pollux chooses)')
      .option('--plan', 'only show what would happen')
      .option('--no-wait', 'return as soon as the move has started')
      .addOption(maxWaitOption(60_000)),
    async (invocation, { positionals: [group], options }) => {
      const { client, cluster, progress } = invocation;
      const { to, plan = false, ...following } = options;
      const history = commandLine('history list', [], { group, cluster });
      if (!plan)
        invocation.interruption.say(
          `the move goes on in the tier, which finishes it or gives it up within seconds; '${history}' lists it if it is made`,
        );
      const answered = new AbortController();
      if (!plan && following.wait) void followToTheFence(invocation, group, answered.signal);
      const answer = orFail(
        await progress
          .during(
            `switching over ${group}`,
            client.call('switchover', {
              parameters: { group },
              query: { cluster },
              body: { plan, ...(to === undefined ? {} : { to }) },
            }),
          )
          .finally(() => answered.abort()),
      );
      if (answer.kind === 'movePlan') {
        return done(answer, movePlanText(`${cluster}/${group}`, answer));
      }
      return followMove(invocation, answer, following);
    },
  );

function movePlanText(group: string, { from, to, lagBytes, steps, waitsFor }: MovePlan): string {
  const head = facts([
    ['plan for', `${group} (nothing was changed)`],
    ['move', `${from} -> ${to}`],
    ['lag', `${lagBytes} bytes`],
    ...(waitsFor === undefined ? [] : [['waiting', waitsFor] as const]),
  ]);
  return `${head}\n\n${steps.map((step, index) => `${index + 1}. ${step}`).join('\n')}`;
}

/**
 * `pollux group acknowledge`: confirms a group's last automatic failover. That ends the cool-down, which can delay the
 * next one.
 */
export const acknowledge: Complete = (command, register) =>
  forGroups(register, SCOPES.managed)(
    command
      .argument('<group>')
      .option('--reason <text>', 'what you found out about the failover, which is kept in the history'),
    async ({ ask, cluster }, { positionals: [group], options: { reason: note = '' } }) => {
      const answer = await ask(`acknowledging the last failover of ${group}`, 'groupAcknowledge', {
        parameters: { group },
        query: { cluster },
        body: { note },
      });
      return done(answer, `group ${cluster}/${group} has no cool-down any more`);
    },
  );
