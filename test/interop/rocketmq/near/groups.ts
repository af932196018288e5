/** The consumer groups that run side by side in one story. */
import type { GroupPlan } from './fleet.ts';

const A = ['idc-a', 'library'] as const;
const B = ['idc-b', 'library'] as const;

/** Names begin with the topic, because a broker remembers the subscriptions of a group. */
export const fourGroups = (topic: string): readonly GroupPlan[] => [
  { name: `${topic}-one-idc`, members: [B, B] },
  { name: `${topic}-one-and-one`, members: [A, B] },
  { name: `${topic}-three-and-one`, members: [A, A, A, B] },
  { name: `${topic}-mixed`, members: [A, B, ['idc-a', 'stock'], ['idc-b', 'stock']] },
];
