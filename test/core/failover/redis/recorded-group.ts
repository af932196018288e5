/** An adopted group at the current feature level. Its fake servers have users that may be included. */
import assert from 'node:assert/strict';
import type { ControlRequest } from '../../../../src/core/promotion/control.ts';
import { addRequest, GroupTier } from './adopted-group.ts';
import { A2, B1 } from './fake-servers.ts';

/** `requests` are those since the group has settled. A server shows its record only until then. */
export function recordedGroup(): { readonly tier: GroupTier; readonly requests: ControlRequest[] } {
  const tier = new GroupTier();
  tier.control = (request, node) => {
    const outcome = tier.servers.control(request, node);
    if (outcome.kind !== 'inspected') return outcome;
    const { replica } = request.target;
    const asFound = {
      replica,
      incarnation: null,
      follows: null,
      wasFenced: false,
      mayIncludeUsers: true,
      settings: [],
      users: [],
      login: `login of ${replica}`,
    };
    return { ...outcome, inspection: { ...outcome.inspection, asFound } };
  };
  assert.ok(tier.ask(addRequest()).ok);
  tier.settled(1, [A2, B1]);
  tier.tier.run(3_000);
  const requests: ControlRequest[] = [];
  tier.control = (request, node) => {
    requests.push(request);
    return tier.servers.control(request, node);
  };
  return { tier, requests };
}
