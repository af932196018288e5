/** Tries faults of the example broker's group. After each, every broker must have every acknowledged line. */
import assert from 'node:assert/strict';
import { eventually } from '../../support/eventually.ts';
import { messageOf, type Row } from '../attempt.ts';
import { monotonicMs } from '../client-messages.ts';
import { longestGapMs } from '../idc-clients.ts';
import type { LogFault } from './log-faults.ts';
import type { LogScene } from './log-scene.ts';

async function repair({ sites, brokers }: LogScene): Promise<void> {
  await sites.heal();
  for (const broker of brokers) {
    broker.signal('SIGCONT');
    if (!broker.isRunning()) broker.start();
  }
}

/** Returns the acknowledged lines that some broker lacks. Throws if two logs differ. */
async function lostLines(scene: LogScene): Promise<readonly string[]> {
  const acknowledged = scene.clients.each.flatMap((client) => client.acknowledged.map(([line]) => line));
  const { length } = await (await scene.masterAfter(0)).lines();
  const logs = await eventually('every log is as long as that of the master', async () => {
    const all = await Promise.all(scene.brokers.map((broker) => broker.lines()));
    return all.every((lines) => lines.length >= length) && all.map((lines) => lines.slice(0, length));
  });
  const held = logs.map((lines) => new Set(lines));
  const lost = acknowledged.filter((line) => held.some((lines) => !lines.has(line)));
  assert.ok(lost.length > 0 || new Set(logs.map(String)).size === 1, 'the logs of two brokers differ');
  return lost;
}

export async function attempt({ layout, policy, strike }: LogFault, scene: LogScene): Promise<Row> {
  await scene.whole();
  await scene.acknowledges();
  const fromMs = monotonicMs();
  const { epoch } = await scene.group();
  const wrong: string[] = [];
  const step = <Value>(acting: Promise<Value>): Promise<Value | null> =>
    acting.catch((error: unknown) => {
      wrong.push(messageOf(error));
      return null;
    });
  await step(strike(scene, await scene.masterAfter(0), epoch));
  await repair(scene);
  const repairedMs = monotonicMs();
  const wholeAfterMs = await step(scene.whole().then(() => Math.round(monotonicMs() - repairedMs)));
  await step(scene.acknowledges());
  const toMs = monotonicMs();
  const lost = (await step(lostLines(scene))) ?? [];
  if (lost.length > 0) wrong.push(`acknowledged and lost: ${lost.length} lines, first ${lost[0]}`);
  const { each } = scene.clients;
  return {
    layout,
    policy,
    wholeAfterMs,
    wrong,
    verdict: wrong.length === 0 ? 'green' : 'red',
    acknowledged: each.flatMap((client) => client.acknowledged).filter(([, , , , ms]) => ms >= fromMs).length,
    lost: lost.length,
    longestGapMs: Object.fromEntries(
      each.map((client) => [client.idc, Math.round(longestGapMs(client, fromMs, toMs))]),
    ),
    reigns: (await scene.group()).epoch - epoch,
  };
}
