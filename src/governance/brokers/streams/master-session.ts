/**
 * A connection to the master of a managed group, as the user that may access the keys `pollux:*`. pollux creates
 * that user in memory, and only on the process that its state names as the current master. A server without keys
 * does not get the user.
 */

import type { ConnectionOptions } from 'node:tls';
import { z } from 'zod';
import type { NodeApi, NodeStatus } from '../../../core/node/node-api.ts';
import type { ClockPort } from '../../../core/node/ports.ts';
import type { GroupKey } from '../../../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import { masterOfCurrentEpoch, writeTermsOf } from '../../../core/routing/route.ts';
import { OWN_ACCOUNTS } from '../../../core/state/groups/accounts.ts';
import type { BrokerGroup, MetadataState, Replica } from '../../../core/state/state.ts';
import type { TopicState } from '../../../core/state/topic-view.ts';
import { derivePassword, KEEPER_USER, STREAMS_USER, streamsRules } from '../../../redis/access-rules.ts';
import type { OpenConnection, RedisCommand, RedisConnection } from '../../../redis/connections.ts';
import { tlsOf } from '../../../redis/group-access.ts';
import { type InfoFields, parseInfo } from '../../../redis/info-report.ts';
import { REDIS_LIMITS } from '../../../redis/limits.ts';
import { type CallFailure, RENAME_ADVICE } from '../../../redis/outcome.ts';
import { otherTierMarks } from '../../../redis/tier-mark.ts';
import { STREAM_LIMITS } from './limits.ts';

export type MasterAccessSettings = {
  readonly steeringSecret: string;
  readonly tls: ConnectionOptions | null;
};
export type AccessPorts = {
  readonly nodeApi: Pick<NodeApi, 'isCurrent'> & {
    state(): TopicState;
    status(): Pick<NodeStatus, 'node' | 'role' | 'term'>;
  };
  readonly clock: ClockPort;
  readonly openConnection: OpenConnection;
};

/**
 * The part of the node API that this connection needs. A job has only a slice of the state.
 */
export type SessionPorts = Omit<AccessPorts, 'nodeApi'> & {
  readonly nodeApi: Pick<NodeApi, 'isCurrent'> & {
    state(): Pick<MetadataState, 'tierId' | 'groups'>;
    status(): Pick<NodeStatus, 'node'>;
  };
};

export const integerReply = z.number();
export const bytesReply = z.string().transform((text) => Buffer.from(text, 'latin1'));
export const textReply = bytesReply.transform(String);
export const entryIdReply = z.string().regex(/^\d{1,20}-\d{1,20}$/);
const timeReply = z
  .tuple([z.coerce.number(), z.coerce.number()])
  .transform(([seconds, microseconds]) => seconds * 1_000 + Math.floor(microseconds / 1_000));

/** When an entry was written, by its master's clock. */
export const wallMsOf = (entryId: string): number => Number.parseInt(entryId, 10);

/** All values, or the first refusal. */
export async function allOf<Value>(work: readonly Promise<Result<Value>>[]): Promise<Result<Value[]>> {
  const values: Value[] = [];
  for (const result of await Promise.all(work)) {
    if (!result.ok) return result;
    values.push(result.value);
  }
  return accepted(values);
}

/**
 * Scripts are sent in full, not by EVALSHA. A NOSCRIPT error would be counted as an application's error after
 * a planned move.
 */
export const script = (source: string, keys: readonly string[], values: readonly string[]): RedisCommand => [
  'EVAL',
  source,
  String(keys.length),
  ...keys,
  ...values,
];

type EpochRecord = { readonly group: BrokerGroup; readonly master: Replica };

const notActive = (key: GroupKey): Result<never> =>
  refused('notActive', `${key} has no master at the moment, or is changing it. Try again shortly.`);

function refusalOf(
  { nodeApi }: SessionPorts,
  { group, master }: EpochRecord,
  { kind, detail }: CallFailure,
): Result<never> {
  const server = `${master.id}, the master of ${group.name}`;
  if (kind !== 'answeredError')
    return refused('brokerUnreachable', `${nodeApi.status().node} gets no answer from ${server}: ${detail}.`);
  if (/\bOOM\b/.test(detail))
    return refused('brokerFull', `The memory of ${server}, is full. For what to do, run \`pollux status\`.`);
  const advice = /unknown (Redis )?command/i.test(detail) ? ` ${RENAME_ADVICE}.` : '';
  return refused('brokerRefused', `${server}, refuses ${detail.replace(/\.$/, '')}.${advice}`);
}

export class MasterSession {
  readonly #ports: SessionPorts;
  readonly #epochRecord: EpochRecord;
  readonly #connection: RedisConnection;
  readonly #password: string;
  #hasKeys = false;

  private constructor(
    ports: SessionPorts,
    epochRecord: EpochRecord,
    connection: RedisConnection,
    password: string,
  ) {
    this.#ports = ports;
    this.#epochRecord = epochRecord;
    this.#connection = connection;
    this.#password = password;
  }

  /** Connects to the group's master. Call {@link MasterSession.look} on the session before any other method. */
  static async open(
    settings: MasterAccessSettings,
    ports: SessionPorts,
    key: GroupKey,
  ): Promise<Result<MasterSession>> {
    const group = ports.nodeApi.state().groups.get(key);
    const master = group === undefined ? null : masterOfCurrentEpoch(group);
    if (group === undefined || master === null) return notActive(key);
    const scope = { group: key, replica: master.id, version: OWN_ACCOUNTS } as const;
    const passwordOf = (user: string): string => derivePassword(settings.steeringSecret, scope, user);
    const opened = await ports.openConnection({
      address: master.endpoints.client,
      credentials: { username: KEEPER_USER, password: passwordOf(KEEPER_USER) },
      tls: tlsOf(settings, { group: key, accounts: group }),
      timeoutMs: REDIS_LIMITS.controlConnectTimeoutMs,
      readsData: true,
    });
    return opened.ok
      ? accepted(new MasterSession(ports, { group, master }, opened.value, passwordOf(STREAMS_USER)))
      : refusalOf(ports, { group, master }, opened);
  }

  get group(): BrokerGroup {
    return this.#epochRecord.group;
  }

  /**
   * False until {@link MasterSession.look} has found a key. Until then the connection may not access keys.
   */
  get hasKeys(): boolean {
    return this.#hasKeys;
  }

  isOpen(): boolean {
    return this.#connection.isOpen() && this.#currentGroup() !== null;
  }

  close(): void {
    this.#connection.close();
  }

  /**
   * Reads the server's `INFO`. Logs in as the Streams user once the server has keys, or at once with
   * `createsKeys`.
   */
  async look({ createsKeys = false } = {}): Promise<Result<InfoFields>> {
    const text = await this.ask(['INFO', 'server', 'replication', 'memory', 'keyspace'], textReply);
    if (!text.ok) return text;
    const info = parseInfo(text.value);
    if (info.get('role') !== 'master' || info.get('run_id') !== this.#epochRecord.master.incarnation)
      return notActive(this.group.key);
    const entered = this.#hasKeys || !(createsKeys || info.has('db0')) ? text : await this.#enter();
    return entered.ok ? accepted(info) : entered;
  }

  /**
   * Refuses to send if the epoch has ended, the group was released, or this node cannot confirm that its state is
   * up to date.
   */
  async ask<Value>(command: RedisCommand, reply: z.ZodType<Value>): Promise<Result<Value>> {
    if (this.#currentGroup() === null) return notActive(this.group.key);
    if (!this.#ports.nodeApi.isCurrent())
      return refused('stale', 'This node cannot confirm that it is current. Ask another one, with --node.');
    const answer = await this.#connection.call(command, STREAM_LIMITS.commandTimeoutMs);
    if (!answer.ok) return refusalOf(this.#ports, this.#epochRecord, answer);
    const parsed = reply.safeParse(answer.value);
    return parsed.success
      ? accepted(parsed.data)
      : refused('brokerRefused', `${this.#epochRecord.master.id} answers ${command[0]} in an unknown form.`);
  }

  /** The time on the master's own clock, from which entry ids are made. */
  wallMs(): Promise<Result<number>> {
    return this.ask(['TIME'], timeReply);
  }

  /** Whether the writes of this connection have reached as many slaves as the write policy asks for. */
  async isConfirmed(): Promise<boolean> {
    const wanted = (): number => {
      const group = this.#currentGroup();
      return (group && writeTermsOf(group))?.waitCount ?? Number.MAX_SAFE_INTEGER;
    };
    const wait = ['WAIT', String(wanted()), String(STREAM_LIMITS.confirmTimeoutMs)];
    const slaves = await this.ask(wait, integerReply);
    return slaves.ok && slaves.value >= wanted();
  }

  async #enter(): Promise<Result<unknown>> {
    const users = await this.ask(['ACL', 'USERS'], z.array(textReply));
    if (!users.ok) return users;
    if (otherTierMarks(users.value, this.#ports.nodeApi.state().tierId ?? '').length > 0)
      return notActive(this.group.key);
    const made = await this.ask(['ACL', 'SETUSER', STREAMS_USER, ...streamsRules(this.#password)], textReply);
    const login = made.ok ? await this.ask(['AUTH', STREAMS_USER, this.#password], textReply) : made;
    this.#hasKeys = login.ok;
    return login;
  }

  #currentGroup(): BrokerGroup | null {
    const group = this.#ports.nodeApi.state().groups.get(this.group.key);
    return group?.epoch === this.group.epoch && masterOfCurrentEpoch(group) !== null ? group : null;
  }
}
