/** One round of probe messages from this node's IDC. */

import { setTimeout as sleep } from 'node:timers/promises';
import pLimit from 'p-limit';
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import type { Holder } from '../../../core/state/topic-view.ts';
import { Attempt } from '../../brokers/probe-attempt.ts';
import { INSPECTION_LIMITS } from '../../topics/inspection/limits.ts';
import { type Probe, targetKey } from '../../topics/inspection/probes.ts';
import { HOLDS_WRITES, NO_SEND_OK } from '../../topics/inspection/refused-writes.ts';
import type { JobPorts } from '../job-ports.ts';
import type { JobOutcome } from '../ports.ts';

async function probe({ brokers: { clock, self }, withBrokers }: JobPorts, target: Holder): Promise<Probe> {
  const { probeTimeoutMs, sendTimeoutMs } = INSPECTION_LIMITS;
  const attempt = new Attempt(clock);
  const late = `${self} gets no answer from the master of ${target.group} within ${probeTimeoutMs / 1_000} s.`;
  const held = `The master of ${target.group} ${HOLDS_WRITES} within ${probeTimeoutMs / 1_000} s.`;
  const unanswered = `The master of ${target.group} ${NO_SEND_OK} within ${sendTimeoutMs / 1_000} s.`;
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<Result<never>>((resolve) => {
    const fail = (message: string): void => resolve(refused('timedOut', message));
    timer = setTimeout(() => {
      if (attempt.isSendUnanswered)
        timer = setTimeout(
          () => fail(attempt.isSendUnanswered ? unanswered : late),
          sendTimeoutMs - probeTimeoutMs,
        );
      else fail(attempt.isWriteHeld ? held : late);
    }, probeTimeoutMs);
  });
  const sent = withBrokers((brokerOf) => brokerOf(target.kind).probe(target, attempt));
  const done = await Promise.race([sent, timeout]).finally(() => clearTimeout(timer));
  attempt.isOver = true;
  return {
    target: targetKey(target),
    tookMs: done.ok ? attempt.tookMs : null,
    // Redis appends the script's hash and line to an error, which tell an operator nothing.
    error: done.ok ? null : done.refusal.message.replace(/\.? script: \w{40}, on @user_script:\d+/, ''),
    isDryRun: attempt.isDryRun,
    usage: attempt.usage,
  };
}

/** The round succeeds even if its probes fail: their errors are its result. */
export async function runProbes(ports: JobPorts): Promise<JobOutcome> {
  const { probes: settings, self, clock } = ports.brokers;
  const task =
    settings.everyMs === null
      ? refused('notActive', `Probes are switched off in the configuration of ${self}.`)
      : await ports.node.probeTargets(settings.probesAllSets);
  if (!task.ok) return { finding: task, restMs: 0 };
  const { wallMs } = clock.now();
  const targets = task.value;
  const { probesAtOnce, spacingMs, spreadMs } = INSPECTION_LIMITS;
  const apartMs = Math.min(spacingMs, spreadMs / targets.length);
  const inTurn = pLimit(probesAtOnce);
  const probes = await Promise.all(
    targets.map((target, nth) => sleep(nth * apartMs).then(() => inTurn(() => probe(ports, target)))),
  );
  return { finding: accepted({ kind: 'probes', wallMs, probes }), restMs: 0 };
}
