/** An application that is only a service. */
import { type Application, applicationSchema } from '../../../../src/core/state/applications/application.ts';
import type { Service } from '../../../../src/core/state/applications/service.ts';

export const checkoutWith = (service: Service | undefined, serviceClass = 'S1'): Application =>
  applicationSchema.parse({
    cluster: 'default',
    name: 'checkout',
    owner: '',
    contact: '',
    businessLine: '',
    class: serviceClass,
    bounds: {},
    topics: [],
    consumerGroups: [],
    service,
    appliedWallMs: 0,
  });
