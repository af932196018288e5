/** Brokers that register by heartbeat speak a protocol of their own, so the SDK uses only a topic's other groups. */
import type { RouteGroup } from '../../../../contract/routes.ts';
import type { Refusal } from '../../../../core/primitives/refusal.ts';

export const isHeartbeatGroup = ({ kind }: RouteGroup): boolean => kind !== undefined;

export const heartbeatGroupRefusal = (verb: 'read' | 'write to', topic: string, group: string): Refusal => ({
  code: 'invalidRequest',
  message:
    `The SDK cannot ${verb} topic ${topic} in broker group ${group}, whose brokers register by heartbeat and speak a ` +
    "protocol of their own. Use that broker's client, with the master that the route names.",
});
