/** `pollux init`: writes a folder for each host of a new tier, with its configuration, secrets, certificate and systemd unit. */
import { hash, randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, resolve } from 'node:path';
import { InvalidArgumentError } from 'commander';
import { shellWord } from '../../core/primitives/command-line.ts';
import { messageOf } from '../../core/primitives/error-message.ts';
import { NAME_PATTERN } from '../../core/primitives/identifiers.ts';
import { parseRange } from '../../core/primitives/ip-address.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { usage } from '../connection.ts';
import { foundingFile, type NodeEntry, openNodeFile } from '../node-file.ts';
import { readCount } from '../option-values.ts';
import { done } from '../outcome.ts';
import type { Complete } from '../register.ts';
import { createAuthority } from '../security/authority.ts';
import { AUTHORITY_FILES, DEFAULT_TIER_FOLDER, MQADMIN } from '../security/files.ts';
import { certifyNode } from '../security/node-certificate.ts';
import { lineList, type Paint, section, table } from '../terminal.ts';
import { readHost } from './member.ts';

/** The package finds itself by name, because this file is at another depth in the bundled command. */
const UNIT = join(createRequire(import.meta.url).resolve('pollux/package.json'), '../deploy/pollux.service');

const PLACES = [
  { name: 'pollux-a', site: 'idc-a', siteKind: 'idc' },
  { name: 'pollux-b', site: 'idc-b', siteKind: 'idc' },
  { name: 'pollux-w', site: 'witness', siteKind: 'witness' },
] as const;
const PORTS = { http: 7_400, peer: 7_401, sentinel: 26_379, rocketmq: 9_876 } as const;

type Options = {
  readonly out: string;
  readonly sentinelPort: number;
  readonly rocketmq?: true;
  readonly brokerRanges?: readonly string[];
  readonly plainClients?: true;
};

function entryOf(
  place: (typeof PLACES)[number],
  text: string,
  { sentinelPort, rocketmq }: Options,
): NodeEntry {
  const at = text.indexOf('=');
  const site = at < 0 ? place.site : text.slice(0, at);
  if (!NAME_PATTERN.test(site))
    throw usage(`'${site}' cannot be the name of a site; use letters, digits, dots, underscores and hyphens`);
  try {
    const host = readHost(text.slice(at + 1));
    return {
      ...place,
      site,
      peer: `${host}:${PORTS.peer}`,
      httpUrl: `https://${host}:${PORTS.http}`,
      sentinel: `${host}:${sentinelPort}`,
      rocketmq: rocketmq ? `${host}:${PORTS.rocketmq}` : null,
    };
  } catch (error) {
    throw error instanceof InvalidArgumentError ? usage(error.message) : error;
  }
}

function entriesOf(hosts: readonly string[], options: Options): NodeEntry[] {
  if (
    options.sentinelPort > 65_535 ||
    [PORTS.http, PORTS.peer, PORTS.rocketmq].some((port) => port === options.sentinelPort)
  )
    throw usage(`--sentinel-port: ${options.sentinelPort} is no free port`);
  const nodes = PLACES.map((place, at) => entryOf(place, hosts[at] ?? '', options));
  for (const [key, what] of [
    ['site', 'sites'],
    ['peer', 'hosts'],
  ] as const)
    if (new Set(nodes.map((node) => node[key]?.toLowerCase())).size < nodes.length)
      throw usage(`name three different ${what}: a tier survives only the loss of one`);
  return nodes;
}

function readRanges(text: string, earlier: readonly string[] = []): readonly string[] {
  const ranges = [...new Set([...earlier, ...text.split(/[\s,]+/).filter((range) => range !== '')])];
  for (const range of ranges) {
    const parsed = parseRange(range, '--broker-ranges');
    if (!parsed.ok)
      throw new InvalidArgumentError(
        `${parsed.refusal.message} Write an IP address, or a range such as 10.1.7.0/24.`,
      );
  }
  return ranges;
}

function checkBrokerRanges({ rocketmq, brokerRanges }: Options): void {
  if (rocketmq && (brokerRanges ?? []).length === 0)
    throw usage(
      "--rocketmq needs the addresses of your brokers' hosts, because the nodes refuse any other host as a broker. Add them as in: --broker-ranges 10.1.7.0/24,10.2.7.0/24",
    );
  if (!rocketmq && brokerRanges !== undefined) throw usage('--broker-ranges needs --rocketmq');
}

const newSecret = (): string => `${randomBytes(LIMITS.madeTokenBytes).toString('base64url')}\n`;

/** The folder must be new, because its secrets may be the only copy of those of a running tier. */
async function writeFolders(
  { out, plainClients, rocketmq, brokerRanges = [] }: Options,
  nodes: readonly NodeEntry[],
): Promise<void> {
  const token = newSecret();
  const mqadminSecret = newSecret();
  const terms = {
    tokenSha256: hash('sha256', token.trim()),
    plainClients: plainClients === true,
    brokerRanges,
  };
  const shared = {
    'peer-secret': newSecret(),
    'steering-secret': newSecret(),
    ...(rocketmq && { [MQADMIN.secretFile]: mqadminSecret }),
    'pollux.service': readFileSync(UNIT, 'utf8'),
  };
  try {
    mkdirSync(dirname(out), { recursive: true });
    mkdirSync(out, { mode: 0o700 });
  } catch (error) {
    const exists = error instanceof Error && 'code' in error && error.code === 'EEXIST';
    throw usage(exists ? `--out: ${out} exists already; name a new folder` : `--out: ${messageOf(error)}`);
  }
  try {
    // The token and the authority's key stay out of the nodes' folders.
    writeFileSync(join(out, 'operator-token'), token, { mode: 0o600 });
    const tools = `accessKey: ${MQADMIN.accessKey}\nsecretKey: "${mqadminSecret.trim()}"\n`;
    if (rocketmq) writeFileSync(join(out, MQADMIN.toolsFile), tools, { mode: 0o600 });
    const authority = await createAuthority(out);
    for (const node of nodes) {
      mkdirSync(join(out, node.name), { mode: 0o700 });
      for (const [file, text] of Object.entries({ ...shared, 'site.yaml': foundingFile(node, nodes, terms) }))
        writeFileSync(join(out, node.name, file), text, { mode: file.includes('.') ? 0o644 : 0o600 });
      await certifyNode(openNodeFile(join(out, node.name, 'site.yaml')), authority, { keepsNames: false });
    }
  } catch (error) {
    rmSync(out, { recursive: true, force: true });
    throw usage(`--out: ${messageOf(error)}`);
  }
}

/** The name of a pod in a headless Service of Kubernetes. */
const POD_HOST = /\.svc(\.cluster\.local)?$/;

const hostOf = ({ httpUrl }: NodeEntry): string => new URL(httpUrl).hostname;

const stepsForKubernetes = (paint: Paint): string =>
  section(
    paint,
    'ON KUBERNETES',
    'Create the Secrets from these files, and install the Helm chart: see docs/guides/kubernetes.md.',
  );

function stepsForHosts(
  paint: Paint,
  { out, rocketmq, plainClients }: Options,
  nodes: readonly NodeEntry[],
): string {
  const withoutPackage = [
    'useradd --system --home-dir /var/lib/pollux --shell /usr/sbin/nologin pollux',
    'cp /etc/pollux/pollux.service /etc/systemd/system/',
  ];
  const onHost = [
    ...withoutPackage.map((line) => `${line}   # not with the Debian package`),
    'chown -R pollux: /etc/pollux',
    'systemctl enable --now pollux',
  ];
  const here = [
    `export POLLUX_NODES=${shellWord(nodes.map(({ httpUrl }) => httpUrl).join(','))}`,
    `export POLLUX_TOKEN_FILE=${shellWord(resolve(out, 'operator-token'))}`,
    `export POLLUX_CA_FILE=${shellWord(resolve(out, AUTHORITY_FILES.certificate))}`,
    'pollux doctor',
  ];
  const forMqadmin = [
    `cp ${shellWord(resolve(out, MQADMIN.toolsFile))} "$ROCKETMQ_HOME/conf/"`,
    ...(plainClients ? [] : ['export JAVA_OPT=-Dtls.enable=true']),
  ];
  return [
    section(paint, 'ON EACH HOST, WITH ITS FOLDER COPIED TO /etc/pollux', lineList(onHost)),
    section(paint, 'THEN HERE', lineList(here)),
    section(
      paint,
      'WHERE MQADMIN IS TO CHANGE ROUTES OR ELECT MASTERS',
      rocketmq ? lineList(forMqadmin) : '',
    ),
  ].join('');
}

function nextText(paint: Paint, options: Options, nodes: readonly NodeEntry[]): string {
  const { out } = options;
  const rows = nodes.map((node) => [join(out, node.name), node.site, hostOf(node)]);
  const arePods = nodes.every((node) => POD_HOST.test(hostOf(node)));
  return [
    `${table(paint, ['FOLDER', 'SITE', 'HOST'], rows)}\n`,
    arePods ? stepsForKubernetes(paint) : stepsForHosts(paint, options, nodes),
    `\nKeep ${out} in a safe place: certificates are renewed with its ${AUTHORITY_FILES.key}, and a backup needs its steering-secret.`,
  ].join('');
}

export const init: Complete = (command, register) =>
  register(
    command
      .argument('<first-idc>', "the host of the first IDC's node: [SITE=]HOST (default site: idc-a)")
      .argument('<second-idc>', "the host of the second IDC's node: [SITE=]HOST (default site: idc-b)")
      .argument('<witness>', "the host of the witness's node: [SITE=]HOST (default site: witness)")
      .option('--out <folder>', 'the new folder to write into', DEFAULT_TIER_FOLDER)
      .option(
        '--sentinel-port <port>',
        'the port on which the nodes listen for Sentinel clients; change it if a Redis Sentinel already uses the default port',
        readCount(1),
        PORTS.sentinel,
      )
      .option('--rocketmq', `also listen for RocketMQ brokers and clients, on port ${PORTS.rocketmq}`)
      .option(
        '--broker-ranges <ranges>',
        "the addresses or ranges of the RocketMQ brokers' hosts and NAT gateways, separated by commas; required with --rocketmq",
        readRanges,
      )
      .option(
        '--plain-clients',
        'let existing Sentinel and RocketMQ clients connect as they do now, without TLS or a login',
      ),
    async ({ paint }, { positionals, options }) => {
      const nodes = entriesOf(positionals, options);
      checkBrokerRanges(options);
      await writeFolders(options, nodes);
      return done({ folder: resolve(options.out), nodes }, nextText(paint, options, nodes));
    },
  );
