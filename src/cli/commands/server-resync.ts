/** `pollux server resync`: lets the master overwrite a retained server, after saying which writes that destroys. */
import { commandFor } from '../../core/primitives/command-line.ts';
import { isRefusedWith } from '../ask.ts';
import { done, failureOutcome, NOT_CONFIRMED } from '../outcome.ts';
import type { Complete, Invocation } from '../register.ts';
import { type Confirm, lineList } from '../terminal.ts';

type Consent = 'given' | 'denied' | 'notNeeded';

/** Asks the user, unless the server has no write of its own, or all of them are saved. */
async function askForConsent(
  { ask, cluster, paint, progress }: Invocation,
  confirm: Confirm,
  group: string,
  replica: string,
): Promise<Consent> {
  const { findings } = await ask(`looking at ${replica}`, 'tailGet', {
    parameters: { group },
    query: { cluster, limit: '1' },
  });
  const finding = findings.find((one) => one.retained && one.replica === replica);
  // The node refuses the resync of a server that is not retained.
  if (finding === undefined || finding.state === 'none' || finding.state === 'saved') return 'notNeeded';
  progress.note(finding.detail);
  const isConfirmed = await confirm(paint.warning(`Overwrite ${replica}, and lose those writes?`));
  return isConfirmed ? 'given' : 'denied';
}

export const serverResync: Complete = (command, register) =>
  register(
    command
      .argument('<group>', 'the name of the broker group')
      .argument(
        '<server-id>',
        'a server that pollux keeps detached because it may hold writes that the master lacks',
      )
      .option(
        '--unsafe',
        'do not ask, even if the server holds the only copy of some writes; a script needs this for unsaved writes after a recovery',
      ),
    async (invocation, { positionals: [group, replica], options }) => {
      const { client, cluster, confirm, progress } = invocation;
      let consent: Consent = options.unsafe ? 'given' : 'notNeeded';
      if (!options.unsafe && confirm !== null)
        consent = await askForConsent(invocation, confirm, group, replica);
      if (consent === 'denied') return NOT_CONFIRMED;
      const query = { cluster, unsafe: consent === 'given' ? ('true' as const) : undefined };
      const answer = await progress.during(
        `starting the resync of ${replica}`,
        client.call('replicaRelease', { parameters: { group, replica }, query }),
      );
      if (!answer.ok) {
        const force = commandFor({ cluster, name: group }, 'server resync', replica, { unsafe: true });
        const next = `wait until the server answers, and copy what you need from it; then run: ${force}`;
        return failureOutcome(answer.failure, isRefusedWith(answer.failure, 'unprovable') ? { next } : {});
      }
      return done(
        answer.value,
        lineList([
          answer.value.finding.detail,
          `${replica} is released: the master's data replaces its own, and then it joins the sync set`,
          `if you have ordered the removal of ${replica}, that removal continues instead`,
        ]),
      );
    },
  );
