/** Every bug that is planted; the simulation has to find each. */

import { ACCESS_MUTANTS } from './access-mutants.ts';
import { ALERT_MUTANTS } from './alert-mutants.ts';
import { CLOCK_MUTANTS } from './clock-mutants.ts';
import { COMMAND_MUTANTS } from './command-mutants.ts';
import { CONSENSUS_MUTANTS } from './consensus-mutants.ts';
import { CONSUMER_MUTANTS } from './consumer-mutants.ts';
import { DETECTION_MUTANTS } from './detection-mutants.ts';
import { DISCOVERY_MUTANTS } from './discovery-mutants.ts';
import { FAILOVER_MUTANTS } from './failover-mutants.ts';
import { HEARTBEAT_MUTANTS } from './heartbeat-mutants.ts';
import { IDENTITY_MUTANTS } from './identity-mutants.ts';
import { LINK_MUTANTS } from './link-mutants.ts';
import { MEMBER_MUTANTS } from './member-mutants.ts';
import { MOVE_MUTANTS } from './move-mutants.ts';
import type { Mutant } from './mutant.ts';
import { NODE_MUTANTS } from './node-mutants.ts';
import { OVERLOAD_MUTANTS } from './overload-mutants.ts';
import { PROGRESS_MUTANTS } from './progress-mutants.ts';
import { RECOVERY_MUTANTS } from './recovery-mutants.ts';
import { RESTART_MUTANTS } from './restart-mutants.ts';
import { ROTATION_MUTANTS } from './rotation-mutants.ts';
import { SERVER_CHANGE_MUTANTS } from './server-change-mutants.ts';
import { STATUS_MUTANTS } from './status-mutants.ts';

export const MUTANTS: readonly Mutant[] = [
  ...CONSENSUS_MUTANTS,
  ...MEMBER_MUTANTS,
  ...FAILOVER_MUTANTS,
  ...CLOCK_MUTANTS,
  ...MOVE_MUTANTS,
  ...ROTATION_MUTANTS,
  ...DETECTION_MUTANTS,
  ...OVERLOAD_MUTANTS,
  ...STATUS_MUTANTS,
  ...ALERT_MUTANTS,
  ...PROGRESS_MUTANTS,
  ...NODE_MUTANTS,
  ...DISCOVERY_MUTANTS,
  ...COMMAND_MUTANTS,
  ...IDENTITY_MUTANTS,
  ...RECOVERY_MUTANTS,
  ...ACCESS_MUTANTS,
  ...RESTART_MUTANTS,
  ...SERVER_CHANGE_MUTANTS,
  ...LINK_MUTANTS,
  ...CONSUMER_MUTANTS,
  ...HEARTBEAT_MUTANTS,
];
