/** Adds messages to an archive with the archiver's own writer, which is several times quicker than sending them through a broker. */
import { topicFolder } from '../../../src/archive/format/paths.ts';
import { FolderStore } from '../../../src/archive/stores/folder-store.ts';
import { TopicWriter } from '../../../src/archive/writing/topic-writer.ts';
import { POSITION } from '../../../src/sdk/consuming/positions.ts';
import { idOf } from '../../../src/sdk/producer-input.ts';
import { testDelivery } from '../../../src/sdk/test-delivery.ts';
import type { Progress } from '../benchmark.ts';
import { withCommas } from '../sdk/stage.ts';
import { ordersFrom } from './orders.ts';

const PER_SEGMENT = 4_000;

export function archiveWriter(location: string, topic: string, progress: Progress) {
  const log = { info: () => undefined, warn: (_: string, message: string) => progress(message) };
  const names = {
    cluster: 'default',
    topic,
    consumerGroup: 'archive',
    folder: topicFolder('default', topic),
  };
  const context = { ...names, store: new FolderStore(location), lingerMs: 0, log };
  const { segments, compactor } = new TopicWriter(context, 'bench', false);
  let offset = 0;
  return {
    /** Writes one segment. */
    async add(messages: readonly { readonly key: string; readonly body: string | Buffer }[]): Promise<void> {
      const shared = testDelivery();
      const deliveries = messages.map(({ key, body }, index) => ({
        ...shared,
        id: idOf({}),
        key,
        body: Buffer.from(body),
        entryId: `${shared.bornWallMs}-${index}`,
        [POSITION]: { group: 'grown', queue: 0, offset: offset + index },
      }));
      offset += messages.length;
      await segments.append(deliveries);
      if (compactor.isDue) await compactor.compact();
    },
    async finish(): Promise<void> {
      while (compactor.hasWork) await compactor.compact();
    },
  };
}

export async function growArchive(
  location: string,
  topic: string,
  first: number,
  total: number,
  progress: Progress,
): Promise<void> {
  const writer = archiveWriter(location, topic, progress);
  for (let number = first; number < total; number += PER_SEGMENT) {
    await writer.add(ordersFrom(number, PER_SEGMENT));
    if (number % 1_000_000 === 0) progress(`the archive has ${withCommas(number)} messages`);
  }
  await writer.finish();
}
