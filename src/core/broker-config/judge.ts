/** Judges a broker's values by the advice. A file and a running broker are judged alike. */

import { type Advice, adviceFor, advisedText, itemsOf, type Level, type SetUp } from './advised.ts';

export type WrongSetting = {
  readonly name: string;
  readonly level: Level;
  /** The value that is in effect. */
  readonly value: string;
  /** Null for the nodes' addresses if they are unknown. */
  readonly advised: string | null;
  readonly cost: string;
};

function listsAllNodes(value: string, { nodes }: SetUp): boolean {
  const listed = new Set(itemsOf(value, ';'));
  if (typeof nodes === 'number') return listed.size === nodes;
  return listed.size === new Set(nodes).size && nodes.every((node) => listed.has(node));
}

function isRight(advice: Advice, value: string, setUp: SetUp): boolean {
  if (advice.value === null) return listsAllNodes(value, setUp);
  return value === String(advice.value) || (advice.also?.holds(value, setUp) ?? false);
}

export const isRightValue = (setUp: SetUp, name: string, value: string): boolean =>
  adviceFor(setUp).every((advice) => advice.name !== name || isRight(advice, value, setUp));

function costOf({ cost, value: advised }: Advice, value: string): string {
  if (typeof cost === 'string') return cost;
  return Number(value) < Number(advised) ? cost.lower : cost.higher;
}

/** `valueFor` gives the value that is in effect at the broker. */
export function wrongSettings(setUp: SetUp, valueFor: (advice: Advice) => string): WrongSetting[] {
  return adviceFor(setUp).flatMap((advice) => {
    const value = valueFor(advice);
    if (advice.use === 'unchecked' || isRight(advice, value, setUp)) return [];
    const advised = advice.correct?.(value) ?? advisedText(advice, setUp);
    return { name: advice.name, level: advice.level, value, advised, cost: costOf(advice, value) };
  });
}

/** Completes a sentence about a wrong setting, such as "Set it to 2". */
export function correctionText({ advised }: WrongSetting): string {
  if (advised === null) return 'List every node there, and no other server';
  return advised === '' ? 'Leave it empty' : `Set it to ${advised}`;
}
