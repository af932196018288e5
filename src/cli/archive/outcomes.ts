/** How the archive's commands end when the archive fails, or on Ctrl-C. */
import { ArchiveError } from '../../archive/archive-error.ts';
import { EXIT, type Outcome } from '../outcome.ts';
import type { Invocation } from '../register.ts';
import { oneLine } from '../terminal.ts';

export const archiveFailure = ({
  code,
  message,
}: {
  readonly code: string;
  readonly message: string;
}): Outcome => ({
  exit: EXIT.refused,
  json: { error: { code, message } },
  text: oneLine(`pollux: ${message}`),
});

/** Ctrl-C aborts the signal instead of ending the process, so that no copies of messages stay in a temporary folder. */
export async function archiveOutcome(
  { stopSignal }: Invocation,
  work: (stop: AbortSignal) => Promise<Outcome>,
): Promise<Outcome> {
  const stop = stopSignal?.() ?? new AbortController().signal;
  try {
    return await work(stop);
  } catch (error) {
    if (error instanceof ArchiveError)
      return archiveFailure({ code: 'archiveFailed', message: error.message });
    if (stop.aborted && error === stop.reason)
      return archiveFailure({ code: 'interrupted', message: 'interrupted; nothing was changed' });
    throw error;
  }
}
