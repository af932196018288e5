/** `pollux replica`: single servers of a group. */
import { subcommands } from '../register.ts';
import { replicaRelease } from './forced-failover.ts';

export const replica = subcommands(replicaRelease);
