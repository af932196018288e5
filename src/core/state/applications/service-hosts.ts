/**
 * The processes that run an Alibaba Sentinel client. They are replicated, because such a client sends its heartbeats only
 * to the first node of its list, and still has to get its rules while that node is down.
 */
import { z } from 'zod';
import { APPLICATION_LIMITS } from '../../primitives/applications.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import type { MutableMetadata } from '../state.ts';
import type { Replicated } from '../state-parts.ts';
import { serviceHostSchema } from './service.ts';

/** An address belongs to the process that has announced it last. */
const addSchema = z.strictObject({ type: z.literal('serviceHost.add'), host: serviceHostSchema });

function add({ serviceHosts }: MutableMetadata, { host }: Replicated<typeof addSchema>): Result<null> {
  const { serviceHosts: most, hostsPerService } = APPLICATION_LIMITS;
  const others = [...serviceHosts.values()].filter(({ address }) => address !== host.address);
  const siblings = others.filter(({ application }) => application === host.application);
  if (others.length >= most || siblings.length >= hostsPerService)
    return refused(
      'limitReached',
      `The tier keeps at most ${most} hosts, and ${hostsPerService} of one service.`,
    );
  serviceHosts.set(host.address, host);
  return accepted(null);
}

const removeSchema = z.strictObject({
  type: z.literal('serviceHost.remove'),
  address: serviceHostSchema.shape.address,
});

function remove(
  { serviceHosts }: MutableMetadata,
  { address }: Replicated<typeof removeSchema>,
): Result<null> {
  serviceHosts.delete(address);
  return accepted(null);
}

export const SERVICE_HOST_COMMANDS = [
  commandRule(addSchema, add, 'nothing'),
  commandRule(removeSchema, remove, 'nothing'),
] as const;
