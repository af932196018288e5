/**
 * The operators' webhook for a test that follows a page of the manual. An operator who follows that page may be paged only
 * for the alerts that it names, and must find no incident open afterwards.
 */
import assert from 'node:assert/strict';
import { readText } from '../manual/markdown.ts';
import { eventually } from './eventually.ts';
import { startReceiver } from './webhook-receiver.ts';

export type ManualPager = Awaited<ReturnType<typeof startManualPager>>;

/** `page` is the file's path in the repository. The nodes have to reach this process at `address`. */
export async function startManualPager(page: string, address?: string) {
  const receiver = await startReceiver(undefined, address);
  const text = readText(page);
  /** The calls without their copies, which a receiver recognises by their id. */
  const calls = () => [...new Map(receiver.calls.map((call) => [call.id, call])).values()];
  return {
    /** The options that give a tier this webhook. */
    tier: {
      environment: { OPERATORS_WEBHOOK: receiver.url },
      configuration: { governance: { webhooks: { operators: { environment: 'OPERATORS_WEBHOOK' } } } },
    },
    heard: (): string[] => calls().map(({ type, data }) => `${type} ${data['id']}`),
    /** Call this after the page's last step. */
    async judge(): Promise<void> {
      await eventually('every incident is resolved', () => {
        const lastCalls = new Map(calls().map(({ type, data }) => [data['id'], type]));
        assert.deepEqual([...lastCalls].filter(([, type]) => type === 'alert.raised'), []);
        return true;
      });
      const unannounced = calls().filter(
        ({ type, data }) =>
          type === 'alert.raised' && data['severity'] === 'critical' && !text.includes(`\`${data.name}\``),
      );
      assert.deepEqual(
        unannounced.map(({ data }) => `${data['id']}: ${data['message']}`),
        [],
        `${page} does not announce these pages`,
      );
    },
    close: receiver.close,
  };
}
