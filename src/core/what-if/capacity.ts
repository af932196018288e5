/**
 * Whether an IDC can carry the write load of the masters that it would have after a failure. Rates are bytes a second
 * in the masters' replication streams.
 */

import type { WhatIfAnswer } from '../../contract/what-if.ts';
import { commandLine } from '../primitives/command-line.ts';
import type { SiteName } from '../primitives/identifiers.ts';
import { sizeText } from '../primitives/size-text.ts';

export type Capacity = {
  readonly declaredBytesPerSecond: number | null;
  /** The IDC's highest mean write rate over a minute that the node has seen. */
  readonly provenBytesPerSecond: number | null;
};

/** The number of an IDC's masters, and the sum of their write rates as far as those are measured. */
export type Load = { masters: number; unmeasured: number; bytesPerSecond: number };

export type IdcLoad = WhatIfAnswer['idcs'][number];

const rateText = (bytesPerSecond: number): string => `${sizeText(bytesPerSecond)}/s`;

const rateOf = ({ masters, unmeasured, bytesPerSecond }: Load): number | null =>
  masters > 0 && unmeasured === masters ? null : bytesPerSecond;

/**
 * Whether the IDC can carry the load, with a sentence that says why. A declared capacity takes precedence over the
 * measured one. A rate above the highest one measured gives `unknown`, not `no`.
 */
function judgeLoad(
  idc: SiteName,
  after: Load,
  gains: boolean,
  capacity: Capacity,
): [IdcLoad['carries'], string] {
  const { declaredBytesPerSecond: declared, provenBytesPerSecond: proven } = capacity;
  if (!gains) return ['yes', `${idc} gets no further master.`];
  const needed = after.bytesPerSecond;
  const carries = `${idc} would carry ${after.unmeasured > 0 ? 'at least ' : ''}${rateText(needed)}`;
  if (declared !== null && needed > declared)
    return ['no', `${carries}, more than the ${rateText(declared)} that are declared.`];
  if (after.unmeasured > 0)
    return [
      'unknown',
      `The rate of ${after.unmeasured} of the ${after.masters} masters in ${idc} is not measured yet.`,
    ];
  if (declared !== null)
    return [
      'yes',
      `${carries}, ${Math.round((100 * needed) / declared)} % of the ${rateText(declared)} that are declared.`,
    ];
  if (proven !== null && needed <= proven)
    return ['yes', `${carries}, and has carried ${rateText(proven)} for a minute.`];
  const seen =
    proven === null
      ? 'No rate has been measured there for a full minute yet'
      : `The most that it has carried is ${rateText(proven)}`;
  return [
    'unknown',
    `${carries}. ${seen}; '${commandLine('idc capacity', [idc, 'RATE'])}' declares what it can carry.`,
  ];
}

/**
 * An IDC's load before and after the failure, and whether it can carry it. `gains`: the failure moves at least one
 * master there.
 */
export function idcLoad(idc: SiteName, now: Load, after: Load, gains: boolean, capacity: Capacity): IdcLoad {
  const [carries, detail] = judgeLoad(idc, after, gains, capacity);
  return {
    idc,
    masters: now.masters,
    mastersAfter: after.masters,
    bytesPerSecond: rateOf(now),
    bytesPerSecondAfter: rateOf(after),
    ...capacity,
    carries,
    detail,
  };
}
