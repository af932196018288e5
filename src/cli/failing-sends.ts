import type { Invocation } from './register.ts';
import { lineList } from './terminal.ts';

/**
 * Returns the warnings to print above the figures of these topics, or an empty text. A consumer group keeps up easily
 * while no send arrives, so its figures alone would look healthy.
 */
export async function failingSendsText(
  { client, paint }: Invocation,
  isShown: (cluster: string, topic: string) => boolean,
): Promise<string> {
  const answer = await client.call('alertList', { query: {} });
  const warnings = (answer.ok ? answer.value.alerts : [])
    .filter(
      ({ name, subject }) => name === 'sendsFail' && isShown(subject.cluster ?? '', subject.topic ?? ''),
    )
    .map(({ message }) => `${paint.warning('warning:')} ${message}`);
  return warnings.length === 0 ? '' : `${lineList(warnings)}\n\n`;
}
