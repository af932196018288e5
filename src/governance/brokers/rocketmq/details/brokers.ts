/** Reads the settings and the runtime information of each broker of a set. */
import { z } from 'zod';
import { durationText } from '../../../../core/primitives/figure-text.ts';
import { sizeText } from '../../../../core/primitives/size-text.ts';
import { ADMIN_REQUEST } from '../../../../rocketmq/wire/codes.ts';
import { tableOf } from '../../../../rocketmq/wire/parse.ts';
import type { BrokerDetails } from '../../../topics/details.ts';
import type { Connect } from '../requests.ts';
import { compareSettings } from './settings.ts';

const runtimeSchema = z.object({ table: tableOf(z.string()) });

/**
 * Formats one figure of a broker's runtime information, or gives null if the broker's release does not report the
 * figure.
 */
type Figure = (table: ReadonlyMap<string, string>) => string | null;

const text =
  (key: string, format = (value: string) => value): Figure =>
  (table) => {
    const value = table.get(key);
    return value === undefined ? null : format(value);
  };

/** A broker gives -1 for what it could not measure. */
const number =
  (key: string, format: (value: number) => string): Figure =>
  (table) => {
    const value = Number.parseFloat(table.get(key) ?? '');
    return value >= 0 ? format(value) : null;
  };

const requestQueue =
  (pool: string): Figure =>
  (table) => {
    const size = table.get(`${pool}ThreadPoolQueueSize`);
    const capacity = table.get(`${pool}ThreadPoolQueueCapacity`);
    if (size === undefined || capacity === undefined) return null;
    const waitMs = Number(table.get(`${pool}ThreadPoolQueueHeadWaitTimeMills`));
    return `${size} of ${capacity}${waitMs > 0 ? `, the oldest for ${durationText(waitMs)}` : ''}`;
  };

const percentText = (share: number): string => `${Math.round(100 * share)} %`;

const FIGURES: Readonly<Record<string, Figure>> = {
  Release: text('brokerVersionDesc', (name) => name.replace(/^V/, '').replaceAll('_', '.')),
  'Disk used, commit log': number('commitLogDiskRatio', percentText),
  'Disk used, consume queues': number('consumeQueueDiskRatio', percentText),
  'Disk space': text('commitLogDirCapacity', (both) =>
    both.replace(/^Total : (.+), Free : (.+)\.$/, '$2 free of $1'),
  ),
  'Not yet flushed': text('remainHowManyDataToFlush'),
  'Not yet in the page cache': text('remainHowManyDataToCommit'),
  'Not yet in the consume queues': number('dispatchBehindBytes', sizeText),
  'Commit log locked for': number('pageCacheLockTimeMills', durationText),
  'Write time, 99th percentile': number('putLatency99', durationText),
  'Longest write since the start': number('putMessageEntireTimeMax', durationText),
  'Failed writes since the start': text('putMessageFailedTimes'),
  'Queued sends': requestQueue('send'),
  'Queued pulls': requestQueue('pull'),
  'Queued lite pulls': requestQueue('litePull'),
  'Queued acknowledgements': requestQueue('ack'),
  'Queued queries': requestQueue('query'),
};

export async function brokerDetails(
  connect: Connect,
  brokers: BrokerDetails['brokers'],
): Promise<BrokerDetails> {
  const [configs, runtimes] = await Promise.all([
    Promise.all(
      brokers.map(({ address }) =>
        connect(address, (broker) => broker.ask({ code: ADMIN_REQUEST.getBrokerConfig })),
      ),
    ),
    Promise.all(
      brokers.map(({ address }) =>
        connect(address, (broker) => broker.read(runtimeSchema, { code: ADMIN_REQUEST.getRuntimeInfo })),
      ),
    ),
  ]);
  const figures = Object.entries(FIGURES).map(([name, figure]) => ({
    name,
    values: runtimes.map((runtime) => (runtime.ok ? figure(runtime.value.table) : null)),
  }));
  return {
    brokers,
    figures: figures.filter(({ values }) => values.some((value) => value !== null)),
    settings: compareSettings(configs.map((config) => (config.ok ? config.value.toString() : null))),
    notes: [
      'Only registered brokers are asked. Values that may be secrets are withheld, and empty settings are left out.',
    ],
    problems: [...new Set([...configs, ...runtimes].flatMap((one) => (one.ok ? [] : one.refusal.message)))],
  };
}
