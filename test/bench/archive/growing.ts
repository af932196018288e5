/** Adds messages to an archive with the archiver's own writer, which is several times quicker than sending them through a broker. */
import { topicFolder } from '../../../src/archive/format/paths.ts';
import { FolderStore } from '../../../src/archive/stores/folder-store.ts';
import { TopicWriter } from '../../../src/archive/writing/topic-writer.ts';
import { idOf } from '../../../src/sdk/producer-input.ts';
import { testDelivery } from '../../../src/sdk/test-delivery.ts';
import type { Progress } from '../benchmark.ts';
import { withCommas } from '../sdk/stage.ts';
import { ordersFrom } from './orders.ts';

const PER_SEGMENT = 4_000;

export async function growArchive(
  location: string,
  topic: string,
  first: number,
  total: number,
  progress: Progress,
): Promise<void> {
  const log = { info: () => undefined, warn: (_: string, message: string) => progress(message) };
  const context = { store: new FolderStore(location), topic, folder: topicFolder('default', topic), log };
  const { segments, compactor } = new TopicWriter(context, 'bench', false);
  let compaction: Promise<void> | null = null;
  for (let number = first; number < total; number += PER_SEGMENT) {
    const shared = testDelivery();
    const messages = ordersFrom(number, PER_SEGMENT).map(({ key, body }, index) => ({
      ...shared,
      id: idOf({}),
      key,
      body: Buffer.from(body),
      entryId: `${shared.bornWallMs}-${index}`,
    }));
    await segments.append(messages);
    if (compactor.isDue)
      compaction ??= compactor.compact().then(() => {
        compaction = null;
      });
    if (compactor.isOverloaded) await compaction;
    if (number % 1_000_000 === 0) progress(`the archive has ${withCommas(number)} messages`);
  }
  await compaction;
  while (compactor.hasWork) await compactor.compact();
}
