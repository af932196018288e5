/** Readers of a group: list, add, remove. This node encrypts a password before it forwards it. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { GroupKey } from '../../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { MAKE_SECRET_COMMAND, weaknessOfToken } from '../../core/primitives/secret-strength.ts';
import { POINTER_USER, readerPurpose, readerUser } from '../../core/state/groups/readers.ts';
import { activeSyncSet } from '../../core/state/queries.ts';
import {
  checkSteeringSecret,
  type HttpListenerPorts,
  keyOf,
  propose,
  requireGroup,
  serve,
  serveBody,
  withFieldNamed,
} from '../endpoint.ts';

export const readerList = serve(ENDPOINTS.readerList, ({ parameters, query, ports: { nodeApi } }) => {
  const found = requireGroup(nodeApi.state(), keyOf(query, parameters.group));
  if (!found.ok) return found;
  const group = found.value;
  const alerts = nodeApi.alerts().filter((alert) => alert.subject.group === group.key);
  const members =
    group.phase.kind === 'active' && !group.watchOnly ? (activeSyncSet(group)?.members ?? []) : [];
  return accepted({
    readers: (group.readers ?? []).map(({ name, role, address }) => {
      const user = readerUser({ name, role });
      return {
        name,
        role,
        user,
        address,
        alert: alerts.find(({ subject }) => subject.server === user)?.message ?? null,
      };
    }),
    sources: group.replicas
      .filter(({ id }) => members.some(({ replica }) => replica === id))
      .map(({ endpoints }) => endpoints.announced ?? endpoints.client),
  });
});

function sealPassword({ seal }: HttpListenerPorts, key: GroupKey, password: string | null): Result<string> {
  const weakness = password === null ? 'is missing' : weaknessOfToken(password);
  if (password === null || weakness !== null)
    return refused('invalidRequest', `The password ${weakness}; \`${MAKE_SECRET_COMMAND}\` makes one.`, {
      field: 'password',
    });
  return seal === undefined
    ? refused('invalidRequest', 'This node has no redis.steeringSecret to encrypt the password with.')
    : accepted(seal(readerPurpose(key), password));
}

export const readerAdd = serveBody(ENDPOINTS.readerAdd, async ({ parameters, query, body, by, ports }) => {
  const key = keyOf(query, parameters.group);
  const { password, ...declared } = body;
  const sealable = checkSteeringSecret(ports);
  if (!sealable.ok) return sealable;
  const sealed =
    declared.role === 'replica' && password === null ? accepted(null) : sealPassword(ports, key, password);
  if (!sealed.ok) return sealed;
  const reader = { ...declared, sealedPassword: sealed.value, sealedOrigin: null };
  const { wallMs } = ports.clock.now();
  const added = withFieldNamed(
    await propose(ports, { type: 'reader.set', key, reader, by, wallMs }, 'reader'),
    'key',
    'group',
  );
  return added.ok ? accepted({ ...added.value, user: readerUser(reader), pointer: POINTER_USER }) : added;
});

export const readerRemove = serve(ENDPOINTS.readerRemove, async ({ parameters, query, by, ports }) => {
  const key = keyOf(query, parameters.group);
  const { wallMs } = ports.clock.now();
  return withFieldNamed(
    await propose(ports, { type: 'reader.remove', key, name: parameters.name, by, wallMs }),
    'key',
    'group',
  );
});
