/** The limits of this node's machine that `pollux doctor` judges. */
import { readdir, readFile } from 'node:fs/promises';
import type { MachineAnswer } from '../contract/checks.ts';
import { diskSpaceOf } from './disk-space.ts';

async function openFiles(): Promise<MachineAnswer['openFiles']> {
  const [limits, descriptors] = await Promise.all([
    readFile('/proc/self/limits', 'utf8'),
    readdir('/proc/self/fd'),
  ]);
  const limit = /^Max open files +(\d+)/m.exec(limits)?.[1];
  return limit === undefined ? null : { used: descriptors.length, limit: Number(limit) };
}

export const machineFacts = async (
  dataDirectory: string,
  configured: Pick<MachineAnswer, 'writesBackups' | 'hasOperatorsWebhook'>,
): Promise<MachineAnswer> => ({
  openFiles: await openFiles().catch(() => null),
  freeBytes: (await diskSpaceOf(dataDirectory))?.freeBytes ?? null,
  ...configured,
});
