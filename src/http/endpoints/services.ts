/** Services: resolve one, show its traffic, and change its rules. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { clusterName, consumerGroupName } from '../../core/primitives/identifiers.ts';
import { accepted, refused } from '../../core/primitives/refusal.ts';
import { addressesFor } from '../../core/routing/service-addresses.ts';
import { requireApplication } from '../../core/state/applications/commands.ts';
import { checkRulesAct, findByName } from '../../core/state/applications/service-checks.ts';
import { propose, requireIdc, serve, serveBody } from '../endpoint.ts';

export const serviceGet = serve(ENDPOINTS.serviceGet, ({ parameters, query, caller, address, ports }) => {
  const state = ports.nodeApi.state();
  const found = requireApplication(state, query.cluster, parameters.application);
  if (!found.ok) return found;
  const lanes = found.value.service?.lanes;
  if (lanes === undefined)
    return refused(
      'unknownApplication',
      `The file of ${parameters.application} names no addresses under service.lanes.`,
      { field: 'application' },
    );
  const known = query.idc === undefined ? found : requireIdc(state, query.idc, 'idc');
  if (!known.ok) return known;
  const [scope = '', ...further] = caller?.grant.scope ?? [];
  const ofToken = further.length === 0 ? state.applications.get(scope) : undefined;
  const calling = query.caller === undefined ? ofToken : findByName(state, query.cluster, query.caller);
  const idc = query.idc ?? ports.idcOfAddress(address);
  return accepted({ ...addressesFor(state, lanes, { serviceClass: calling?.class ?? null, idc }), idc });
});

export const serviceTraffic = serve(
  ENDPOINTS.serviceTraffic,
  ({ parameters, query: { cluster, ...chosen }, ports }) => {
    const found = requireApplication(ports.nodeApi.state(), cluster, parameters.application);
    return found.ok
      ? ports.governance.view('serviceTraffic', {
          application: `${cluster}/${parameters.application}`,
          ...chosen,
        })
      : found;
  },
);

export const serviceRulesSet = serveBody(
  ENDPOINTS.serviceRulesSet,
  ({ parameters, query, body, by, ports }) => {
    const checked = checkRulesAct(body);
    if (!checked.ok) return checked;
    return propose(ports, {
      type: 'application.setRules',
      cluster: clusterName(query.cluster),
      name: consumerGroupName(parameters.application),
      ...body,
      by,
      wallMs: ports.clock.now().wallMs,
    });
  },
);
