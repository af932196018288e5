/** `pollux doctor`: checks a running tier and its surroundings from every node, and says what to change. */

import type { AnswerOf } from '../../contract/endpoints.ts';
import type { StatusAnswer } from '../../contract/status.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { LEAST_FREE_DISK_BYTES } from '../../core/primitives/limits.ts';
import { firstNames } from '../../core/primitives/lists.ts';
import { sizeText } from '../../core/primitives/size-text.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import { AdminClient } from '../../sdk/admin-client.ts';
import { orFail } from '../ask.ts';
import { askForStatus } from '../ask-for-status.ts';
import { done, EXIT, failureText, type Outcome } from '../outcome.ts';
import type { Complete, Invocation } from '../register.ts';
import { lineList, type Paint } from '../terminal.ts';

/** A node holds two connections to each server. The rest is for its clients and files. */
const OPEN_FILES = { perBroker: 2, besides: 4_096, usedShare: 0.8 } as const;
const ALERTS_SHOWN = 10;
const BROKERS_SHOWN = 6;

/** `advice` does not fail the command: the tier keeps its promises, and could be safer. */
type Finding = { readonly level: 'problem' | 'advice'; readonly text: string };
type Check = { readonly name: string; readonly passed: string; readonly findings: readonly Finding[] };
type NodeChecks = AnswerOf<'checks'>;
type Scene = { readonly status: StatusAnswer; readonly nodes: readonly NodeChecks[] };

const problem = (text: string): Finding => ({ level: 'problem', text });
const advice = (text: string): Finding => ({ level: 'advice', text });

/** The alerts that belong to a check. All others are listed under `alerts`. */
const ALERTS_OF: Readonly<Record<string, readonly string[]>> = {
  nodes: [
    'noMajority',
    'noLeader',
    'nodeStalled',
    'nodeSilent',
    'nodeJoining',
    'nodeLinkCut',
    'oneSiteOnly',
    'tierReplaced',
  ],
  backups: ['backupFails'],
  configuration: ['steeringSecretDiffers', 'configurationDiffers'],
  clocks: ['nodeClockDiffers', 'clockDiffers'],
  disks: ['nodeDiskSlow'],
  brokers: ['brokerUnreachable', 'brokerRefuses'],
  certificates: [
    'certificateExpires',
    'certificateUnusable',
    'serverCertificateExpires',
    'serverCertificateExpired',
  ],
  'broker settings': [
    'settingsDiffer',
    'bootsUnfenced',
    'incompleteCopy',
    'evictsQueues',
    'brokerAcknowledgesEarly',
    'brokerCountsCopies',
    'brokerDropsSlaves',
    'plugInOutdated',
    'brokerUnprotected',
    'minInSyncLowered',
    'knownFault',
  ],
};

function alertFindings({ alerts }: StatusAnswer, check: string): Finding[] {
  const checkOf = (name: string): string =>
    Object.keys(ALERTS_OF).find((one) => ALERTS_OF[one]?.includes(name)) ?? 'alerts';
  const own = alerts.filter(({ name = '' }) => checkOf(name) === check);
  const findings = own
    .slice(0, ALERTS_SHOWN)
    .map(({ severity, message }) =>
      (severity === 'notice' && check === 'alerts' ? advice : problem)(message),
    );
  return own.length > ALERTS_SHOWN
    ? [...findings, advice(`'pollux alerts' lists ${own.length - ALERTS_SHOWN} more.`)]
    : findings;
}

function layoutFindings({ nodes }: StatusAnswer): Finding[] {
  const voters = nodes.filter(({ learner }) => !learner);
  const versions = new Set(nodes.flatMap(({ health }) => health?.version ?? []));
  const crowded = voters.find(
    ({ site }) => voters.filter((one) => one.site === site).length * 2 >= voters.length,
  );
  return [
    ...(crowded
      ? [
          problem(
            `The loss of ${crowded.site} costs the majority. Add nodes at other sites with 'pollux member add'.`,
          ),
        ]
      : []),
    ...(versions.size > 1
      ? [advice(`The nodes run ${[...versions].join(' and ')}. 'pollux tier upgrade' shows the next step.`)]
      : []),
  ];
}

function openFileFindings({ node, machine, brokers }: NodeChecks): Finding[] {
  if (!machine?.openFiles) return [advice(`${node} cannot read its limit of open files.`)];
  const { used, limit } = machine.openFiles;
  const needed = Math.max(
    OPEN_FILES.besides + OPEN_FILES.perBroker * brokers,
    Math.ceil(used / OPEN_FILES.usedShare),
  );
  return limit >= needed
    ? []
    : [
        problem(
          `${node} may open ${limit} files, and uses ${used}. Raise LimitNOFILE or ulimit -n to at least ${needed}.`,
        ),
      ];
}

function spaceFindings({ node, machine }: NodeChecks): Finding[] {
  const free = machine?.freeBytes ?? null;
  if (free === null) return [advice(`${node} cannot read the free space of its data directory.`)];
  return free >= LEAST_FREE_DISK_BYTES
    ? []
    : [
        problem(
          `${node} has ${sizeText(free)} free for its data directory. Keep ${sizeText(LEAST_FREE_DISK_BYTES)} free.`,
        ),
      ];
}

function reachFindings({ node, unreached, examples }: NodeChecks): Finding[] {
  if (unreached === 0) return [];
  const named = firstNames(examples, examples.length, unreached);
  return [problem(`${node} does not reach ${named}. Start them, or open the firewall to this node.`)];
}

function unreadCertificates(nodes: readonly NodeChecks[]): Finding[] {
  const [ofLeader] = nodes.flatMap(({ serverCertificates }) => serverCertificates ?? []);
  if (ofLeader === undefined)
    return [advice('Not checked on Redis servers and brokers, because the leader is missing or busy.')];
  const { unread, examples } = ofLeader;
  const named = firstNames(examples, examples.length, unread);
  return unread === 0
    ? []
    : [advice(`Not checked on ${named}, with which the leader has completed no recent TLS handshake.`)];
}

/** What the leader has read from RocketMQ's brokers. A node that reports on their hooks knows that there are some. */
function brokerSettingsOf(nodes: readonly NodeChecks[]): Omit<Check, 'name'> {
  const passed = 'none was found that breaks a promise';
  const [read] = nodes.flatMap(({ brokerSettings }) => brokerSettings ?? []);
  if (read !== undefined)
    return {
      passed: `${passed}, and no wrong value or difference on ${counted(read.brokers, 'RocketMQ broker')}`,
      findings: read.findings,
    };
  const unread = "Not checked on RocketMQ's brokers, because the leader is missing.";
  const hasBrokers = nodes.some(({ rateLimitHooks }) => rateLimitHooks !== undefined);
  return { passed, findings: hasBrokers ? [advice(unread)] : [] };
}

/** One finding for each gap, with the nodes that have it. */
function gapFindings(nodes: readonly NodeChecks[]): Finding[] {
  const byMessage = new Map<string, string[]>();
  for (const { node, securityGaps } of nodes)
    for (const { message } of securityGaps) byMessage.set(message, [...(byMessage.get(message) ?? []), node]);
  return [...byMessage].map(([message, names]) =>
    advice(names.length === nodes.length ? message : `${names.join(', ')}: ${message}`),
  );
}

/** Only advice, because Prometheus or `pollux status --check` may page the operators instead. */
function webhookFindings(nodes: readonly NodeChecks[]): Finding[] {
  const without = nodes.flatMap(({ node, machine }) => (machine?.hasOperatorsWebhook === false ? node : []));
  if (without.length === 0) return [];
  const remedy = "Set 'governance.webhooks.operators' in the configuration: see docs/guides/install.md.";
  return [
    advice(`No operators' webhook is set on ${without.join(', ')}, so no page comes from there. ${remedy}`),
  ];
}

/** Which RocketMQ brokers refuse sends beyond a rate limit. A tier without such brokers has no such check. */
function hookChecks(nodes: readonly NodeChecks[]): Check[] {
  if (nodes.every(({ rateLimitHooks }) => rateLimitHooks === undefined)) return [];
  const name = 'rate limits';
  const [hooks] = nodes.flatMap(({ rateLimitHooks }) => rateLimitHooks ?? []);
  if (hooks === undefined) {
    const why = 'It is not known which brokers enforce them: the leader is new or missing.';
    return [{ name, passed: '', findings: [advice(why)] }];
  }
  const { present, absent, isNeeded } = hooks;
  const enforced = `enforced by ${present.length} of ${counted(present.length + absent.length, 'RocketMQ broker')}`;
  const others = firstNames(absent, BROKERS_SHOWN);
  const remedy = `They are ${enforced}. To limit stock producers, add the jar pollux-rocketmq-broker to ${others}.`;
  const passed = absent.length === 0 ? enforced : `${enforced}; no topic has a limit on ${others}`;
  return [{ name, passed, findings: isNeeded ? [advice(remedy)] : [] }];
}

/** Asks each node at the address that the tier gives to clients. */
async function askNodes(
  { connection }: Invocation,
  { nodes }: StatusAnswer,
): Promise<{ readonly answers: NodeChecks[]; readonly missing: Finding[] }> {
  const asked = await Promise.all(
    nodes.map(async (node) => ({
      node,
      answer: await new AdminClient({ ...connection, nodes: [node.httpUrl] }).call('checks', {}),
    })),
  );
  return {
    answers: asked.flatMap(({ answer }) => (answer.ok ? answer.value : [])),
    missing: asked.flatMap(({ node: { name }, answer }) => {
      if (answer.ok) return [];
      const why = failureText(answer.failure);
      return problem(`${name} was not checked, because this machine got no valid answer: ${why}`);
    }),
  };
}

async function idcFindings({ client }: Invocation, { idcs }: StatusAnswer): Promise<Finding[]> {
  const findings = await Promise.all(
    idcs.map(async ({ name }) => {
      const answer = await client.call('whatIf', { query: { target: name } });
      if (!answer.ok) return [problem(`What the loss of ${name} would cost cannot be computed now.`)];
      const { level, verdict } = answer.value;
      // A group may be meant to stop or to lose writes, so this is never a problem by itself.
      return level === 'ok' ? [] : [advice(`${verdict} See '${commandLine('what-if', [name])}'.`)];
    }),
  );
  return findings.flat();
}

/** What a check could not see. It then does not pass, even without a finding. */
function blindSpots({ status, nodes }: Scene, check: string): Finding[] {
  const unasked = status.nodes
    .map(({ name }) => name)
    .filter((name) => !nodes.some(({ node }) => node === name));
  const isOfServers = check === 'clocks' || check === 'broker settings';
  const isOfLeader = isOfServers || check === 'alerts' || check === 'loss of an IDC';
  if (isOfLeader && status.stale)
    return [advice('Not checked, because the node that answered has no current word from a leader.')];
  if (isOfServers && nodes.every(({ unreached }) => unreached > 0))
    return [advice('Not checked on the servers that the nodes do not reach.')];
  return unasked.length === 0 || check === 'nodes' || (isOfLeader && check !== 'clocks')
    ? []
    : [advice(`Not checked on ${unasked.join(', ')}.`)];
}

function checksOf(
  { status, nodes }: Scene,
  missing: readonly Finding[],
  ofIdcs: readonly Finding[],
): Check[] {
  const asked = counted(nodes.length, 'node');
  const brokers = nodes[0]?.brokers ?? 0;
  const check = (name: string, passed: string, findings: readonly Finding[] = []): Check => ({
    name,
    passed,
    findings: [...alertFindings(status, name), ...findings, ...blindSpots({ status, nodes }, name)],
  });
  // The nodes have just read the certificates, perhaps before their alerts were raised.
  const untold = nodes
    .flatMap((one) => [...one.expiringCertificates, ...(one.serverCertificates?.problems ?? [])])
    .filter((text) => !status.alerts.some(({ message }) => message === text));
  const noBackups = nodes.some(({ machine }) => machine?.writesBackups)
    ? []
    : [advice("No node writes backups. Set 'backups' in the configuration.")];
  const settings = brokerSettingsOf(nodes);
  return [
    check('nodes', `${asked} up, and no site holds the majority`, [...missing, ...layoutFindings(status)]),
    check('configuration', 'the nodes agree'),
    check('clocks', 'those of nodes and Redis servers agree'),
    check('disks', `enough space on ${asked}, and no slow writes`, nodes.flatMap(spaceFindings)),
    check('open files', `enough on ${asked}`, nodes.flatMap(openFileFindings)),
    check(
      'brokers',
      brokers === 0 ? 'the nodes connect to none' : `each of ${asked} reaches all ${brokers}`,
      nodes.flatMap(reachFindings),
    ),
    check('broker settings', settings.passed, settings.findings),
    ...hookChecks(nodes),
    check('loss of an IDC', 'every group recovers by itself, without loss', ofIdcs),
    check(
      'certificates',
      "none of the nodes' is faulty, and none of nodes, servers or brokers expires soon",
      [...untold.map(problem), ...unreadCertificates(nodes)],
    ),
    check('security', 'all ports enforce TLS, and all callers have to log in', gapFindings(nodes)),
    check('backups', 'scheduled, and none has failed', noBackups),
    check(
      'paging',
      "the operators' webhook is set; 'pollux application webhook-test' calls it",
      webhookFindings(nodes),
    ),
    check('alerts', 'no others'),
  ];
}

const levelOf = ({ findings }: Check): Finding['level'] | 'ok' =>
  findings.some(({ level }) => level !== 'advice') ? 'problem' : (findings[0]?.level ?? 'ok');

function checksText(paint: Paint, checks: readonly Check[]): string {
  const width = Math.max(...checks.map(({ name }) => name.length)) + 2;
  const marks = openTable(
    {
      ok: paint.good('ok     '),
      advice: paint.warning('advice '),
      problem: paint.bad('PROBLEM'),
    },
    (level) => paint.bad(level),
  );
  return lineList(
    checks.flatMap(({ name, passed, findings }) =>
      findings.length === 0
        ? `${marks.ok}  ${name.padEnd(width)}${passed}`
        : findings.map(({ level, text }) => `${marks[level]}  ${name.padEnd(width)}${text}`),
    ),
  );
}

async function examine(invocation: Invocation): Promise<Outcome> {
  const { connection, paint, progress } = invocation;
  const status = orFail(await progress.during('asking for the status', askForStatus(connection)));
  const [{ answers, missing }, ofIdcs] = await progress.during(
    'asking every node',
    Promise.all([askNodes(invocation, status), idcFindings(invocation, status)]),
  );
  const checks = checksOf({ status: status, nodes: answers }, missing, ofIdcs);
  const json = {
    checks: checks.map((check) => ({ name: check.name, level: levelOf(check), findings: check.findings })),
  };
  const failures = checks.filter((check) => levelOf(check) === 'problem').length;
  const shown = checksText(paint, checks);
  return failures === 0
    ? done(json, shown)
    : { exit: EXIT.refused, json, shown, text: `pollux: ${counted(failures, 'check')} found problems` };
}

export const doctor: Complete = (command, register) => register(command, examine);
