/**
 * Three real nodes with a thousand groups that are well and are written to, without a single broker. The groups are
 * `orders-0000`, `orders-0001` and so on, with servers such as `orders-0001-3`; the first server of each is its master.
 */
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { commitOffline, largeTier } from './large-tier.ts';
import { startTier, type Tier, type TierOptions } from './tier.ts';

const STAND_INS = new URL(
  `./processes/stand-in-brokers${import.meta.url.slice(import.meta.url.lastIndexOf('.'))}`,
  import.meta.url,
).href;
/** The stand-ins run in the node's own process, and a busy machine may hold that up. */
const PATIENT_DETECTION_MS = 30_000;

export type ManyGroups = {
  readonly tier: Tier;
  /** From now on exactly these slaves refuse connections. */
  setDown(slaves: readonly string[]): void;
};

/** Close `tier` afterwards. */
export async function startManyGroups(groups = 1_000, options: TierOptions = {}): Promise<ManyGroups> {
  const loader = STAND_INS.endsWith('.ts') ? ['--import', import.meta.resolve('tsx')] : [];
  const tier = await startTier({
    logLevel: 'warn',
    ...options,
    processOptions: (name) => [...loader, '--import', STAND_INS, ...(options.processOptions?.(name) ?? [])],
  });
  try {
    const settings = { onShortage: 'degrade', detectionMs: PATIENT_DETECTION_MS } as const;
    await commitOffline(tier, largeTier(groups, Math.ceil(groups / 2), settings));
  } catch (error) {
    await tier.close();
    throw error;
  }
  const file = join(tier.directory, 'down-slaves');
  return {
    tier,
    setDown: (slaves) => {
      writeFileSync(`${file}.new`, slaves.join('\n'));
      renameSync(`${file}.new`, file);
    },
  };
}
