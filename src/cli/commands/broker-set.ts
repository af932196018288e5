/** `pollux broker-set`: RocketMQ's broker sets. */

import { Command, Option } from 'commander';
import type { BrokerSetRecordAnswer } from '../../contract/broker-set-history.ts';
import type { BrokerSetDetail, BrokerSetSummary } from '../../contract/broker-sets.ts';
import { BROKER_SET_POLICIES, ON_SHORTAGE } from '../../contract/choices.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { durationText } from '../../core/primitives/figure-text.ts';
import { lossStepOf, MESSAGES_LOST } from '../../core/primitives/stored-details.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import { brokerFactText, brokerTables } from '../../reports/details.ts';
import { orFail } from '../ask.ts';
import { withDetails } from '../details.ts';
import { detectionOption } from '../duration-options.ts';
import { listBrokerSets } from '../lists.ts';
import { readCount } from '../option-values.ts';
import { done, failed } from '../outcome.ts';
import { type Subcommand, subcommands } from '../register.ts';
import { facts, type Paint, section, table } from '../terminal.ts';
import { alertSection, protectionSection, timeText } from '../words.ts';
import { brokerSetConfig } from './broker-set-config.ts';
import { brokerSetElect } from './broker-set-elect.ts';

const masterText = (paint: Paint, { from, to }: BrokerSetRecordAnswer): string =>
  `${from ?? 'none'} -> ${to ?? paint.bad('nobody')}`;

const reasonText = (paint: Paint, { reason, unsafe }: BrokerSetRecordAnswer): string =>
  unsafe ? paint.warning(`${reason}, unsafe`) : reason;

function lossText({ loss, predictedLossBytes, tailBytes, steps, to }: BrokerSetRecordAnswer): string {
  // Only an election can lose messages, and the record of the next one says whether it has.
  if (to === null) return '-';
  const found = lossStepOf(steps);
  if (found !== undefined)
    return `unknown (messages were ${found.step === MESSAGES_LOST ? 'lost' : 'unreadable'})`;
  if (loss === 'none') return 'nothing';
  if (predictedLossBytes !== null) return `${predictedLossBytes} bytes`;
  return tailBytes === undefined ? 'unknown' : `unknown (tail of ${tailBytes} bytes)`;
}

/** Says what the figure for the loss rests on. */
function lossBasis(record: BrokerSetRecordAnswer): [string, string][] {
  const { loss, predictedLossBytes, tailBytes, reason, unsafe, to, steps } = record;
  const found = lossStepOf(steps);
  if (found !== undefined) return [['known', found.detail]];
  if (loss === 'none') return [['proven', 'no acknowledged message was lost']];
  if (tailBytes !== undefined)
    return [['old master', `returned with ${tailBytes} bytes that its successor lacks, acknowledged or not`]];
  if (unsafe) return [];
  const replacesLostMaster = to !== null && ['masterLost', 'masterBack', 'operator'].includes(reason);
  if (replacesLostMaster && loss === undefined && predictedLossBytes === null)
    return [
      [
        'not proven',
        "a power cut or an older disk can lose what was confirmed after the master's last heartbeat",
      ],
    ];
  if (loss === 'unknown')
    return [
      ['old master', 'runs without the plug-in, and may have acknowledged messages that its successor lacks'],
    ];
  if (reason !== 'masterLost' || to === null) return [];
  return [
    [
      'not counted',
      "what a cut-off master of 5.4.0 or newer acknowledged later: 'pollux alerts explain brokerDropsSlaves'",
    ],
  ];
}

/** A table of elections, in the order in which the node returned them: newest first. */
function electionTable(paint: Paint, records: readonly BrokerSetRecordAnswer[]): string {
  return table(
    paint,
    ['RECORD', 'AT', 'BROKER SET', 'REASON', 'EPOCH', 'MASTER', 'AT MOST LOST', 'BY'],
    records.map((record) => [
      record.id,
      timeText(record.wallMs),
      `${record.cluster}/${record.brokerSet}`,
      reasonText(paint, record),
      String(record.masterEpoch),
      masterText(paint, record),
      lossText(record),
      record.by,
    ]),
  );
}

function electionText(paint: Paint, record: BrokerSetRecordAnswer): string {
  const { evidence, candidates, steps } = record;
  const firstMs = evidence[0]?.wallMs ?? record.wallMs;
  const since = (wallMs: number): string => (wallMs < firstMs ? '-' : `+${durationText(wallMs - firstMs)}`);
  const head = facts([
    ['record', record.id],
    ['broker set', `${record.cluster}/${record.brokerSet}`],
    ['reason', reasonText(paint, record)],
    ['master', masterText(paint, record)],
    ['master epoch', String(record.masterEpoch)],
    ['by', record.by],
    ['at most lost', lossText(record)],
    ...lossBasis(record),
  ]);
  const evidenceTable = table(
    paint,
    ['NODE', 'SITE', 'VERDICT', 'AT', 'WHAT IT SAW'],
    evidence.map((one) => [one.node, one.site, one.verdict, timeText(one.wallMs), one.detail]),
  );
  const candidateTable = table(
    paint,
    ['BROKER', 'IDC', 'EPOCH', 'OFFSET', 'CHOSEN', 'WHY'],
    candidates.map((one) => [
      String(one.id),
      one.site ?? '',
      one.epoch === null ? '' : String(one.epoch),
      one.maxOffset ?? '',
      one.chosen ? paint.good('yes') : 'no',
      one.detail,
    ]),
  );
  const stepTable = table(
    paint,
    ['AT', 'SINCE START', 'STEP', 'DETAIL'],
    steps.map((one) => [timeText(one.wallMs), since(one.wallMs), one.step, one.detail]),
  );
  return [
    `${head}\n`,
    section(paint, 'EVIDENCE', evidence.length === 0 ? '' : evidenceTable),
    section(paint, 'CANDIDATES', candidates.length === 0 ? '' : candidateTable),
    section(paint, 'STEPS', steps.length === 0 ? '' : stepTable),
  ].join('');
}

/** `pollux broker-set election`: one election, with each node's observations, the candidates and the steps. */
const brokerSetElection: Subcommand = (register) =>
  register(
    new Command('election')
      .description(
        'show one election: what each node observed, the candidates for master, and how long each step took',
      )
      .argument('<record>', "the id of the election, from the column RECORD of 'broker-set history'"),
    async ({ ask, paint }, { positionals: [id] }) => {
      const answer = await ask(`asking for ${id}`, 'brokerSetHistoryGet', { parameters: { id } });
      return done(answer, electionText(paint, answer));
    },
  );

/** `pollux broker-set history`: elections of RocketMQ broker sets, and masters lost without a successor. */
const brokerSetHistory: Subcommand = (register) =>
  register(
    new Command('history')
      .description('list the elections of broker sets, newest first')
      .argument('[name]', 'list only the elections of this broker set')
      .option('--limit <count>', 'the maximum number of entries to list', readCount(1), 20),
    async ({ ask, paint }, { positionals: [name], options: { limit } }) => {
      const answer = await ask('asking for the history', 'brokerSetHistory', {
        query: { limit: String(limit), ...(name === undefined ? {} : { brokerSet: name }) },
      });
      const { records } = answer;
      if (records.length === 0) return done(answer, 'no master was ever elected here');
      const hint = "'pollux broker-set election RECORD' shows who saw what, and who else could be chosen";
      return done(answer, `${electionTable(paint, records)}\n${hint}`);
    },
  );

const brokerMasterText = ({ id, site, address }: NonNullable<BrokerSetSummary['master']>): string =>
  `${id} (${site ?? 'IDC unknown'}, ${address === '' ? 'address unknown' : address})`;

function brokerSetPolicyText(paint: Paint, controlled: BrokerSetSummary['controlled']): string {
  if (controlled === null) return '';
  const { policy, degraded, unproven } = controlled;
  if (degraded) return paint.warning(`${policy}, degraded`);
  return unproven ? paint.warning(`${policy}, unproven`) : policy;
}

/** `pollux broker-set list`. A brokerName is unique over all clusters, so all clusters are shown. */
const brokerSetList: Subcommand = (register) =>
  register(
    new Command('list').description('list the broker sets of all clusters'),
    async ({ client, paint, progress }) => {
      const answer = orFail(await progress.during('asking for the broker sets', listBrokerSets(client)));
      const { brokerSets, stale } = answer;
      if (brokerSets.length === 0) {
        return done(
          answer,
          'no broker sets; a set appears once a RocketMQ broker starts with the pollux nodes as namesrvAddr and controllerAddr',
        );
      }
      const rows = brokerSets.map((set) => [
        set.cluster,
        set.name,
        set.master === null ? paint.bad('none') : brokerMasterText(set.master),
        set.controlled === null ? '' : String(set.controlled.masterEpoch),
        set.controlled === null ? '' : set.controlled.syncStateSet.join(' '),
        String(set.brokers),
        brokerSetPolicyText(paint, set.controlled),
        set.controlled?.onShortage ?? '',
        set.controlled === null
          ? paint.warning('routes only')
          : set.controlled.automaticStopped
            ? paint.warning('stopped')
            : 'on',
      ]);
      const headings = ['CLUSTER', 'NAME', 'MASTER', 'EPOCH', 'IN SYNC', 'BROKERS', 'POLICY'];
      const note = stale
        ? `\n${paint.warning('this may be old: the node cannot confirm that it is current')}`
        : '';
      return done(answer, `${table(paint, [...headings, 'ON SHORTAGE', 'AUTOMATIC'], rows)}${note}`);
    },
  );

/** `pollux broker-set set`: the settings of a RocketMQ broker set that can be changed while it runs. */
type Change = {
  readonly policy?: (typeof BROKER_SET_POLICIES)[number];
  readonly onShortage?: (typeof ON_SHORTAGE)[number];
  readonly detection?: number;
  readonly uncleanElection?: 'on' | 'off';
};

function changeText({ policy, onShortage, detection, uncleanElection }: Change): string {
  const parts = [
    policy === undefined ? null : `policy ${policy}`,
    onShortage === undefined ? null : `on shortage ${onShortage}`,
    detection === undefined ? null : `detection ${durationText(detection)}`,
    uncleanElection === undefined ? null : `unclean election ${uncleanElection}`,
  ];
  return parts.filter((part) => part !== null).join(', ');
}

const brokerSetSet: Subcommand = (register) =>
  register(
    new Command('set')
      .description("change a broker set's policy or detection time, or allow unclean elections")
      .argument('<name>')
      .addOption(
        new Option(
          '--policy <policy>',
          "cross-idc keeps a broker from outside the master's IDC in the sync state set; all accepts any sync state set that the master reports",
        ).choices(BROKER_SET_POLICIES),
      )
      .addOption(
        new Option(
          '--on-shortage <action>',
          "what happens when the last broker outside the master's IDC would leave the sync state set: block stops writes, and degrade continues with one IDC",
        ).choices(ON_SHORTAGE),
      )
      .addOption(
        detectionOption(
          'how long a master may be silent before it is suspected to be down, such as 2s; pollux always waits at least three heartbeat periods',
        ),
      )
      .addOption(
        new Option(
          '--unclean-election <state>',
          'if on, elect any broker when no member of the sync state set is reachable, which can lose messages',
        ).choices(['on', 'off']),
      ),
    async ({ ask }, { positionals: [brokerSet], options }) => {
      if (Object.keys(options).length === 0)
        return failed(
          'usage',
          'nothing to change: give --policy, --on-shortage, --detection or --unclean-election',
        );
      const { uncleanElection, detection, ...others } = options;
      const body = {
        ...others,
        ...(detection !== undefined && { detectionMs: detection }),
        ...(uncleanElection && { uncleanElection: uncleanElection === 'on' }),
      };
      const answer = await ask(`changing ${brokerSet}`, 'brokerSetChange', {
        parameters: { brokerSet },
        body,
      });
      return done(answer, `broker set ${brokerSet} has ${changeText(options)}`);
    },
  );

/** `pollux broker-set show`: brokers, registrations, elections, and which clients are protected from loss. */

/** How many elections `broker-set show` prints. `--json` has all that are kept. */
const ELECTIONS_SHOWN = 5;

const brokerSetShow: Subcommand = (register) =>
  register(
    new Command('show')
      .description(
        "show a broker set's brokers, registrations and elections, and which clients are protected from loss",
      )
      .argument('<name>')
      .option(
        '--details',
        'also ask the brokers for their settings, and their disk, flush and queue figures',
      ),
    async ({ ask, paint }, { positionals: [brokerSet], options }) => {
      const answer = await ask(`asking for ${brokerSet}`, 'brokerSetGet', { parameters: { brokerSet } });
      const text = pageText(paint, answer);
      if (!options.details) return done(answer, text);
      const details = await ask('asking the brokers', 'brokerSetDetails', { parameters: { brokerSet } });
      return withDetails(paint, { json: answer, text }, details, brokerTables(details));
    },
  );

function pageText(paint: Paint, set: BrokerSetDetail): string {
  const shown = set.elections.slice(0, ELECTIONS_SHOWN);
  return [
    `${headText(paint, set)}\n`,
    section(paint, 'BROKERS', set.brokers.length === 0 ? '' : brokerTable(paint, set)),
    section(paint, 'ELECTIONS', shown.length === 0 ? '' : `${electionTable(paint, shown)}\n${hintOf(set)}`),
    protectionSection(paint, set.protection),
    alertSection(paint, set.alerts),
  ].join('');
}

const hintOf = ({ name, elections }: BrokerSetDetail): string => {
  const more = elections.length - ELECTIONS_SHOWN;
  const others = more > 0 ? `; '${commandLine('broker-set history', [name])}' has ${more} more` : '';
  return `'pollux broker-set election RECORD' shows who saw what${others}`;
};

/** The detection time in effect for the current master, with the reason if it differs from the configured one. */
function detectionText({ brokers }: BrokerSetDetail, setMs: number): string {
  const periods = brokers.find(({ role }) => role === 'master')?.periods;
  if (periods === undefined || periods.detectionMs === setMs) return durationText(setMs);
  const { heartbeatMs, detectionMs } = periods;
  const why =
    heartbeatMs === null
      ? 'until the heartbeats of its master are measured'
      : `by the time-out of its master and its heartbeats, every ${durationText(heartbeatMs)}`;
  return `${durationText(detectionMs)} ${why}; set to ${durationText(setMs)}`;
}

function headText(paint: Paint, set: BrokerSetDetail): string {
  const { controlled } = set;
  const mark = openTable({ asRegistered: 'as registered', wiped: 'wiped', added: 'added' }, (permission) =>
    paint.warning(permission),
  );
  const registered = set.writePermission === null ? 'no' : `yes, with ${set.topics} topics`;
  const automatic = controlled?.automaticStopped === true ? paint.warning('stopped') : 'on';
  return facts([
    ['broker set', `${set.cluster}/${set.name}`],
    ['master', set.master === null ? paint.bad('none') : brokerMasterText(set.master)],
    ...(controlled === null
      ? [['failover', paint.warning('none: it only registers')] as const]
      : ([
          ['master epoch', String(controlled.masterEpoch)],
          [
            'sync state set',
            `${controlled.syncStateSet.join(', ') || 'nobody'} (epoch ${controlled.syncStateSetEpoch})`,
          ],
          ['policy', `${brokerSetPolicyText(paint, controlled)}, on shortage ${controlled.onShortage}`],
          [
            'degraded',
            controlled.degraded ? paint.warning('yes: no member outside the IDC of its master') : 'no',
          ],
          ['plug-in', brokerFactText(set, 'hasPlugIn')],
          ['minimum in sync', brokerFactText(set, 'minInSyncReplicas')],
          ['detection', detectionText(set, controlled.detectionMs)],
          ...(controlled.uncleanElection === true
            ? [['unclean election', paint.warning('on')] as const]
            : []),
          ['automatic action', automatic],
        ] as const)),
    ['registered', registered],
    ['write permission', set.writePermission === null ? '-' : mark[set.writePermission]],
    ['current', set.stale ? paint.bad('no, this may be old') : 'yes'],
  ]);
}

function brokerTable(paint: Paint, { brokers }: BrokerSetDetail): string {
  const roles = openTable(
    {
      master: 'master',
      inSync: 'in sync',
      outside: 'outside',
      registered: 'registered',
    },
    (role) => paint.warning(role),
  );
  const roleText = ({ role, heartbeat }: BrokerAnswer): string => {
    // A script that waits for "in sync" after a restart must not accept the old process.
    if (heartbeat?.stopping === true && role !== 'master') return paint.warning('stopping');
    return role === 'outside' ? paint.warning(roles[role]) : roles[role];
  };
  const furthest = brokers.find(({ role }) => role === 'master')?.heartbeat?.maxOffset ?? null;
  return table(
    paint,
    ['ID', 'IDC', 'ADDRESS', 'ROLE', 'HEARD', 'EPOCH', 'OFFSET', 'BEHIND', 'REGISTERED AS', 'ZONE'],
    brokers.map((broker) => [
      broker.id === null ? '' : String(broker.id),
      broker.site ?? paint.warning('unknown'),
      broker.address,
      roleText(broker),
      heardText(paint, broker),
      broker.heartbeat === null ? '' : String(broker.heartbeat.epoch),
      broker.heartbeat?.maxOffset ?? '',
      behindText(broker, furthest),
      registrationText(paint, broker),
      broker.registration?.zone ?? '',
    ]),
  );
}

type BrokerAnswer = BrokerSetDetail['brokers'][number];

/** The age of the broker's newest heartbeat at any node, and how many nodes it is connected to. */
function heardText(paint: Paint, { heard }: BrokerAnswer): string {
  if (heard.length === 0) return paint.warning('never');
  const age = durationText(Math.min(...heard.map(({ ageMs }) => ageMs)));
  const open = heard.filter(({ closed }) => !closed).length;
  return open === 0 ? paint.warning(`${age} ago, gone`) : `${age} ago, ${open} nodes`;
}

/** The offsets come from heartbeats sent at different times, so a master under load always seems a little ahead. */
function behindText({ role, heartbeat }: BrokerAnswer, furthest: string | null): string {
  if (role === 'master' || heartbeat === null || furthest === null) return '';
  const behind = BigInt(furthest) - BigInt(heartbeat.maxOffset);
  return `${behind > 0n ? behind : 0n} bytes`;
}

function registrationText(paint: Paint, { registration }: BrokerAnswer): string {
  if (registration === null) return paint.warning('not registered');
  const { brokerId, complete } = registration;
  return `${brokerId ?? 'nobody'}${complete ? '' : ', topics missing'}`;
}

export const brokerSet = subcommands(
  brokerSetList,
  brokerSetShow,
  brokerSetConfig,
  brokerSetSet,
  brokerSetElect,
  brokerSetHistory,
  brokerSetElection,
);
