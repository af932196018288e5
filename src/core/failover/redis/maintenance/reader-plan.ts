/**
 * Finds the readers of a group's servers (replicas, backups and exporters that are not members), and says in the plan
 * how an adoption affects them.
 */

import type { GroupDeclaration, GroupPlan, PlanFinding } from '../../../leader/requests.ts';
import { splitAddress } from '../../../primitives/address.ts';
import { commandFor } from '../../../primitives/command-line.ts';
import { groupKey, type ReplicaId } from '../../../primitives/identifiers.ts';
import { LIMITS } from '../../../primitives/limits.ts';
import type { Command } from '../../../state/command.ts';
import { addressesOf } from '../../../state/groups/declare.ts';
import type { DeclaredReader, MetadataState } from '../../../state/state.ts';

type Declared = Pick<GroupDeclaration, 'cluster' | 'name' | 'replicas'>;
type Follower = { readonly address: string; readonly upstream: ReplicaId };

const portOf = (address: string): string => splitAddress(address).port;

/** Replicas that are attached to a declared server, and are not declared themselves. */
function outsidersOf({ replicas }: Declared, { servers }: GroupPlan): readonly Follower[] {
  const followers = servers.flatMap(({ replica, inspection }) =>
    (inspection?.audience?.followers ?? []).map((address) => ({ address, upstream: replica })),
  );
  const take = (matches: (address: string) => boolean): boolean => {
    const position = followers.findIndex(({ address }) => matches(address));
    if (position >= 0) followers.splice(position, 1);
    return position >= 0;
  };
  const unlisted: string[] = [];
  for (const { id, endpoints } of replicas) {
    const inspection = servers.find(({ replica }) => replica === id)?.inspection;
    const own = inspection?.audience?.announcedAs ?? endpoints.replication;
    const isIt = (address: string): boolean =>
      address === own || addressesOf(endpoints).includes(address.toLowerCase());
    const follows = inspection?.report.follows;
    // A replica that gets its snapshot on a second connection is listed twice.
    if (take(isIt)) take(isIt);
    else if (follows?.linkUp === true || follows?.syncing === true) unlisted.push(own);
  }
  // Behind NAT a declared slave is listed under another host. It is recognised by its port, and if that is ambiguous,
  // all candidates are reported.
  return followers.filter(({ address }) => {
    const hasPort = (other: string): boolean => portOf(other) === portOf(address);
    return followers.filter((one) => hasPort(one.address)).length > unlisted.filter(hasPort).length;
  });
}

/**
 * Describes a replica that is not a member as a reader. Port 0 means a program that only reads the replication stream,
 * and has no listener of its own.
 */
function readerAt(address: string): DeclaredReader {
  const name = address
    .replace(/[^\w.]+/g, '-')
    .slice(-LIMITS.readerNameCharacters)
    .replace(/^-/, '');
  const unset = { sealedPassword: null, sealedOrigin: null };
  return portOf(address) === '0'
    ? { name, role: 'stream', address: null, ...unset }
    : { name, role: 'replica', address, ...unset };
}

/** The command that gives a reader a password. */
export const readerAddCommand = (
  group: Pick<Declared, 'cluster' | 'name'>,
  { name, role, address }: Pick<DeclaredReader, 'name' | 'role' | 'address'>,
): string =>
  commandFor(group, 'group reader add', name, address === null ? { [role]: true } : { replica: address }, {
    out: 'FILE',
  });

/** The readers that the state already has for this group. A watch-only group may have some before its adoption. */
const declaredReaders = (state: MetadataState, { cluster, name }: Declared): readonly DeclaredReader[] =>
  state.groups.get(groupKey(cluster, name))?.readers ?? [];

function newReaders(
  state: MetadataState,
  declaration: Declared,
  outsiders: readonly Follower[],
): readonly DeclaredReader[] {
  const known = declaredReaders(state, declaration);
  return [...new Set(outsiders.map(({ address }) => address))]
    .map(readerAt)
    .filter(
      ({ name, address }) =>
        !known.some((one) => one.name === name || (address !== null && one.address === address)),
    );
}

function outsiderText(state: MetadataState, declaration: Declared, address: string): string {
  const reader =
    declaredReaders(state, declaration).find((one) => one.address === address) ?? readerAt(address);
  const command = readerAddCommand(declaration, reader);
  const who =
    reader.role === 'replica' ? `The replica ${address}` : `A program on ${splitAddress(address).host}`;
  const found = `${who} replicates from it and is no member.`;
  if (reader.role === 'stream')
    return `${found} It will be cut off, with an alert, until it reads from a slave with an account of its own: ${command}`;
  const login =
    reader.sealedPassword === null
      ? ` If it asks for a password, it is cut off, with an alert, until you run: ${command}`
      : '';
  return `${found} It goes on as reader ${reader.name}: pollux sets its masteruser and masterauth, and keeps it attached to a slave.${login}`;
}

function visitorWarnings(declaration: Declared, { servers }: GroupPlan): readonly PlanFinding[] {
  const warn = (
    sign: 'isBackedUp' | 'isMonitored',
    code: string,
    text: (where: string) => string,
  ): PlanFinding[] => {
    const ids = servers
      .filter(({ inspection }) => inspection?.audience?.[sign] === true)
      .map(({ replica }) => replica);
    return ids.length === 0 ? [] : [{ replica: null, code, message: text(ids.join(', ')) }];
  };
  const add = (name: string, role: DeclaredReader['role']): string =>
    readerAddCommand(declaration, { name, role, address: null });
  return [
    ...warn(
      'isBackedUp',
      'backups',
      (where) =>
        `SYNC, BGSAVE or SAVE has run on ${where}, as for a backup. Every user loses SYNC (redis-cli --rdb), and default loses the other two. Take backups from a slave, with an account of their own: ${add('backup', 'stream')}`,
    ),
    ...warn(
      'isMonitored',
      'exporter',
      (where) =>
        `An exporter seems to read ${where}. As default it goes on, but without CONFIG GET. Another user keeps CONFIG GET, and can then read a slave's replication password. For an account without that right: ${add('metrics', 'exporter')}`,
    ),
  ];
}

/** Adds the warnings about readers to a plan. A slave may have replicas of its own if all of them become readers. */
export function withReaders(state: MetadataState, declaration: Declared, plan: GroupPlan): GroupPlan {
  const outsiders = outsidersOf(declaration, plan);
  const feedsOnlyReaders = (id: ReplicaId | null): boolean =>
    plan.servers.find(({ replica }) => replica === id)?.inspection?.report.connectedSlaves ===
    outsiders.filter(({ upstream }) => upstream === id).length;
  const problems = plan.problems.filter(
    ({ code, replica }) => code !== 'chained' || !feedsOnlyReaders(replica),
  );
  const count = declaredReaders(state, declaration).length + newReaders(state, declaration, outsiders).length;
  if (count > LIMITS.readersPerGroup) {
    const message = `${count} readers were found, and a group has at most ${LIMITS.readersPerGroup}. Let some of them follow another reader`;
    problems.push({ replica: null, code: 'tooManyReaders', message });
  }
  const warnings = [
    ...plan.warnings,
    ...outsiders.map(({ address, upstream }) => ({
      replica: upstream,
      code: 'outsideReplica',
      message: outsiderText(state, declaration, address),
    })),
    ...visitorWarnings(declaration, plan),
  ];
  return { ...plan, fit: problems.length === 0, problems, warnings };
}

/**
 * The commands that register the readers found in preflight. They are proposed right after the group's declaration, so
 * that no reader is disconnected without an alert.
 */
export const readerCommands = (
  state: MetadataState,
  declaration: Declared,
  plan: GroupPlan,
  wallMs: number,
): readonly Command[] =>
  newReaders(state, declaration, outsidersOf(declaration, plan)).map((reader) => ({
    type: 'reader.set',
    key: groupKey(declaration.cluster, declaration.name),
    reader,
    by: 'pollux',
    wallMs,
  }));
