/** A backup file, restored into a new tier of one node by the `pollux` command of a given build. */
import { execFile } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { promisify } from 'node:util';
import type { UpgradeAnswer } from '../../src/contract/upgrade.ts';
import { eventually } from '../support/eventually.ts';
import type { Answers } from './answers.ts';
import { type OneNode, startOneNode, TOKEN } from './one-node.ts';

/** `restored.json`: the steps of the restore, and what the new tier serves after them. */
export type Restored = { readonly steps: readonly string[]; readonly answers: Answers };

/** Answers what the command printed; rejects unless it ends with 0. */
export async function polluxAt(entry: string, node: OneNode, line: readonly string[]): Promise<string> {
  const env = { POLLUX_NODES: node.httpUrl, POLLUX_TOKEN: TOKEN };
  return (await promisify(execFile)(process.execPath, [entry, ...line], { env })).stdout;
}

export async function restoreInto(
  entry: string,
  backup: string,
  directory: string,
): Promise<{ readonly node: OneNode; readonly steps: readonly string[] }> {
  mkdirSync(directory);
  const node = await startOneNode({ entry, directory });
  await untilFinished(node);
  // With a named epoch the restore does not depend on the clock, which may be behind that of the backup.
  const printed = await polluxAt(entry, node, [
    'tier',
    'restore',
    backup,
    '--apply',
    '--epoch',
    '1000',
    '--json',
  ]);
  const { steps }: { steps: readonly { action: string; kind: string; name: string }[] } = JSON.parse(printed);
  return { node, steps: steps.map(({ action, kind, name }) => `${action} ${kind} ${name}`) };
}

/** A new tier of 0.6.0 raises its feature level a moment after it is ready. */
export const untilFinished = (node: OneNode): Promise<boolean> =>
  eventually('the new tier uses its feature level', async () => {
    const { body } = await node.call('GET', '/v1/upgrade');
    return (body as UpgradeAnswer).finished;
  });
