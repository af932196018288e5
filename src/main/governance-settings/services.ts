/** The section `governance.services` of the configuration file. */
import { z } from 'zod';
import { ranges } from '../config-values.ts';

export const servicesSection = z
  .strictObject({
    allowedRanges: ranges
      .default([])
      .describe(
        'The node accepts heartbeats of service hosts only from these addresses, and sends rules only to them. Give all nodes the same list.',
      ),
    natRanges: ranges
      .default([])
      .describe(
        'The addresses of NAT gateways and load balancers within `allowedRanges`. A heartbeat from one of them may change or remove the entry of a known host, which otherwise only that host itself may do.',
      ),
  })
  .prefault({})
  .describe('Which hosts of services may register through their Alibaba Sentinel client.');
