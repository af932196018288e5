/**
 * `pollux secure`: the steps that close the gaps which `pollux status` names. Those of this file change one node's configuration file
 * or certificate on this machine, and ask no node.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { Command, CommanderError, Option } from 'commander';
import { type Document, isMap, isSeq } from 'yaml';
import { messageOf } from '../../core/primitives/error-message.ts';
import { usage } from '../connection.ts';
import { readDurationIn } from '../duration-options.ts';
import { openNodeFile, saveNodeFile } from '../node-file.ts';
import { collect } from '../option-values.ts';
import { done, type Outcome } from '../outcome.ts';
import { type Subcommand, subcommands } from '../register.ts';
import { createAuthority, readAuthority } from '../security/authority.ts';
import {
  AUTHORITY_DAYS,
  AUTHORITY_FILES,
  CERTIFICATE_DAYS,
  DAY_MS,
  DEFAULT_TIER_FOLDER,
} from '../security/files.ts';
import { certifyNode } from '../security/node-certificate.ts';
import { lineList } from '../terminal.ts';
import { enforceGrants } from './enforce-grants.ts';
import { readHost } from './member.ts';

const RESTART = 'Restart the node, and wait until it is ready before you go on to the next.';

/** Turns an error of a file into a usage error that names the option. */
async function about<Value>(option: string, work: () => Value | Promise<Value>): Promise<Value> {
  try {
    return await work();
  } catch (error) {
    throw error instanceof CommanderError ? error : usage(`${option}: ${messageOf(error)}`);
  }
}

const withConfig = (name: string, description: string) =>
  new Command(name)
    .description(description)
    .requiredOption('--config <file>', "the node's configuration file");

const authority: Subcommand = (register) =>
  register(
    new Command('authority')
      .description('make a certificate authority, for a tier that `pollux init` did not make')
      .option(
        '--out <folder>',
        "the folder to which the authority's key and certificate are written",
        DEFAULT_TIER_FOLDER,
      ),
    async (_invocation, { options: { out } }) => {
      await about('--out', () => {
        mkdirSync(out, { recursive: true, mode: 0o700 });
        return createAuthority(out);
      });
      const caFile = join(out, AUTHORITY_FILES.certificate);
      const keyFile = join(out, AUTHORITY_FILES.key);
      const lines = [`Clients need ${caFile}. Keep ${keyFile} in a safe place, and not on a node.`];
      return done({ caFile, keyFile }, lineList(lines));
    },
  );

const validForOption = () =>
  new Option('--valid-for <duration>', 'how long the certificate is valid')
    .argParser(readDurationIn(DAY_MS, AUTHORITY_DAYS * DAY_MS))
    .default(CERTIFICATE_DAYS * DAY_MS, `${CERTIFICATE_DAYS}d`);

const certificate: Subcommand = (register) =>
  register(
    withConfig(
      'certificate',
      "make or renew the node's certificate; a node that had no TLS is configured to accept both TLS and plain text",
    )
      .option(
        '--authority <folder>',
        'the folder with the certificate authority, as written by `pollux init` or `pollux secure authority`',
        DEFAULT_TIER_FOLDER,
      )
      .option(
        '--host <host>',
        'an additional host name or address to put into the certificate, repeatable',
        collect(readHost),
      )
      .addOption(validForOption()),
    async (_invocation, { options }) => {
      const file = await about('--config', () => openNodeFile(options.config));
      const signer = await about(
        `--authority: ${options.authority} holds no authority; 'pollux secure authority' makes one`,
        () => readAuthority(options.authority),
      );
      const terms = { hosts: options.host ?? [], days: options.validFor / DAY_MS, keepsNames: true };
      const issued = await about('--config', () => certifyNode(file, signer, terms));
      if (!issued.isRenewal) await about('--config', () => saveNodeFile(file));
      const lines = [
        `${issued.certificateFile} is valid for ${issued.hosts.join(', ')} until ${issued.validUntil.slice(0, 10)}.`,
        issued.isRenewal
          ? 'A running node uses it within a second of finding it there, with its key.'
          : `${file.path} now has the section tls. ${RESTART}`,
      ];
      return done(issued, lineList(lines));
    },
  );

/** Edits the node's configuration file. `edit` returns what now holds. */
const editConfig = (path: string, edit: (document: Document) => string): Promise<Outcome> =>
  about('--config', () => {
    const file = openNodeFile(path);
    const effect = edit(file.document);
    const isChanged = saveNodeFile(file);
    return done(
      { config: file.path, isChanged },
      lineList([effect, isChanged ? RESTART : `${file.path} said so already.`]),
    );
  });

const LISTENERS = ['http', 'sentinel', 'rocketmq'] as const;

function enforceTls(document: Document, { except = [] }: { readonly except?: readonly string[] }): string {
  if (!isMap(document.get('tls')))
    throw new Error("the node has no certificate yet; run 'pollux secure certificate' first");
  document.setIn(['tls', 'mode'], 'enforcing');
  for (const listener of LISTENERS)
    if (except.includes(listener)) document.setIn(['tls', listener], 'permissive');
    else document.deleteIn(['tls', listener]);
  if (document.hasIn(['rocketmq', 'listenerTls', 'certificateFile']) && !except.includes('rocketmq'))
    document.setIn(['rocketmq', 'listenerTls', 'mode'], 'enforcing');
  const nodes = document.get('nodes');
  for (const node of isSeq(nodes) ? nodes.items : []) {
    if (!isMap(node) || !/^http:/i.test(String(node.get('http')))) continue;
    const { hostname, port } = new URL(String(node.get('http')));
    node.set('http', `https://${hostname}:${port || 80}`);
  }
  const exceptions = except.length === 0 ? '' : `, except at these listeners: ${except.join(', ')}`;
  return `The node will refuse plain text${exceptions}. It will name all nodes by https URLs.`;
}

/** A key without a value, as in `access:`, is no map to set anything in. */
function setAccess(document: Document, setting: string): void {
  if (document.get('access') == null) document.delete('access');
  document.setIn(['access', setting], true);
}

/** Gives the Sentinel listener a user `default` without a password, or takes it away. */
function setOpenSentinel(document: Document, isOpen: boolean): void {
  const users = document.getIn(['sentinel', 'users']);
  const at = isSeq(users)
    ? users.items.findIndex((user) => isMap(user) && user.get('name') === 'default')
    : -1;
  if (!isOpen && at >= 0 && !document.hasIn(['sentinel', 'users', at, 'password']))
    document.deleteIn(['sentinel', 'users', at]);
  if (!isOpen || at >= 0 || !document.hasIn(['listen', 'sentinel'])) return;
  if (isSeq(users)) users.add(document.createNode({ name: 'default' }));
  else document.set('sentinel', document.createNode({ users: [{ name: 'default' }] }));
}

function requireTokens(document: Document, { except }: { readonly except?: 'sentinel' }): string {
  setAccess(document, 'readsNeedToken');
  setOpenSentinel(document, except !== undefined);
  const sentinel =
    except === undefined ? ' Sentinel clients will need a token or a user of sentinel.users.' : '';
  return `The command line, the console, the SDK and Prometheus will need a token for everything.${sentinel}`;
}

function requireSessionSecrets(document: Document): string {
  setAccess(document, 'sessionsNeedSecret');
  return 'The node will refuse client sessions that have no secret. Every supported SDK sends one.';
}

export const secure = subcommands(
  authority,
  certificate,
  (register) =>
    register(
      withConfig(
        'enforce-tls',
        'configure a node to refuse plain text; do this once every node has its certificate and the clients use TLS',
      ).addOption(
        new Option(
          '--except <listener...>',
          'keep accepting plain text at these listeners, because their clients cannot use TLS yet',
        ).choices(LISTENERS),
      ),
      (_invocation, { options }) => editConfig(options.config, (document) => enforceTls(document, options)),
    ),
  (register) =>
    register(
      withConfig(
        'require-tokens',
        'configure a node to require a token for reads too; do this once all clients have a token',
      ).addOption(
        new Option('--except <listener>', 'keep accepting Sentinel clients that do not log in').choices([
          'sentinel',
        ]),
      ),
      (_invocation, { options }) =>
        editConfig(options.config, (document) => requireTokens(document, options)),
    ),
  (register) =>
    register(
      withConfig(
        'require-session-secrets',
        'configure a node to refuse client sessions that have no secret, because those can be impersonated',
      ),
      (_invocation, { options }) => editConfig(options.config, requireSessionSecrets),
    ),
  enforceGrants,
);
