/**
 * Injects one fault into a ground, which is a set-up of nodes and servers. The ground is either shared with other
 * faults, or started for this fault alone.
 */
import { countRepeat } from '../support/repeats.ts';
import type { SharedSetUp } from '../support/shared-set-up.ts';
import { attempt, type Row } from './attempt.ts';
import type { Fault } from './fault.ts';
import { type FaultGround, prepareFaultGround } from './fault-ground.ts';

/**
 * Some faults have to crash a process during a certain phase. Their test fails once they have missed that phase this
 * many times.
 */
const MOST_MISSES = 4;

/**
 * Tries a fault on the shared set-up. If the test fails, or the fault leaves the set-up unusable, the next fault gets a
 * new set-up.
 */
export async function tryOnSharedGround(fault: Fault, ground: SharedSetUp<FaultGround>): Promise<Row> {
  for (let turn = 1; ; turn += 1) {
    let isSound = false;
    try {
      const row = await attempt(fault, await ground.get());
      isSound = row.verdict !== 'red' && fault.usesUp !== true;
      if (row.verdict !== 'missed' || turn === MOST_MISSES) return row;
    } finally {
      if (!isSound) await ground.discard();
    }
    countRepeat('a fault missed the moment at which it has to strike');
  }
}

export async function tryOnOwnGround(fault: Fault): Promise<Row> {
  const ground = await prepareFaultGround(fault);
  return attempt(fault, ground).finally(() => ground.close());
}

export function figuresOf(row: Row): string {
  const { layout, policy, acknowledged, lost, longestGapMs, reigns, wholeAfterMs } = row;
  return [
    `${layout} ${policy}: ${acknowledged} acknowledged`,
    `${lost} lost`,
    ...Object.entries(longestGapMs).map(([idc, ms]) => `gap in ${idc} ${ms} ms`),
    `new epochs ${reigns}`,
    wholeAfterMs === null ? 'never whole again' : `whole after ${wholeAfterMs} ms`,
  ].join(', ');
}
