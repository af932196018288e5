/** Pauses of automation, which the interface calls stops: list, add, resume. */

import type { z } from 'zod';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { StopAnswer, stopScopeSchema } from '../../contract/stops.ts';
import { unreachable } from '../../core/primitives/assert.ts';
import { keyParts, siteName } from '../../core/primitives/identifiers.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import type { AutomaticStop, StopScope } from '../../core/state/state.ts';
import { keyOf, propose, serve, serveBody } from '../endpoint.ts';

export const scopeView = (scope: StopScope): StopAnswer['scope'] =>
  scope.kind === 'group' ? { kind: 'group', ...keyParts(scope.group) } : scope;

export const stopView = (stop: AutomaticStop): StopAnswer => ({
  scope: scopeView(stop.scope),
  by: stop.by,
  reason: stop.reason,
  sinceWallMs: stop.sinceWallMs,
  untilWallMs: stop.untilWallMs,
});

function scopeOf(query: { readonly cluster: string }, scope: z.output<typeof stopScopeSchema>): StopScope {
  switch (scope.kind) {
    case 'all':
      return { kind: 'all' };
    case 'idc':
      return { kind: 'idc', site: siteName(scope.site) };
    case 'group':
      return { kind: 'group', group: keyOf(query, scope.group) };
    default:
      return unreachable(scope);
  }
}

export const stopList = serve(ENDPOINTS.stopList, ({ ports: { nodeApi } }) =>
  accepted({ stops: nodeApi.state().stops.map(stopView) }),
);

export const stopAdd = serveBody(ENDPOINTS.stopAdd, ({ query, body, by, ports }) => {
  const { wallMs } = ports.clock.now();
  const stop = {
    scope: scopeOf(query, body.scope),
    by,
    reason: body.reason,
    sinceWallMs: wallMs,
    untilWallMs: body.forMs === undefined ? null : wallMs + body.forMs,
  };
  return propose(ports, { type: 'automatic.stop', stop }, 'stop');
});

export const stopResume = serveBody(ENDPOINTS.stopResume, ({ query, body, by, ports }) => {
  const { wallMs } = ports.clock.now();
  return propose(ports, { type: 'automatic.resume', scope: scopeOf(query, body.scope), by, wallMs });
});
