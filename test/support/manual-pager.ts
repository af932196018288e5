/**
 * The operators' webhook for a test that follows pages of the manual. An operator who follows them may be paged only for the
 * alerts that they name, and must find no page open afterwards.
 */
import assert from 'node:assert/strict';
import { readText } from '../manual/markdown.ts';
import { eventually } from './eventually.ts';
import { type ReceivedCall, startReceiver } from './webhook-receiver.ts';

export type ManualPager = Awaited<ReturnType<typeof startManualPager>>;

const WEBHOOKS = { operators: { environment: 'OPERATORS_WEBHOOK' } };

/** `pollux dev` has no option for the operators' webhook. So each of its nodes loads this module first, which edits the node's file. */
const ADDS_WEBHOOK = `
  import { readFileSync, writeFileSync } from 'node:fs';
  if (process.argv.includes('--dev')) {
    const file = process.argv[process.argv.indexOf('--config') + 1];
    const settings = JSON.parse(readFileSync(file, 'utf8'));
    Object.assign(settings.governance.webhooks ??= {}, ${JSON.stringify(WEBHOOKS)});
    writeFileSync(file, JSON.stringify(settings));
  }`;

const isPage = ({ type, data }: ReceivedCall): boolean =>
  type === 'alert.raised' && data['severity'] === 'critical';

/** The ids of the alerts that have paged, and whose last call has not resolved them. */
function openPages(calls: readonly ReceivedCall[]): readonly unknown[] {
  const lastTypes = new Map(calls.map(({ type, data }) => [data['id'], type]));
  const paged = new Set(calls.filter(isPage).map(({ data }) => data['id']));
  return [...paged].filter((id) => lastTypes.get(id) !== 'alert.cleared');
}

/** `pages` are paths in the repository. The nodes have to reach this process at `address`. */
export async function startManualPager(pages: string | readonly string[], address?: string) {
  const receiver = await startReceiver(undefined, address);
  const text = [pages].flat().map(readText).join('\n');
  const environment = { OPERATORS_WEBHOOK: receiver.url };
  /** The calls without their copies, which a receiver recognises by their id. */
  const calls = () => [...new Map(receiver.calls.map((call) => [call.id, call])).values()];
  return {
    url: receiver.url,
    /** The options that give a tier this webhook. */
    tier: { environment, configuration: { governance: { webhooks: WEBHOOKS } } },
    /** The variables that give the nodes of `pollux dev` this webhook. */
    devEnvironment: {
      ...environment,
      NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(ADDS_WEBHOOK)}`,
    },
    pages: (): string[] =>
      calls()
        .filter(isPage)
        .map(({ data }) => `${data['id']}: ${data['message']}`),
    heard: (): string[] => calls().map(({ type, data }) => `${type} ${data['id']}`),
    /**
     * Call this after the last step. A tier that may never have paged first has to run `pollux application webhook-test`,
     * because a webhook that the nodes do not know would pass too.
     */
    async judge(): Promise<void> {
      await eventually('the nodes have called the webhook, and every page is resolved', () => {
        assert.deepEqual(openPages(calls()), []);
        return calls().length > 0;
      });
      const unannounced = calls().filter((call) => isPage(call) && !text.includes(`\`${call.data.name}\``));
      assert.deepEqual(
        unannounced.map(({ data }) => `${data['id']}: ${data['message']}`),
        [],
        'the manual does not announce these pages',
      );
    },
    close: receiver.close,
  };
}
