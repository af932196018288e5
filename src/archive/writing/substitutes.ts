/**
 * Counts the messages that can stand in for missing positions. RocketMQ delivers a message again through a retry topic,
 * where it has lost its position. If the archive lacks that message so far, its first delivery has left a hole.
 */
import type { Delivery } from '../../sdk/consuming/delivery.ts';
import { substitutesName } from '../file-positions.ts';
import { sentWallMsOf } from '../format/rows.ts';
import { type SpanMap, spanMapOf } from '../format/spans.ts';
import { rowsOf } from '../local-files.ts';
import { ArchiveScan, type ScanVisitor } from '../reading/scan.ts';
import { withWorkspace } from '../workspace.ts';
import type { TopicContext } from './topic-context.ts';

export type Unplaced = { readonly id: string; readonly sentWallMs: number };

export const unplacedOf = (message: Delivery): Unplaced => ({
  id: message.id,
  sentWallMs: sentWallMsOf(message),
});

export class Substitutes {
  readonly #context: TopicContext;
  readonly #name: string;
  #count = 0;

  constructor(context: TopicContext, writer: string) {
    this.#context = context;
    this.#name = substitutesName(writer);
  }

  /** Numbers the messages that the archive lacks. The numbers are used again until `noteStored` gets them. */
  async among(messages: readonly Unplaced[]): Promise<SpanMap> {
    const count = messages.length === 0 ? 0 : (await this.#absentIds(messages)).size;
    return spanMapOf([[this.#name, [this.#count, this.#count + count]]]);
  }

  noteStored(numbers: SpanMap): void {
    this.#count = numbers[this.#name]?.[0]?.[1] ?? this.#count;
  }

  async #absentIds(messages: readonly Unplaced[]): Promise<Set<string>> {
    const { store, cluster, topic } = this.#context;
    const absent = new Set(messages.map(({ id }) => id));
    const times = messages.map(({ sentWallMs }) => sentWallMs);
    const scope = { cluster, topic, fromWallMs: Math.min(...times), untilWallMs: Math.max(...times) };
    await withWorkspace({ threads: 1 }, (workspace) => {
      const visit: ScanVisitor['visit'] = async (_topic, files) => {
        const rows = rowsOf(files);
        const found = await workspace.query(
          `SELECT DISTINCT id FROM (${rows.text}) WHERE id IN (SELECT unnest($ids))`,
          { ...rows.parameters, ids: [...absent] },
        );
        for (const { id } of found) absent.delete(String(id));
      };
      const visitor = {
        verifiesAll: false,
        isWanted: () => absent.size > 0,
        visit,
        onProgress: () => undefined,
      };
      return new ArchiveScan(store, workspace, visitor).run(scope);
    });
    return absent;
  }
}
