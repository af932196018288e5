/** `pollux member recover`: makes a tier of one from the last surviving node, which has to be stopped. */
import { Command } from 'commander';
import type { Recovery } from '../../backup/recovery.ts';
import { must } from '../../core/primitives/assert.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import type { CheckedRecovery } from '../local-node.ts';
import { readCount } from '../option-values.ts';
import { done, failureOutcome } from '../outcome.ts';
import type { Subcommand } from '../register.ts';
import { lineList, type Paint, section } from '../terminal.ts';
import { timeText } from '../words.ts';

/** How many of the items that are left out are named. */
const LEFT_OUT_SHOWN = 20;

function missingLines({ lastIndex, unconfirmed, newestWallMs, leftOut }: Recovery): string[] {
  const newest =
    newestWallMs === null ? '' : `; its newest change or failover is of ${timeText(newestWallMs)}`;
  return [
    `Whatever the other nodes committed after this node's log index ${lastIndex}${newest}.`,
    'That may be groups, topics, settings and tokens: a token that was revoked since is valid again.',
    ...(unconfirmed > 0
      ? [`Kept, although perhaps never committed: ${counted(unconfirmed, 'entry', 'entries')}.`]
      : []),
    'Reports of drills, silences of alerts, and a drill that was running.',
    ...leftOut.slice(0, LEFT_OUT_SHOWN).map(({ kind, name, detail }) => `${kind} ${name}: ${detail}`),
    ...(leftOut.length > LEFT_OUT_SHOWN ? [`and ${leftOut.length - LEFT_OUT_SHOWN} more: see --json`] : []),
  ];
}

function recoveryText(paint: Paint, recovery: CheckedRecovery, isApplied: boolean): string {
  const { lost, epoch, groups, snapshot } = recovery;
  const others = lost.join(', ') || 'any other node';
  const head = isApplied
    ? `This node is now a tier of its own, without ${others}.`
    : `Plan: this node becomes a tier of its own, without ${others}. Nothing was changed.`;
  const effects = [
    `Terms go on from ${snapshot.term} and epochs from ${epoch}, above all that the lost nodes can have reached.`,
    `The masters of ${counted(groups, 'group')} are read from their servers anew, so a missed failover loses no writes.`,
    'A group with a missing server waits for it, or for `pollux group failover --unsafe --to`.',
    'Lost nodes that return stop managing once they meet this tier. Lost servers are fenced, and keep their data.',
    ...(recovery.raisesFeatureLevel
      ? ["The tier's upgrade is finished too, so new nodes need this release."]
      : []),
    paint.warning('Nothing fails over until the tier has a node at a second site again.'),
  ];
  const next = isApplied
    ? [
        'Start this node, and give each group a master. Then add the other nodes: see docs/guides/disaster.md.',
      ]
    : ['Stop the lost nodes if you can reach them, then repeat this command with --unsafe.'];
  return [
    `${lineList([head])}\n`,
    section(paint, 'WHAT WAS CHECKED', lineList(recovery.checked)),
    section(paint, 'WHAT MAY BE MISSING', lineList(missingLines(recovery))),
    section(paint, 'WHAT HAPPENS', lineList(effects)),
    section(paint, 'NEXT', lineList(next)),
  ].join('');
}

export const memberRecover: Subcommand = (register) =>
  register(
    new Command('recover')
      .description(
        'after the permanent loss of most nodes, turn the surviving node on this machine into a one-node tier; stop that node first',
      )
      .requiredOption('--config <file>', 'the configuration file of the surviving node')
      .option(
        '--unsafe',
        'carry out the recovery, and accept the loss of changes that this node has missed; without this option, the command only shows the plan',
      )
      .option(
        '--assume-lost',
        'go on although the other nodes may only be hidden from this machine: ignore refused handshakes, and do not ask the brokers',
      )
      .option(
        '--epoch <number>',
        'the number from which new epochs continue (default: derived from the clock)',
        readCount(1),
      ),
    async ({ recoverNode, paint, progress }, { options: { config, unsafe, epoch, assumeLost } }) => {
      const order = {
        config,
        epoch: epoch ?? null,
        isApplied: unsafe === true,
        ...(assumeLost && { assumesLost: true }),
      };
      const recover = must(recoverNode, 'the pollux command supplies the recovery');
      const recovery = await progress.during(
        'reading the log, and looking for the other nodes',
        recover(order),
      );
      if (!recovery.ok)
        return failureOutcome({ kind: 'refused', node: config, refusal: recovery.refusal }, { next: null });
      const { snapshot, formerState: _, ...shown } = recovery.value;
      const json = { ...shown, term: snapshot.term, applied: order.isApplied };
      return done(json, recoveryText(paint, recovery.value, order.isApplied));
    },
  );
