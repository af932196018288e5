/**
 * Opens a tier whose admins' tokens are all lost. `access.recoveryToken` becomes a token once a majority of the voters
 * has it in its configuration. So root on one node is not enough. A process adds the token only once, so that it can be
 * revoked.
 */
import { hash } from 'node:crypto';
import type { NodeApi } from '../../core/node/node-api.ts';
import type { ClockPort } from '../../core/node/ports.ts';
import type { NodeName } from '../../core/primitives/identifiers.ts';
import { findToken } from '../../core/state/tier/tokens.ts';
import type { Logger } from '../../platform/logger.ts';

export const RECOVERY_SETTING = 'access.recoveryToken';
const LOOK_EVERY_MS = 500;

type Ports = {
  readonly nodeApi: Pick<NodeApi, 'state' | 'isCurrent' | 'submit'>;
  readonly nodesSharing: (setting: string) => readonly NodeName[];
  readonly clock: ClockPort;
  readonly logger: Pick<Logger, 'warn'>;
};

export function recoverToken(
  token: string,
  { nodeApi, nodesSharing, clock, logger }: Ports,
): { close(): Promise<void> } {
  const sha256 = hash('sha256', token);
  const look = (): void => {
    const { tokens, members } = nodeApi.state();
    if (!nodeApi.isCurrent()) return;
    const known = findToken(tokens, sha256);
    if (known !== null) {
      clearInterval(timer);
      logger.warn(
        { event: 'token.recovered' },
        `${RECOVERY_SETTING} is the token ${known.id}; remove the setting`,
      );
      return;
    }
    const voters = [...members.values()].filter(({ isLearner }) => !isLearner).map(({ name }) => name);
    const asking = nodesSharing(RECOVERY_SETTING).filter((node) => voters.includes(node));
    if (2 * asking.length <= voters.length) return;
    // The name follows from the token, so the proposals of several nodes add it only once.
    const id = `recovered-${hash('sha256', sha256).slice(0, 8)}`;
    const recoveredBy = `root of ${asking.toSorted().join(', ')}`;
    const record = { id, sha256, role: 'operator', createdWallMs: clock.now().wallMs } as const;
    void nodeApi.submit({ type: 'propose', command: { type: 'token.add', token: record, recoveredBy } });
  };
  const timer = setInterval(look, LOOK_EVERY_MS).unref();
  return { close: async () => clearInterval(timer) };
}
