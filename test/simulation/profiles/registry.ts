/** The kinds of run that there are. Each seed has one of them, by weight, unless one is asked for by name. */

import { must } from '../../../src/core/primitives/assert.ts';
import { recoveries } from '../recoveries/recovery-life.ts';
import { streamsOf } from '../world/streams.ts';
import { consensus } from './consensus.ts';
import { batches, consumers, queueChanges } from './consumers.ts';
import { detection } from './detection.ts';
import { failover } from './failover.ts';
import { heartbeats } from './heartbeats.ts';
import { members } from './members.ts';
import { outages } from './outages.ts';
import { overload } from './overload.ts';
import type { Profile } from './profile.ts';
import { renamedCommands } from './renamed-commands.ts';
import { rotations } from './rotations.ts';
import { serverChanges } from './server-changes.ts';
import { serverClocks } from './server-clocks.ts';
import { unlikeNodes } from './unlike-nodes.ts';

const PROFILES: readonly { readonly profile: Profile; readonly weight: number }[] = [
  { profile: consensus, weight: 1.78125 },
  { profile: recoveries, weight: 0.0625 },
  { profile: outages, weight: 0.125 },
  { profile: overload, weight: 0.0625 },
  { profile: heartbeats, weight: 0.125 },
  { profile: members, weight: 0.5 },
  { profile: queueChanges, weight: 0.0625 },
  { profile: rotations, weight: 0.03125 },
  { profile: consumers, weight: 0.1875 },
  { profile: batches, weight: 0.0625 },
  { profile: failover, weight: 0.625 },
  { profile: serverChanges, weight: 0.125 },
  { profile: detection, weight: 0.125 },
  { profile: serverClocks, weight: 0.0625 },
  { profile: unlikeNodes, weight: 0.03125 },
  { profile: renamedCommands, weight: 0.03125 },
];

export const profileNames: readonly string[] = PROFILES.map(({ profile }) => profile.name);

export const profileNamed = (name: string): Profile | null =>
  PROFILES.find(({ profile }) => profile.name === name)?.profile ?? null;

export function profileOf(seed: number): Profile {
  const total = PROFILES.reduce((sum, { weight }) => sum + weight, 0);
  let left = streamsOf(seed)('profile').next() * total;
  const chosen = PROFILES.find(({ weight }) => {
    left -= weight;
    return left < 0;
  });
  return must(chosen, 'the weights cover every draw').profile;
}
