/**
 * The schema of a node's configuration file. Unknown keys are refused, so that a typo never silently means
 * the default.
 *
 * The manual's page of keys is generated from this schema. A description is a key's meaning there, and a
 * `title` names its type. `implied` documents a default that the schema does not fill in: the code that reads
 * the key applies it.
 */

import { z } from 'zod';
import { splitAddress } from '../core/primitives/address.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { address, clientTls, flag, name, optionalPath, path, ranges, secret } from './config-values.ts';
import { kafkaSection } from './governance-settings/kafka.ts';
import { probesSection } from './governance-settings/probes.ts';
import { reportSection } from './governance-settings/report.ts';
import { servicesSection } from './governance-settings/services.ts';
import { webhooksSection } from './governance-settings/webhooks.ts';
import { accessSection, signaturesSection, tlsSection } from './security/sections.ts';

/** The default `pollNameServerInterval` of RocketMQ's clients. */
export const STOCK_POLL_MS = 30_000;

const ORIGIN_FORM =
  'has to be what the address bar shows, such as https://pollux.example.com, without a wildcard';

const origin = z
  .url({ protocol: /^https?$/, error: ORIGIN_FORM })
  .refine((url) => !url.includes('*'), ORIGIN_FORM)
  .meta({ title: 'URL' });

/** Bounds the work for each request that names an origin. */
const MOST_CONSOLE_ORIGINS = 64;

const site = z.strictObject({
  name: name.describe('The name of the site.'),
  kind: z.enum(['idc', 'witness']).describe('An IDC hosts servers and clients. A witness site only votes.'),
});

const member = z.strictObject({
  name: name.describe('The name of the node.'),
  site: name.describe(
    'The site in which the node runs, which must be one of `sites`. A node cannot move to another site.',
  ),
  peer: address.describe('The address at which the other nodes reach this node.'),
  http: z
    .url({ protocol: /^https?$/, error: 'has to be a URL, such as http://10.1.0.5:7400' })
    .meta({ title: 'URL', description: 'The URL at which clients and operators reach this node.' }),
  sentinel: address
    .optional()
    .describe('The address announced to Sentinel clients. Set it if the node has `listen.sentinel`.'),
  rocketmq: address
    .optional()
    .describe(
      'The address announced to RocketMQ brokers and clients. By default they get the local address of their connection, which is wrong behind NAT.',
    ),
});

const listen = z.strictObject({
  http: address
    .default('127.0.0.1:7400')
    .describe('The address on which the node serves the HTTP interface, the console and `/metrics`.'),
  peer: address
    .default('127.0.0.1:7401')
    .describe(
      'The address on which the node listens for the other nodes. This traffic is always authenticated, and it is encrypted if the section `tls` is set.',
    ),
  sentinel: address
    .optional()
    .describe(
      'The address on which the node listens for Redis Sentinel clients. Without it, that listener is off.',
    ),
  rocketmq: address
    .optional()
    .describe(
      "The address on which the node serves as RocketMQ's NameServer and Controller. Without it, that listener is off.",
    ),
});

const consensus = z.strictObject({
  electionTimeoutMs: z
    .int()
    .min(50)
    .max(60_000)
    .default(500)
    .describe(
      'The election timeout. A follower starts an election when it has not heard from a leader for one to two times this long. If a round trip between two sites takes longer than 60 ms, raise the timeout to ten such round trips.',
    ),
  heartbeatIntervalMs: z
    .int()
    .min(5)
    .max(10_000)
    .default(50)
    .describe(
      "The interval between the leader's heartbeats. It may be at most a third of `electionTimeoutMs`.",
    ),
  clockDriftRatio: z
    .number()
    .min(0)
    .max(0.5)
    .default(0.1)
    .describe(
      "How far two nodes' clocks may drift apart during one election timeout, as a fraction of that timeout. The leader's lease is shortened to allow for this drift.",
    ),
  entriesBeforeSnapshot: z
    .int()
    .min(10)
    .max(LIMITS.entriesBeforeSnapshot)
    .default(LIMITS.entriesBeforeSnapshot)
    .describe('The node takes a snapshot and compacts its log after this many entries.'),
});

const sentinelUser = z.strictObject({
  name: name.describe('The name of the user. A client that gives no user name is the user `default`.'),
  password: secret
    .optional()
    .describe("The user's password. It is required for every user except `default`."),
  groups: z
    .array(z.string().min(1).max(LIMITS.nameCharacters))
    .min(1)
    .max(64)
    .default(['*'])
    .describe('Glob patterns of group names. The user sees only the groups that match.'),
  idc: name.optional().describe('If set, the user sees only the slaves in this IDC.'),
});

const redis = z.strictObject({
  steeringSecret: secret.describe(
    "The passwords of pollux's own users on the servers are derived from this secret. It must be the same on all nodes.",
  ),
  admin: z
    .strictObject({
      username: z.string().min(1).describe('The name of the Redis user.'),
      password: secret.describe('The password of the user that `username` names.'),
    })
    .optional()
    .describe(
      'The Redis user as which pollux logs in to prepare a new server. By default, pollux logs in as `default` with `applicationPassword`.',
    ),
  applicationPassword: secret
    .optional()
    .describe("The password of the Redis user `default`. The producers' users get the same password."),
  tls: z
    .strictObject(clientTls)
    .optional()
    .describe('With this section, the node connects to Redis servers with TLS.'),
  trustAddresses: flag(
    false,
    "If `true`, and the server at a declared address has lost pollux's users, the node logs in there with `admin` or `applicationPassword`, without asking an operator and even without TLS. Whoever listens at that address learns the password.",
  ),
  sentinels: z
    .strictObject({
      username: z.string().min(1).default('default').describe('The name of the Sentinel user.'),
      password: secret.describe('The password of the user that `username` names.'),
    })
    .optional()
    .describe('The login at your existing Sentinels, if they need one. Only `pollux group adopt` uses it.'),
  probeIntervalMs: z
    .int()
    .min(10)
    .max(10_000)
    .default(100)
    .describe(
      'The interval at which this node probes each server of a group that is under close watch, for example because something in the group has just changed.',
    ),
});

const brokerTls = z
  .strictObject({
    ...clientTls,
    caFile: path
      .optional()
      .describe(
        "The CA certificates that verify the brokers' certificates. The file is required unless `verifyCertificate` is `false`.",
      ),
    verifyCertificate: flag(
      true,
      'Whether the node verifies the certificates of brokers. With `false`, it accepts every certificate, such as the one that a broker in TLS test mode generates at each start.',
    ),
  })
  .refine(
    ({ caFile, verifyCertificate }) => (caFile === undefined) === (verifyCertificate === false),
    'needs either caFile, or `verifyCertificate: false` for brokers with tls.test.mode.enable=true',
  )
  .refine(
    ({ certificateFile, keyFile }) => (certificateFile === undefined) === (keyFile === undefined),
    'needs both certificateFile and keyFile, or neither',
  );

/**
 * A section that may be `false`, which is read as null. With a union, zod's error would not say which key of the
 * section is wrong.
 */
const orFalse = <Section extends z.ZodType>(section: Section) =>
  z
    .preprocess((value) => (value === false ? null : (value ?? {})), section.nullable())
    .optional()
    .meta({ title: 'section, or `false`' });

const brokerAccess = z.strictObject({
  account: orFalse(
    z.strictObject({
      accessKey: z.string().trim().min(1).max(LIMITS.nameCharacters).describe('The name of the account.'),
      secretKey: secret.describe('The secret key of the account.'),
    }),
  ).describe(
    "The account with which the node signs its requests to brokers that use RocketMQ's ACL 1.0 or 2.0.",
  ),
  tls: orFalse(brokerTls).describe('With this section, the node connects to the brokers with TLS.'),
});

/** Bounds the number of certificate files that are watched for renewals. */
const MOST_BROKER_CLUSTERS = 256;

const listenerTls = z
  .strictObject({
    mode: z
      .enum(['disabled', 'permissive', 'enforcing'])
      .default('permissive')
      .describe(
        "Whether the listener uses TLS, like RocketMQ's `tls.server.mode`. With `permissive`, it accepts both TLS and plain text.",
      ),
    certificateFile: path.optional().describe("The listener's certificate. Required unless TLS is disabled."),
    keyFile: path.optional().describe('The private key of `certificateFile`, without a passphrase.'),
    caFile: path.optional().describe("The CA certificates that verify clients' certificates."),
    clientCertificates: z
      .enum(['none', 'optional', 'require'])
      .optional()
      .describe(
        "Whether clients must present a certificate, like RocketMQ's `tls.server.need.client.auth`. The default is `require` if `caFile` is set, and otherwise `none`.",
      ),
  })
  .refine(
    ({ mode, certificateFile, keyFile }) =>
      mode === 'disabled' || (certificateFile !== undefined && keyFile !== undefined),
    'needs certificateFile and keyFile',
  )
  .refine(
    ({ caFile, clientCertificates = 'none' }) => clientCertificates === 'none' || caFile !== undefined,
    'needs caFile, by which the certificates of clients are verified',
  );

const rocketmq = z.strictObject({
  operatorRanges: ranges
    .optional()
    .describe(
      'The addresses that may send administrative requests, such as `mqadmin deleteTopic`. By default, every address may send them. With an empty list, no address may.',
    ),
  brokerRanges: ranges
    .min(1, 'needs a range, or the node could connect to no broker')
    .optional()
    .describe(
      "The addresses of brokers, and of their NAT gateways. A broker on a new host joins only from these ranges, or with a signature; by default, only from the node's own loopback addresses. If this is set, list all brokers, because the node connects to none outside the ranges.",
    ),
  orderMessageEnable: flag(
    false,
    'If `true`, routes carry the `orderTopicConf` of ordered topics, as with the same setting of a RocketMQ NameServer.',
  ),
  deleteTopicWithBrokerRegistration: flag(
    false,
    'If `true`, a topic is removed from the routes when its master registers without it, as with the same setting of a RocketMQ NameServer.',
  ),
  clientPollMs: z.int().min(0).max(600_000).optional().meta({
    implied: STOCK_POLL_MS,
    description:
      'The longest `pollNameServerInterval` of your producers. An evacuation closes a broker set for writes, and waits this long before it moves the master.',
  }),
  listenerTls: listenerTls
    .optional()
    .describe(
      'The TLS settings of the RocketMQ listener (`listen.rocketmq`). For that listener, they replace the top-level section `tls`.',
    ),
  signatures: signaturesSection
    .optional()
    .describe(
      'With this section, the RocketMQ listener verifies the ACL 1.0 and 2.0 signatures of requests.',
    ),
  brokers: brokerAccess.optional().describe('The account and TLS settings for requests to brokers.'),
  clusters: z
    .array(
      brokerAccess.extend({
        name: z
          .string()
          .trim()
          .min(1)
          .max(LIMITS.nameCharacters)
          .describe('The name of the cluster, as its brokers have it in `brokerClusterName`.'),
      }),
    )
    .max(MOST_BROKER_CLUSTERS)
    .optional()
    .describe(
      'Settings that override `rocketmq.brokers` for individual clusters. A cluster inherits `account` or `tls` if it omits that section, and turns it off with `false`.',
    ),
});

const addressRange = z.strictObject({
  range: z
    .string()
    .meta({ title: 'address range', description: 'A range of addresses of clients or servers.' }),
  idc: name.describe('The IDC to which the addresses in `range` belong.'),
});

const backups = z.strictObject({
  directory: path.describe('The directory for the backups. Copy them to another machine.'),
  intervalSeconds: z.int().min(1).default(3_600).describe('The time between two backups.'),
  keep: z.int().min(1).max(LIMITS.backupsKept).default(48).describe('The number of backups to keep.'),
});

export const configurationSchema = z
  .strictObject({
    node: name.describe(
      `The name of this node, which must be listed in \`nodes\`. Write \`\${HOSTNAME}\` to take the name from that environment variable.`,
    ),
    join: flag(
      false,
      'If `true`, the node joins a running tier after `pollux member add` or `replace`, and never creates a new tier. `nodes` then needs only this node and one other.',
    ),
    dataDirectory: path.describe(
      "The directory for the node's Raft log and votes. A node that has lost it needs `pollux member replace`.",
    ),
    sites: z.array(site).min(1).max(LIMITS.tierMembers).describe('The IDCs and the witness site.'),
    nodes: z
      .array(member)
      .min(1)
      .max(LIMITS.tierMembers)
      .describe(
        'The 1, 3 or 5 nodes with which the tier is created. Once `pollux member` has changed the membership, this list only tells the node where to find the tier.',
      ),
    peerSecret: secret.describe(
      'The secret with which the nodes authenticate each other. It must be the same on all nodes.',
    ),
    listen: listen.prefault({}).describe('The local addresses on which this node listens.'),
    tls: tlsSection.optional().describe('Mutual TLS between the nodes, and TLS at all listeners.'),
    access: accessSection.prefault({}).describe('Who may call the listeners, and how often.'),
    consensus: consensus.prefault({}).describe('The timing of Raft, and the compaction of its log.'),
    redis: redis
      .optional()
      .describe(
        'How the node logs in at Redis servers and probes them. Without this section, the node neither watches nor controls Redis.',
      ),
    sentinel: z
      .strictObject({
        users: z
          .array(sentinelUser)
          .max(LIMITS.sentinelUsers)
          .default([])
          .describe(
            'The users who may log in at the Sentinel listener. Unless the user `default` is listed, a client that does not log in sees every group, or no group if `access.readsNeedToken` is set.',
          ),
      })
      .optional()
      .describe('The users of the Sentinel listener.'),
    rocketmq: rocketmq.nullish().describe("The RocketMQ listener, and the node's access to brokers."),
    kafka: kafkaSection.optional().describe("The node's logins at Kafka clusters."),
    governance: z
      .strictObject({
        webhooks: webhooksSection,
        probes: probesSection,
        report: reportSection,
        services: servicesSection,
      })
      .prefault({})
      .describe(
        'The settings of webhooks, probe messages, the weekly report and services. This section should be the same on all nodes.',
      ),
    console: z
      .strictObject({
        origins: z
          .array(origin, 'a list of URLs, such as [https://pollux.example.com]')
          .max(MOST_CONSOLE_ORIGINS)
          .default([])
          .describe(
            "Additional URLs at which people open the console, such as the URL of a reverse proxy. The node refuses a browser that uses any host name other than these and the nodes' own.",
          ),
      })
      .nullish()
      .describe('The web console.'),
    addressRanges: z
      .array(addressRange)
      .max(LIMITS.addressRanges)
      .default([])
      .describe(
        'Maps addresses to IDCs, for clients and servers that do not state their IDC. If several ranges match, the one with the longest prefix applies.',
      ),
    operatorToken: secret
      .optional()
      .describe(
        "The tier's first token. This setting is used only when the tier is created. By default, the node that creates the tier generates a token, and keeps it in its data directory.",
      ),
    operatorTokenSha256: z
      .string()
      .regex(/^[0-9a-f]{64}$/, 'has to be 64 hexadecimal digits in lower case')
      .optional()
      .describe(
        "The SHA-256 hash of the tier's first token. Set it instead of `operatorToken`, so that no node holds the token itself.",
      ),
    backups: backups.optional().describe('With this section the node writes backups on a schedule.'),
    log: z
      .strictObject({
        level: z
          .enum(['debug', 'info', 'warn', 'error'])
          .default('info')
          .describe('The lowest severity that the node logs.'),
        file: optionalPath.describe('The log file. By default the node logs to standard error.'),
      })
      .prefault({})
      .describe("The node's log, as JSON lines."),
  })
  .superRefine((value, context) => {
    const siteNames = new Set(value.sites.map((one) => one.name));
    const complain = (at: (string | number)[], message: string): void => {
      context.addIssue({ code: 'custom', path: at, message });
    };
    const named: [string, string, readonly string[]][] = [
      ['sites', 'name', value.sites.map((one) => one.name)],
      ['nodes', 'name', value.nodes.map((one) => one.name)],
      ['nodes', 'peer', value.nodes.map((one) => one.peer)],
    ];
    for (const [list, field, values] of named) {
      for (const index of duplicates(values)) complain([list, index, field], 'is used twice');
    }
    const listeners = listenersOf(value.listen);
    listeners.forEach(([listener, at], index) => {
      const rival = listeners.slice(0, index).find(([, other]) => isSamePort(at, other));
      if (rival !== undefined)
        complain(
          ['listen', listener],
          `has the port of listen.${rival[0]} (${rival[1]}); each listener needs its own`,
        );
    });
    value.nodes.forEach((one, index) => {
      if (!siteNames.has(one.site))
        complain(['nodes', index, 'site'], `is none of the sites ${[...siteNames].join(', ')}`);
    });
    const isIdc = (wanted: string): boolean =>
      value.sites.some((candidate) => candidate.name === wanted && candidate.kind === 'idc');
    value.addressRanges.forEach((one, index) => {
      if (!isIdc(one.idc)) complain(['addressRanges', index, 'idc'], 'is none of the IDCs');
    });
    const own = value.nodes.find((one) => one.name === value.node);
    if ((own?.sentinel === undefined) !== (value.listen.sentinel === undefined)) {
      complain(
        ['listen', 'sentinel'],
        'and `sentinel` of this node in `nodes` are there both, or neither is',
      );
    }
    if (own?.rocketmq !== undefined && value.listen.rocketmq === undefined)
      complain(
        ['listen', 'rocketmq'],
        'is needed: `rocketmq` of this node in `nodes` says where that listener is',
      );
    if (value.sentinel !== undefined && value.listen.sentinel === undefined)
      complain(['sentinel'], 'is for the Sentinel listener, which `listen.sentinel` opens');
    if (value.rocketmq?.listenerTls !== undefined && value.listen.rocketmq === undefined)
      complain(['rocketmq', 'listenerTls'], 'is for the RocketMQ listener, which `listen.rocketmq` opens');
    for (const index of duplicates((value.rocketmq?.clusters ?? []).map((one) => one.name)))
      complain(['rocketmq', 'clusters', index, 'name'], 'is used twice');
    for (const index of duplicates((value.kafka?.clusters ?? []).map((one) => `${one.cluster}/${one.name}`)))
      complain(['kafka', 'clusters', index, 'name'], 'is used twice');
    for (const index of duplicates((value.rocketmq?.signatures?.accounts ?? []).map((one) => one.accessKey)))
      complain(['rocketmq', 'signatures', 'accounts', index, 'accessKey'], 'is used twice');
    if (value.operatorToken !== undefined && value.operatorTokenSha256 !== undefined)
      complain(['operatorTokenSha256'], 'replaces operatorToken; keep one of the two');
    const users = value.sentinel?.users ?? [];
    users.forEach((one, index) => {
      const user = ['sentinel', 'users', index];
      if (one.idc !== undefined && !isIdc(one.idc)) complain([...user, 'idc'], 'is none of the IDCs');
      if (one.password === undefined && one.name !== 'default')
        complain([...user, 'password'], 'is needed: only `default` may be without a password');
    });
    for (const index of duplicates(users.map((one) => one.name)))
      complain(['sentinel', 'users', index, 'name'], 'is used twice');
    if (!value.nodes.some((one) => one.name === value.node)) {
      complain(['node'], `is none of the nodes ${value.nodes.map((one) => one.name).join(', ')}`);
    }
    if (value.nodes.length > LIMITS.voters) complain(['nodes'], `a tier has at most ${LIMITS.voters} nodes`);
    if (value.nodes.length % 2 === 0 && value.join !== true)
      complain(
        ['nodes'],
        'an odd number is needed: an even one survives no more failures. A node that joins a running tier has `join: true`',
      );
    if (value.consensus.heartbeatIntervalMs * 3 > value.consensus.electionTimeoutMs) {
      complain(['consensus', 'heartbeatIntervalMs'], 'must be at most a third of electionTimeoutMs');
    }
  });

/** Names and addresses of the listeners that are set. */
export const listenersOf = (
  listeners: Readonly<Record<string, string | undefined>>,
): (readonly [string, string])[] =>
  Object.entries(listeners).flatMap(([key, at]) => (at === undefined ? [] : [[key, at] as const]));

function isSamePort(oneAddress: string, otherAddress: string): boolean {
  const one = hostAndPort(oneAddress);
  const other = hostAndPort(otherAddress);
  const covers = (wide: string, host: string): boolean =>
    wide === host ||
    wide === '::' ||
    (wide === '0.0.0.0' && !host.includes(':')) ||
    (wide === 'localhost' && host === '127.0.0.1');
  return one.port === other.port && (covers(one.host, other.host) || covers(other.host, one.host));
}

/** The positions of values that repeat an earlier one. */
export function duplicates(values: readonly string[]): number[] {
  return values.flatMap((value, index) => (values.indexOf(value) < index ? [index] : []));
}

/** Splits an address of a validated configuration into the form that sockets take. */
export function hostAndPort(address: string): { readonly host: string; readonly port: number } {
  const { host, port } = splitAddress(address);
  return { host, port: Number(port) };
}

export type BrokerAccessSection = z.infer<typeof brokerAccess>;
export type ClientTlsSection = z.infer<typeof brokerTls>;
export type CertificateFiles = Pick<ClientTlsSection, 'caFile' | 'certificateFile' | 'keyFile'>;
export type SecretSetting = z.infer<typeof secret>;
