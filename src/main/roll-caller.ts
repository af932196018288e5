/** The credentials with which a command that runs beside a node calls nodes at their peer port. */
import type { NodeName } from '../core/primitives/identifiers.ts';
import { createLogger } from '../platform/logger.ts';
import type { RollCaller } from '../platform/peers/roll-call.ts';
import type { Configuration } from './config.ts';
import { secretOf } from './operator-token.ts';
import { nodeTlsOf } from './security/settings.ts';

export const rollCallerOf = (configuration: Configuration, self: NodeName): RollCaller => ({
  self,
  secret: secretOf(configuration, configuration.peerSecret, 'peerSecret'),
  tls: nodeTlsOf(configuration).peer,
  logger: createLogger({ level: 'silent', node: self, to: { kind: 'stderr' } }),
});
