/** The schemas of the sections `tls`, `access` and `rocketmq.signatures`. */
import { z } from 'zod';
import { scopeEntrySchema } from '../../contract/tokens.ts';
import { scopeEntryOf, whyNoScope } from '../../core/access/roles.ts';
import { DEFAULT_CLUSTER } from '../../core/primitives/command-line.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { CONNECTION_LIMITS } from '../../net/inbound/limits.ts';
import { flag, path, ranges, secret } from '../config-values.ts';

const ownMode = (listener: string) =>
  z.enum(['permissive', 'enforcing']).optional().describe(`Overrides \`mode\` for the ${listener} listener.`);

export const tlsSection = z.strictObject({
  caFile: path.describe("The CA certificates that verify the other nodes' certificates, in PEM format."),
  certificateFile: path.describe(
    "This node's certificate, for server and client authentication, followed by any intermediate ones.",
  ),
  keyFile: path.describe('The private key of `certificateFile`, without a passphrase.'),
  mode: z
    .enum(['permissive', 'enforcing'])
    .default('permissive')
    .describe(
      'With `permissive`, the node also accepts plain text, and talks to nodes that have no TLS yet. With `enforcing`, it requires TLS.',
    ),
  http: ownMode('HTTP'),
  sentinel: ownMode('Sentinel'),
  rocketmq: ownMode('RocketMQ'),
});

/** Below this rate, one console or one TLS handshake would already be refused. */
const LOWEST_RATE = 100;

export const DEFAULT_LOGIN_HEADERS = { user: 'X-Forwarded-User', groups: 'X-Forwarded-Groups' } as const;

/** The default is not filled in, so that `pollux doctor` can warn of a configuration that relies on it. */
const header = (usual: string, description: string) =>
  z
    .string()
    .regex(/^[A-Za-z0-9_-]+$/, `has to be the name of a header, such as ${usual}`)
    .optional()
    .meta({ implied: usual, description });

const groupRole = z
  .strictObject({
    group: z
      .string()
      .trim()
      .refine((name) => /[^,\s]/.test(name), 'has to be the name of a group')
      .describe(
        "The name of a user group, as the proxy sends it. The name may contain commas, as LDAP's distinguished names do.",
      ),
    role: z
      .enum(['reader', 'owner', 'operator'])
      .describe("The role that the group's members get. The role `admin` is available only with a token."),
    scope: z
      .array(
        z
          .string()
          .trim()
          .overwrite((text) => scopeEntryOf(text, DEFAULT_CLUSTER))
          .refine(
            (text) => scopeEntrySchema.safeParse(text).success,
            'has to be [CLUSTER/]NAME, *, owner:TEAM or label:NAME=VALUE',
          ),
      )
      .default([])
      .describe(
        'The applications or broker groups to which the role is limited, written like `--scope` of `pollux tier token add`.',
      ),
  })
  .superRefine((entry, context) => {
    const message = whyNoScope(entry);
    if (message !== null) context.addIssue({ code: 'custom', path: ['scope'], message });
  });

export const accessSection = z.strictObject({
  readsNeedToken: z
    .boolean()
    .default(false)
    .describe(
      'If `true`, reads, route lookups, client sessions and `/metrics` also need a token, and Sentinel clients have to log in.',
    ),
  sessionsNeedSecret: z
    .boolean()
    .default(false)
    .describe(
      'If `true`, the node refuses the sessions of producers and consumers that have no secret, because another client could send reports in their name. The SDK always sends one.',
    ),
  enforceGrants: flag(
    false,
    'If `true`, a new tier enforces the grants of topics from the start. This setting is used only when the tier is created. For an existing tier, run `pollux secure enforce-grants`.',
  ),
  loginProxy: z
    .strictObject({
      ranges: ranges
        .min(1)
        .describe(
          'The addresses of the proxy. The node ignores the user and groups headers in requests from any other address.',
        ),
      userHeader: header(
        DEFAULT_LOGIN_HEADERS.user,
        "The header with the user's name or e-mail address. Choose a header that the proxy overwrites on every request.",
      ),
      groupsHeader: header(
        DEFAULT_LOGIN_HEADERS.groups,
        "The header with the user's groups, separated by commas. Choose a header that the proxy overwrites on every request.",
      ),
      roles: z
        .array(groupRole)
        .max(LIMITS.operatorTokens)
        .default([])
        .describe(
          "The roles of users who present no token. The first entry that names one of a user's groups decides that user's role.",
        ),
    })
    .optional()
    .describe(
      "An authenticating reverse proxy in front of the nodes. The history records the user name that the proxy sends, and the user's groups can give a role without a token.",
    ),
  rates: z
    .strictObject({
      perAddress: z
        .int()
        .min(LOWEST_RATE)
        .default(CONNECTION_LIMITS.requestsPerAddress)
        .describe(
          `The maximum number of requests per second from one address. A TLS handshake counts as ${CONNECTION_LIMITS.requestsPerHandshake} requests.`,
        ),
      perToken: z
        .int()
        .min(LOWEST_RATE)
        .default(CONNECTION_LIMITS.requestsPerToken)
        .describe(
          'The maximum number of requests per second with one token, or with one account of `rocketmq.signatures`.',
        ),
      unlimitedRanges: ranges
        .default([])
        .describe(
          'The addresses to which the limit `perAddress` does not apply, such as proxies and NAT gateways.',
        ),
    })
    .prefault({})
    .describe('The rate limits that each listener applies to requests.'),
  recoveryToken: secret
    .optional()
    .describe(
      'A token with which to regain access to the tier. It gets the role `admin` once a majority of the nodes has this setting. Remove the setting afterwards.',
    ),
});

const SIGNERS = ['operators', 'brokers', 'clients'] as const;

export const signaturesSection = z.strictObject({
  requiredFor: z
    .array(z.enum(SIGNERS))
    .min(1)
    .default([...SIGNERS])
    .describe(
      "Which requests have to be signed: `operators` means changes by `mqadmin`, `brokers` means the brokers' registrations, and `clients` means all lookups.",
    ),
  accounts: z
    .array(
      z.strictObject({
        accessKey: z.string().trim().min(1).max(LIMITS.nameCharacters).describe('The name of the account.'),
        secretKey: secret.describe('The secret key of the account.'),
        role: z
          .enum(['client', 'broker', 'operator', 'admin'])
          .describe("The account's role, which gives it the same rights as a token of that role."),
      }),
    )
    .min(1)
    .max(LIMITS.operatorTokens)
    .describe('The accounts whose signatures the listener accepts.'),
});
