/** The section `governance.services` of the configuration file. */
import { z } from 'zod';
import { ranges } from '../config-values.ts';

export const servicesSection = z
  .strictObject({
    allowedRanges: ranges
      .default([])
      .describe(
        'The only addresses whose heartbeats this node takes, and to which it sends rules. Give all nodes the same list.',
      ),
  })
  .prefault({})
  .describe('The Alibaba Sentinel clients of services.');
