/** `pollux archive run`. */
import { ArchiveError } from '../../archive/archive-error.ts';
import { ARCHIVE_LIMITS, DAY_MS } from '../../archive/limits.ts';
import { openStore } from '../../archive/stores/open-store.ts';
import { Archiver } from '../../archive/writing/archiver.ts';
import { keepHeapSmall } from '../../archive/writing/heap.ts';
import { topicsToArchive } from '../../archive/writing/preflight.ts';
import type { AskTier } from '../../archive/writing/tier-view.ts';
import type { ArchiverLog } from '../../archive/writing/topic-context.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { AdminClient, type AdminRequest } from '../../sdk/admin-client.ts';
import { usage } from '../connection.ts';
import { done, failureText, type Outcome } from '../outcome.ts';
import type { Invocation } from '../register.ts';
import { timeText } from '../words.ts';
import { archiveFailure, archiveOutcome } from './outcomes.ts';
import { type ArchiveOptions, sdkAccessOf } from './sdk-access.ts';

type RunOptions = ArchiveOptions & { readonly consumerGroup: string; readonly keep?: number };

function logOf({ progress, paint }: Invocation): ArchiverLog {
  /** The map is bounded by the number of topics and refusal codes. */
  const warnedMs = new Map<string, number>();
  const info = (message: string): void => progress.note(`${timeText(Date.now())} ${message}`);
  return {
    info,
    warn: (subject, message) => {
      if (performance.now() - (warnedMs.get(subject) ?? -Infinity) < ARCHIVE_LIMITS.quietMs) return;
      warnedMs.set(subject, performance.now());
      info(`${paint.warning('WARNING')} ${message}`);
    },
  };
}

const askThrough =
  (client: AdminClient, request: AdminRequest<'consumerGroupPositions'>): AskTier =>
  async () => {
    const answer = await client.call('consumerGroupPositions', request);
    if (!answer.ok)
      throw new ArchiveError(`A request to the tier has failed: ${failureText(answer.failure)}`);
    return answer.value;
  };

export async function runArchiver(invocation: Invocation, options: RunOptions): Promise<Outcome> {
  const { consumerGroup, keep: keepMs = null } = options;
  // Somebody who types `6m` for six months must not lose the archive.
  if (keepMs !== null && keepMs < DAY_MS)
    throw usage(
      '--keep has to be at least 1d, because whole days expire. The unit m means minutes; six months are 183d.',
    );
  const access = sdkAccessOf(invocation, options);
  const group = { cluster: invocation.cluster, consumerGroup };
  const request = { parameters: { consumerGroup }, query: { cluster: group.cluster } };
  const view = await invocation.ask('checking the consumer group', 'consumerGroupPositions', request);
  const topics = topicsToArchive(view, group);
  if (!topics.ok) return archiveFailure(topics.refusal);
  // Unlike the command's own client, this one follows a renewal of the CA file.
  const { nodes, token, timeoutMs } = invocation.connection;
  const ask = askThrough(new AdminClient({ nodes, token, timeoutMs, nodeTls: access.nodeTls }), request);
  return archiveOutcome(invocation, async (stop) => {
    const store = await openStore(options.archive, 'writing');
    const archiver = new Archiver({
      ...group,
      topics: topics.value,
      store,
      keepMs,
      access,
      ask,
      log: logOf(invocation),
    });
    keepHeapSmall();
    const archived = await archiver.run(stop);
    if (!archived.ok) return archiveFailure(archived.refusal);
    return done({ messages: archived.value }, `archived ${counted(archived.value, 'message')}`);
  });
}
