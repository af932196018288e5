/** The one change that a node makes without a majority: it lets a master take writes although slaves are missing. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { commandFor } from '../../core/primitives/command-line.ts';
import { accepted, refused } from '../../core/primitives/refusal.ts';
import { accountsOf } from '../../core/state/groups/accounts.ts';
import { masterOf } from '../../core/state/queries.ts';
import { keyOf, requireGroup, serveBody } from '../endpoint.ts';
import { requireServers } from './group-access.ts';

export const groupLiftFence = serveBody(
  ENDPOINTS.groupLiftFence,
  async ({ parameters, query, body, by, ports }) => {
    const { nodeApi, clock } = ports;
    const found = requireGroup(nodeApi.state(), keyOf(query, parameters.group));
    if (!found.ok) return found;
    const servers = requireServers(ports);
    if (!servers.ok) return servers;
    const group = found.value;
    const { key } = group;
    if (nodeApi.isCurrent()) {
      const instead = commandFor(group, 'group set', { 'time-fence': 'off' });
      return refused(
        'invalidRequest',
        `The nodes have a majority, and would restore the fence. Run: ${instead}`,
      );
    }
    if (group.kind !== 'redis' || group.watchOnly)
      return refused('invalidRequest', `pollux sets no time fence in ${key}.`);
    const master = masterOf(group);
    if (group.phase.kind !== 'active' || master?.incarnation == null)
      return refused(
        'notActive',
        `${key} was between two masters when the majority was lost. See docs/guides/break-glass.md.`,
      );
    const accounts = accountsOf(nodeApi.state(), group, master.id);
    const target = { group: key, replica: master.id, address: master.endpoints.client, accounts };
    const fence = await servers.value.liftTimeFence(target, master.incarnation, body.unsafe);
    if (!fence.ok) return fence;
    const { node } = nodeApi.status();
    const answer = {
      node,
      master: master.id,
      ...fence.value,
      lifted: body.unsafe && fence.value.minimumSlaves > 0,
    };
    if (!answer.lifted) return accepted(answer);
    const detail = `${node} had no majority, and lifted the time fence of ${master.id} in epoch ${group.epoch}`;
    const recorded = await servers.value.recordLater({
      type: 'history.noteFenceLifted',
      key,
      by,
      detail,
      wallMs: clock.now().wallMs,
    });
    return accepted({ ...answer, ...(!recorded.ok && { notRecorded: recorded.refusal.message }) });
  },
);
