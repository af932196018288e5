/** A healthy master under as many sends as the machine can carry. Its pulses come late then, and so do the nodes. */
import { cpus } from 'node:os';
import { z } from 'zod';
import { sum } from '../../../../../src/core/primitives/lists.ts';
import { CLIENT_IDC, type RocketmqGround } from '../../ground.ts';
import { SET_OF_THREE } from '../../lost-idc/ground.ts';
import type { Findings, Row } from '../../row.ts';

/** Every broker has a topic with the name of its set. */
const SET = SET_OF_THREE.name;
const MINUTES = 30;
const SENDERS = 64;
const BODY_BYTES = 1_024;
/** The agent has to answer within the limit of a wait. */
const ROUND_MS = 30_000;
const LOG_FILE_BYTES = 64 * 2 ** 20;

const roundSchema = z.object({ acknowledged: z.int(), failed: z.int(), p99Ms: z.number() });

function processorTimesMs(): { readonly idle: number; readonly all: number } {
  const times = cpus().map((core) => core.times);
  return { idle: sum(times.map(({ idle }) => idle)), all: sum(times.flatMap((core) => Object.values(core))) };
}

async function flood(ground: RocketmqGround, findings: Findings): Promise<void> {
  const ask = (...words: readonly (string | number)[]) =>
    ground.agents[CLIENT_IDC].ask('throughput', ...words);
  const { masterEpoch } = await ground.state(SET);
  await ask('start', SET);
  const before = processorTimesMs();
  const rounds: z.infer<typeof roundSchema>[] = [];
  while (rounds.length * ROUND_MS < MINUTES * 60_000) {
    rounds.push(roundSchema.parse(await ask('round', SET, SENDERS, BODY_BYTES, ROUND_MS)));
    findings.progress(`round ${rounds.length}: ${JSON.stringify(rounds.at(-1))}`);
  }
  const after = processorTimesMs();
  await ask('stop', SET);
  findings.figure(
    'processors busy',
    Math.round(100 - (100 * (after.idle - before.idle)) / (after.all - before.all)),
    '%',
  );
  findings.figure('SEND_OK', sum(rounds.map(({ acknowledged }) => acknowledged)));
  findings.figure('failed sends', sum(rounds.map(({ failed }) => failed)));
  const elections = (await ground.state(SET)).masterEpoch - masterEpoch;
  findings.expect(elections === 0, `the nodes have replaced a healthy master ${elections} times`);
}

export const FULL_LOAD: Row = {
  name: 'full-load',
  what: `${MINUTES} minutes of sends without a pause cause no election`,
  at: 'pollux',
  alone: true,
  ground: () => ({ sets: [{ ...SET_OF_THREE, settings: { mappedFileSizeCommitLog: LOG_FILE_BYTES } }] }),
  run: flood,
};
