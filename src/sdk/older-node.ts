/** What the admin client adds to a failure that a node of an unsupported release would cause. */
import type { Refusal } from '../core/primitives/refusal.ts';

export const UPGRADE_STEP =
  "The node may run a release before 0.6.0. 'pollux tier upgrade' shows each node's release, and docs/guides/upgrade.md says how to upgrade it.";

const MISSING_ENDPOINT: readonly string[] = ['unknownPath', 'methodNotAllowed'];

/** Adds the upgrade step to a refusal that says that the node lacks the endpoint. */
export const withUpgradeStep = (refusal: Refusal): Refusal =>
  MISSING_ENDPOINT.includes(refusal.code)
    ? { ...refusal, message: `${refusal.message} ${UPGRADE_STEP}` }
    : refusal;
