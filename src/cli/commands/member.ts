/** `pollux member`: lists the pollux nodes, and adds, removes, replaces or readdresses one. */

import { resolve } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import type { MemberAnswer, MemberChangeAnswer } from '../../contract/members.ts';
import { splitAddress } from '../../core/primitives/address.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { messageOf } from '../../core/primitives/error-message.ts';
import type { AdminAnswer } from '../../sdk/admin-client.ts';
import { follow, orFail } from '../ask.ts';
import { usage } from '../connection.ts';
import { optionalMaxWait } from '../duration-options.ts';
import {
  changeForJoining,
  type EditedFile,
  joiningSettings,
  openNodeFile,
  saveNodeFile,
} from '../node-file.ts';
import { readNodeUrl } from '../option-values.ts';
import { done, failed, type Outcome } from '../outcome.ts';
import { type Invocation, type OptionsOf, type Subcommand, subcommands } from '../register.ts';
import { lineList, type Paint, table } from '../terminal.ts';
import { memberRecover } from './member-recover.ts';

const POLL_MS = 250;

type Listed = MemberChangeAnswer['members'][number] & Partial<MemberAnswer>;
type Addresses = { peer?: string; httpUrl?: string; sentinel?: string; rocketmq?: string };
type Terms = { readonly plan?: true; readonly allowOneSite?: true };
type AddressOptions = OptionsOf<typeof withAddresses> & { readonly config?: string; readonly wait?: number };

function memberTable(paint: Paint, members: readonly Listed[]): string {
  const rows = members.map(({ name, site, leader, learner, health, peer, httpUrl, sentinel, rocketmq }) => [
    name,
    site,
    leader ? paint.good('leader') : learner ? paint.warning('learner') : 'voter',
    ...(health === undefined ? [] : [health.state === 'up' ? paint.good('up') : paint.bad(health.state)]),
    ...[peer, httpUrl, sentinel, rocketmq].map((address) => address ?? ''),
  ]);
  const state = members.some(({ health }) => health !== undefined) ? ['STATE'] : [];
  return table(paint, ['NODE', 'SITE', 'ROLE', ...state, 'PEER', 'HTTP', 'SENTINEL', 'ROCKETMQ'], rows);
}

export function readHost(text: string): string {
  const host = text.includes(':') && !text.startsWith('[') ? `[${text}]` : text;
  if (!/^(?:\[[0-9a-fA-F:.]+\]|[A-Za-z0-9._-]+)$/.test(host) || !URL.canParse(`http://${host}`))
    throw new InvalidArgumentError(`'${text}' is not a host name or an IP address; give it without a port.`);
  return host;
}

/** The addresses of `model`, with the same ports at another host. */
function atHost(host: string, model: Listed): Addresses {
  const moved = (key: 'peer' | 'sentinel' | 'rocketmq') =>
    model[key] === null ? {} : { [key]: `${host}:${splitAddress(model[key]).port}` };
  const url = new URL(model.httpUrl);
  url.hostname = host;
  return { ...moved('peer'), ...moved('sentinel'), ...moved('rocketmq'), httpUrl: url.origin };
}

/** The addresses that the options give. `--host` takes its ports from the node `name`, or else from the first node. */
async function addressesOf(
  { client }: Invocation,
  name: string,
  options: AddressOptions,
): Promise<AdminAnswer<Addresses>> {
  const { host, peer, http: httpUrl, sentinel, rocketmq } = options;
  const given = Object.entries({ peer, httpUrl, sentinel, rocketmq }).filter(
    ([, value]) => value !== undefined,
  );
  const listed = await client.call('memberList', {});
  if (!listed.ok) return listed;
  const { members } = listed.value;
  const model = members.find((one) => one.name === name) ?? members[0];
  const ofHost = host === undefined || model === undefined ? {} : atHost(host, model);
  return { ...listed, value: { ...ofHost, ...Object.fromEntries(given) } };
}

/** The file that `--config` names. It is read before the change, so that a wrong path changes nothing. */
function readNodeFile({ config: path }: AddressOptions): EditedFile | null {
  try {
    return path === undefined ? null : openNodeFile(path);
  } catch (error) {
    throw usage(`--config: ${messageOf(error)}`);
  }
}

/** Issues the new machine's certificate if the file lies in the folder of `pollux init`, and else says that it needs one. */
async function certify(file: EditedFile): Promise<string[]> {
  if (!file.document.has('tls')) return [];
  const { readAuthority } = await import('../security/authority.ts');
  const { certifyNode } = await import('../security/node-certificate.ts');
  try {
    const authority = readAuthority(resolve(file.path, '../..'));
    const { certificateFile, hosts } = await certifyNode(file, authority, { keepsNames: false });
    return [`${certificateFile} is a new certificate for ${hosts.join(', ')}.`];
  } catch {
    const command = commandLine('secure certificate', [], { config: file.path, authority: 'FOLDER' });
    return [`The node needs a certificate for its addresses, from your own authority or from '${command}'.`];
  }
}

/** Rewrites the file for the new machine, or else says how to. */
async function prepareMachine(
  name: string,
  { index, members }: MemberChangeAnswer,
  file: EditedFile | null,
): Promise<string[]> {
  const self = members.find((one) => one.name === name);
  if (index === null || self === undefined) return [];
  const votes = `${name} votes once it has caught up; 'pollux member list' shows that. Stop no other node until then.`;
  const byHand = [
    `Start ${name} with an empty data directory, and with the configuration and secrets of another node.`,
    'Adapt `listen` and any certificate, and replace these settings:',
    '',
    ...joiningSettings(name, members)
      .trimEnd()
      .split('\n')
      .map((line) => `    ${line}`),
    '',
    votes,
  ];
  if (file === null) return byHand;
  try {
    changeForJoining(file, self, members);
    saveNodeFile(file);
    return [
      ...(await certify(file)),
      `${file.path} is now the configuration of ${name}. Install it with its secrets, and start the node with an empty data directory.`,
      votes,
    ];
  } catch (error) {
    return [`${file.path} cannot be written: ${messageOf(error)}`, ...byHand];
  }
}

function changeOutcome(paint: Paint, change: MemberChangeAnswer, next: readonly string[]): Outcome {
  const { index, detail, warnings, members } = change;
  const head = index === null ? `plan: ${detail}; nothing was changed` : `done: ${detail}`;
  const lines = lineList([head, ...warnings.map((warning) => paint.warning(`! ${warning}`))]);
  return done(change, `${lines}\n\n${memberTable(paint, members)}\n${index === null ? '' : lineList(next)}`);
}

async function awaitVote(
  { client }: Invocation,
  name: string,
  index: number,
  timeoutMs: number,
): Promise<boolean> {
  const look = () => client.call('memberList', {});
  for await (const listed of follow(look, { everyMs: POLL_MS, forMs: timeoutMs })) {
    // A node that has not applied the change yet still lists the former machine as a voter.
    if (!listed.ok || listed.value.appliedIndex < index) continue;
    if (listed.value.members.some((one) => one.name === name && one.learner !== true)) return true;
  }
  return false;
}

/** The outcome of a change after which a new machine has to start. */
async function joinOutcome(
  invocation: Invocation,
  name: string,
  answer: MemberChangeAnswer,
  { maxWait: maxWaitMs, file }: { readonly maxWait?: number | undefined; readonly file: EditedFile | null },
): Promise<Outcome> {
  const { paint, progress, interruption } = invocation;
  const outcome = changeOutcome(paint, answer, await prepareMachine(name, answer, file));
  if (maxWaitMs === undefined || answer.index === null) return outcome;
  for (const line of outcome.text.split('\n')) progress.note(line);
  interruption.say(`${name} is a learner, and votes once it has started and caught up`);
  const votes = await progress.during(
    `waiting until ${name} votes`,
    awaitVote(invocation, name, answer.index, maxWaitMs),
  );
  return votes
    ? done(answer, `${name} has caught up, and votes`)
    : failed(
        'outcomeUnknown',
        `${name} does not vote after ${maxWaitMs / 1_000} s; it is still a learner, and its log says what it waits for`,
      );
}

const withTerms = (command: Command) =>
  command
    .argument('<name>', 'the name of the node')
    .option('--plan', 'only check the change, and show which nodes the tier would have');

const withAddresses = (command: Command) =>
  withTerms(command)
    .option(
      '--host <host>',
      "use this host in all of the node's addresses; an existing node keeps its ports, and a new node gets the ports of the tier's first node",
      readHost,
    )
    .option('--peer <host:port>', 'the address at which the other nodes reach this node')
    .option('--http <url>', 'the URL at which clients and operators reach this node', readNodeUrl)
    .option('--sentinel <host:port>', 'the address announced to Sentinel clients')
    .option('--rocketmq <host:port>', 'the address announced to RocketMQ brokers and clients');

const oneSiteOption = () =>
  new Option('--allow-one-site', 'proceed even if a single site would then have the majority of the nodes');
const configOption = () =>
  new Option(
    '--config <file>',
    "a copy of any node's configuration file, which is rewritten for the new machine",
  );
const waitOption = () =>
  optionalMaxWait(
    'wait up to this long until the node has started, caught up and become a voter (default: do not wait)',
  );

const termsOf = ({ plan, allowOneSite }: Terms) => ({
  plan: plan === true,
  allowOneSite: allowOneSite === true,
});

const memberList: Subcommand = (register) =>
  register(
    new Command('list').description('list the nodes with their roles and addresses'),
    async ({ ask, paint }) => {
      const answer = await ask('asking for the members', 'memberList', {});
      return done(answer, memberTable(paint, answer.members));
    },
  );

const memberAdd: Subcommand = (register) =>
  register(
    withAddresses(new Command('add'))
      .description(
        'add a node to the tier; it first copies the log as a non-voting learner, and then becomes a voter',
      )
      .requiredOption('--site <site>', 'the site in which the new node runs')
      .addOption(
        new Option(
          '--site-kind <kind>',
          'the kind of the site, if --site names a site that is new to the tier',
        ).choices(['idc', 'witness']),
      )
      .addOption(oneSiteOption())
      .addOption(configOption())
      .addOption(waitOption()),
    async (invocation, { positionals: [name], options }) => {
      const { site, siteKind, host, peer, http } = options;
      if (host === undefined && (peer === undefined || http === undefined))
        throw usage('say where the node is: --host, or both --peer and --http');
      const file = readNodeFile(options);
      const addresses = orFail(await addressesOf(invocation, name, options));
      const body = { name, site, siteKind, peer: '', httpUrl: '', ...addresses, ...termsOf(options) };
      const answer = await invocation.ask(`adding ${name}`, 'memberAdd', { body });
      return joinOutcome(invocation, name, answer, { ...options, file });
    },
  );

const memberReplace: Subcommand = (register) =>
  register(
    withAddresses(new Command('replace'))
      .description(
        'replace a node with one of the same name on a new machine or with an empty data directory; the old node can no longer join',
      )
      .addOption(configOption())
      .addOption(waitOption()),
    async (invocation, { positionals: [name], options }) => {
      const file = readNodeFile(options);
      const addresses = orFail(await addressesOf(invocation, name, options));
      const request = { parameters: { name }, body: { ...addresses, ...termsOf(options) } };
      const answer = await invocation.ask(`replacing ${name}`, 'memberReplace', request);
      return joinOutcome(invocation, name, answer, { ...options, file });
    },
  );

const memberUpdate: Subcommand = (register) =>
  register(
    withAddresses(new Command('update')).description(
      'change the addresses of a node that keeps its data directory',
    ),
    async (invocation, { positionals: [name], options }) => {
      const { ask, paint } = invocation;
      const addresses = orFail(await addressesOf(invocation, name, options));
      if (Object.keys(addresses).length === 0)
        throw usage('give an address: --host, --peer, --http, --sentinel or --rocketmq');
      const request = { parameters: { name }, body: { ...addresses, ...termsOf(options) } };
      const answer = await ask(`updating ${name}`, 'memberUpdate', request);
      const next = `If ${name} does not listen there yet, change \`listen\` and its entry in \`nodes\`, and restart only that node.`;
      return changeOutcome(paint, answer, [next]);
    },
  );

const memberRemove: Subcommand = (register) =>
  register(
    withTerms(new Command('remove'))
      .description('remove a node from the tier permanently')
      .addOption(oneSiteOption()),
    async ({ ask, paint }, { positionals: [name], options }) => {
      const request = { parameters: { name }, body: termsOf(options) };
      const answer = await ask(`removing ${name}`, 'memberRemove', request);
      const next = `${name} exits when it next reaches another node. Disable its service, and take it out of the clients' lists.`;
      return changeOutcome(paint, answer, [next]);
    },
  );

export const member = subcommands(
  memberList,
  memberAdd,
  memberReplace,
  memberUpdate,
  memberRemove,
  memberRecover,
);
