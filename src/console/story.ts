/**
 * Converts a history record into a `Story`, the form that the console displays. Moves of Redis masters and elections in
 * RocketMQ broker sets both become stories.
 */
import type { BrokerSetRecordAnswer } from '../contract/broker-set-history.ts';
import type { HistoryRecordAnswer } from '../contract/history.ts';
import {
  isRoleStepOf,
  lossStepOf,
  MESSAGES_LOST,
  PROOF_NOTES,
  TAKES_WRITES,
} from '../core/primitives/stored-details.ts';
import { openTable, unknownValueText } from '../core/primitives/unknown-values.ts';
import { groupKeyOf } from './groups.ts';
import { bytesText, capitalized, spaced, type Tone } from './words.ts';

type Evidence = HistoryRecordAnswer['evidence'][number];

/** One step of a failover or move. `name` is its name in the record, and `atMs` the time since the first event. */
export type StoryStep = {
  readonly name: string;
  readonly label: string;
  readonly detail: string;
  readonly atMs: number;
};
export type SiteVerdict = Omit<Evidence, 'wallMs'> & { readonly atMs: number };

export type Candidate = {
  readonly id: string;
  readonly site: string | null;
  readonly offset: string | null;
  readonly chosen: boolean;
  readonly detail: string;
};

export type StoryConclusion = { readonly tone: Tone; readonly text: string; readonly detail: string };

export type Story = {
  /** An id that is unique across Redis records and RocketMQ elections. */
  readonly key: string;
  readonly id: string;
  readonly source: 'redis' | 'rocketmq';
  readonly cluster: string;
  readonly group: string;
  readonly groupKey: string;
  readonly cause: 'failure' | 'planned' | 'firstMaster';
  readonly title: string;
  /**
   * `standing`: the master is down, pollux does not replace it, and an operator must act. `over`: the incident has
   * ended without a new master.
   */
  readonly state: 'running' | 'moved' | 'standing' | 'over';
  readonly from: string | null;
  readonly to: string | null;
  readonly by: string;
  readonly startWallMs: number;
  /** Each node's latest verdict on the old master. */
  readonly verdicts: readonly SiteVerdict[];
  /** The steps until the new master took writes, or as far as the move got. `afterwards` has the later ones. */
  readonly steps: readonly StoryStep[];
  readonly afterwards: readonly StoryStep[];
  /** The time from the first event until the new master took writes. Null if the record does not show that. */
  readonly tookMs: number | null;
  readonly candidates: readonly Candidate[];
  readonly conclusion: StoryConclusion;
};

const STEP_LABELS: ReadonlyMap<string, string> = new Map([
  ['active', 'Takes writes'],
  ['returned', 'Old master is a slave'],
  ['syncSet', 'Sync set changed'],
  ['roleAcknowledged', 'Role acknowledged'],
  ['wouldHave', 'Shadow failover'],
  ['unprovable', 'No proof'],
  ['automaticStopped', 'Held by a stop'],
  ['coolingDown', 'Held by the cool-down'],
]);

type Reason = HistoryRecordAnswer['reason'] | BrokerSetRecordAnswer['reason'];

const REASONS: Record<Reason, readonly [Story['cause'], string]> = openTable(
  {
    masterLost: ['failure', 'Master lost'],
    masterRestarted: ['failure', 'Master restarted'],
    masterBack: ['failure', 'A master again'],
    epochAhead: ['failure', 'A broker was ahead'],
    promotionFailed: ['failure', 'Promotion failed'],
    operatorFailover: ['failure', 'Forced failover'],
    switchover: ['planned', 'Planned move'],
    operator: ['planned', 'Planned move'],
    handover: ['planned', 'Handover'],
    drill: ['planned', 'Move of a drill'],
    observed: ['planned', 'Moved by somebody else'],
    adoption: ['firstMaster', 'Adopted'],
    firstMaster: ['firstMaster', 'First master'],
  },
  (reason) => ['failure', capitalized(spaced(reason))],
);

/** Whether the home page expands this story automatically: a failure that moves a master, or needs an operator. */
export const isNews = ({ cause, state }: Story): boolean => cause === 'failure' && state !== 'over';

/**
 * Converts a record's observations and steps to times since its first event. `endsAt` is the index of the last step
 * that belongs on the time axis.
 */
function timesOf({ evidence, steps }: Pick<HistoryRecordAnswer, 'evidence' | 'steps'>, endsAt: number) {
  const startWallMs = Math.min(...[...evidence, ...steps].map(({ wallMs }) => wallMs));
  const told = steps.map(({ step, detail, wallMs }) => ({
    name: step,
    label: STEP_LABELS.get(step) ?? capitalized(spaced(step)),
    detail,
    atMs: wallMs - startWallMs,
  }));
  const verdicts = new Map(
    evidence.map(({ wallMs, ...said }) => [said.node, { ...said, atMs: wallMs - startWallMs }]),
  );
  const [first] = evidence;
  const suspected =
    first === undefined
      ? []
      : [{ name: 'suspected', label: 'Suspected', detail: `${first.node}: ${first.detail}`, atMs: 0 }];
  return {
    startWallMs,
    verdicts: [...verdicts.values()],
    steps: [...suspected, ...told.slice(0, endsAt + 1)],
    afterwards: told.slice(endsAt + 1),
  };
}

type Loss = HistoryRecordAnswer['loss'];

/** The conclusion to show when it is not proven that the new master holds every acknowledged write. */
function unprovenLoss({ predictedBytes, measuredBytes }: Loss, kept: string): StoryConclusion {
  const bytes = measuredBytes ?? predictedBytes;
  const said = (text: string, basis: string): StoryConclusion => ({
    tone: 'warning',
    text,
    detail: `${basis} ${kept}`,
  });
  if (bytes === null) return said('Acknowledged writes may be lost.', 'Nobody can say how many.');
  if (measuredBytes !== null)
    return said(
      `At most ${bytesText(bytes)} of writes were lost.`,
      'That was measured when the old master came back.',
    );
  return said(
    bytes === '0'
      ? 'No write is known to be lost, but that is not proven.'
      : `About ${bytesText(bytes)} of writes may be lost.`,
    'The figure is what the old master was last seen to hold beyond the new one. It may have taken more after that.',
  );
}

/** The conclusion about lost writes. It claims no loss only if that is proven, or was measured as zero bytes. */
function lossOf({ loss, tail, reason, steps, candidates }: HistoryRecordAnswer): StoryConclusion {
  const kept =
    tail === null
      ? ''
      : `Node ${tail.node} keeps the last ${bytesText(tail.bytes)} of the old master in ${tail.file}.`;
  const isEstimate =
    steps[0]?.detail.includes(PROOF_NOTES.unsafe) === true ||
    (reason !== 'switchover' && candidates.some(({ detail }) => detail.endsWith(PROOF_NOTES.async)));
  if (loss.measuredBytes !== '0' && (loss.predictedBytes !== '0' || isEstimate))
    return unprovenLoss(loss, kept);
  const detail = `The new master holds every write that was acknowledged under the group's policy. ${kept}`;
  return { tone: 'ok', text: 'Nothing that was acknowledged was lost.', detail };
}

function unknownLoss({ tailBytes, reason, loss }: BrokerSetRecordAnswer): StoryConclusion {
  const doubt =
    reason === 'masterBack' && loss === undefined
      ? "The new master may have restarted. A power cut or an older disk can lose what was confirmed after the master's last heartbeat."
      : 'The old master may have acknowledged messages that its successor lacks.';
  const detail =
    tailBytes === undefined
      ? doubt
      : `The old master returned with ${bytesText(tailBytes)} that its successor lacks, acknowledged or not.`;
  return { tone: 'warning', text: 'It is unknown whether acknowledged messages were lost.', detail };
}

/**
 * The conclusion about lost messages after a RocketMQ election. Unless the election was unsafe, the new master was in
 * the sync state set, and so holds everything that the whole set acknowledged.
 */
function lossOfElection(record: BrokerSetRecordAnswer): StoryConclusion {
  const { unsafe, reason, loss, predictedLossBytes: bytes } = record;
  const found = lossStepOf(record.steps);
  if (found !== undefined) {
    const text = `Acknowledged messages were ${found.step === MESSAGES_LOST ? 'lost' : 'unreadable'}.`;
    return { tone: 'critical', text, detail: `The nodes have found that ${found.detail}.` };
  }
  if (loss === 'none') {
    const detail = 'The old master could acknowledge only messages that its successor has.';
    return { tone: 'ok', text: 'No acknowledged message was lost.', detail };
  }
  if (loss !== undefined || (bytes === null && !unsafe)) return unknownLoss(record);
  if (unsafe) return unprovenLoss({ predictedBytes: bytes, measuredBytes: null }, '');
  const beyond =
    bytes === null || bytes === '0' ? '' : ` The old master was seen with ${bytesText(bytes)} more.`;
  const exception =
    reason === 'masterLost'
      ? ' From RocketMQ 5.4.0 on, a master that was cut off can stop waiting when it returns, and those messages are lost.'
      : '';
  const text = 'Nothing that the sync set acknowledged was lost.';
  return {
    tone: 'ok',
    text,
    detail: `Brokers wait for the whole set with allAckInSyncStateSet=true.${exception}${beyond}`,
  };
}

function endOf(record: HistoryRecordAnswer): Pick<Story, 'state' | 'conclusion'> {
  const last = record.steps.at(-1);
  const said = (state: Story['state'], tone: Tone, text: string) => ({
    state,
    conclusion: { tone, text, detail: last?.detail ?? '' },
  });
  if (last?.step === 'answersAgain')
    return said('over', 'quiet', 'The master answers again. Nothing was moved.');
  switch (record.outcome) {
    case 'running':
      return last?.step === 'unprovable' || last?.step === 'barred'
        ? said('standing', 'critical', 'No slave can be promoted safely. An operator has to decide.')
        : said('running', 'busy', 'pollux is moving the master.');
    case 'completed':
    case 'reinstated':
      return { state: 'moved', conclusion: lossOf(record) };
    case 'unprovable':
      return said(
        'standing',
        'critical',
        'No slave is proven to hold every write. An operator has to decide.',
      );
    case 'automaticStopped':
      return said('standing', 'critical', 'pollux does not act: automatic failover is stopped.');
    case 'coolingDown':
      return said('standing', 'critical', 'pollux does not act: the last failover is not acknowledged.');
    case 'wouldHave':
      return said('over', 'warning', 'pollux would have failed over. It only watches this group.');
    case 'refuted':
      return said('over', 'quiet', 'The suspicion was refuted. Nothing was moved.');
    case 'held':
    case 'undecided':
      return said('over', 'warning', 'The sites could not confirm it. Nothing was moved.');
    case 'superseded':
    case 'carriedOut':
      return said('over', 'quiet', 'A later record shows the outcome.');
    default:
      return said('over', 'warning', `The outcome is ${unknownValueText(record.outcome)}.`);
  }
}

export function storyOfRecord(record: HistoryRecordAnswer): Story {
  const { id, cluster, group, from, to, by, steps } = record;
  const end = endOf(record);
  const [cause, title] = REASONS[record.reason];
  const activeAt = steps.findIndex(({ step }) => step === 'active' || step === 'observed');
  const times = timesOf(record, activeAt === -1 ? Math.min(steps.length, 3) - 1 : activeAt);
  const isDoubt = ['refuted', 'held', 'undecided'].includes(record.outcome);
  return {
    key: `redis/${id}`,
    id,
    source: 'redis',
    cluster,
    group,
    from,
    to,
    by,
    cause,
    ...times,
    ...end,
    groupKey: groupKeyOf({ cluster, name: group }),
    title: isDoubt ? 'Master suspected' : title,
    tookMs: end.state === 'moved' ? (times.steps.at(-1)?.atMs ?? null) : null,
    candidates: record.candidates.map(({ replica, epoch: _epoch, ...rest }) => ({ id: replica, ...rest })),
  };
}

export function storyOfElection(record: BrokerSetRecordAnswer): Story {
  const { id, cluster, brokerSet: group, by, steps } = record;
  const nameOf = (broker: number): string => `${group}#${broker}`;
  const [cause, title] = REASONS[record.reason];
  const writesAt = steps.findIndex(({ step }) => step === TAKES_WRITES);
  const roleAt = steps.findIndex((step) => record.to !== null && isRoleStepOf(step, record.to));
  const times = timesOf(record, writesAt === -1 ? Math.max(roleAt, 0) : writesAt);
  // The outage of a set that had no master began in an earlier record.
  const isTimed = writesAt !== -1 && record.reason !== 'masterBack';
  return {
    key: `rocketmq/${id}`,
    id,
    source: 'rocketmq',
    cluster,
    group,
    by,
    cause,
    title,
    ...times,
    groupKey: groupKeyOf({ cluster, name: group }),
    state: record.to === null ? 'standing' : 'moved',
    from: record.from === null ? null : nameOf(record.from),
    to: record.to === null ? null : nameOf(record.to),
    tookMs: isTimed ? (times.steps.at(-1)?.atMs ?? null) : null,
    candidates: record.candidates.map((one) => ({
      id: nameOf(one.id),
      site: one.site,
      offset: one.maxOffset,
      chosen: one.chosen,
      detail: one.detail,
    })),
    conclusion:
      record.to === null
        ? { tone: 'critical', text: 'No broker could be elected.', detail: steps[0]?.detail ?? '' }
        : lossOfElection(record),
  };
}

/** Explains the choice of the new master from the candidates' offsets. */
export function choiceText({ candidates, from, cause }: Story): string | null {
  const chosen = candidates.find((one) => one.chosen);
  if (chosen === undefined || chosen.offset === null || cause === 'firstMaster') return null;
  const own = BigInt(chosen.offset);
  const others = candidates.flatMap((one) => (one.chosen || one.offset === null ? [] : [BigInt(one.offset)]));
  if (others.length === 0) return `${chosen.id} was the only one that answered.`;
  const lead = Math.min(...others.map((offset) => Number(own - offset)));
  if (lead > 0) return `${chosen.id} held the most: ${bytesText(lead)} more than the next.`;
  if (lead < 0) return `${chosen.id} was chosen although another one showed a higher offset.`;
  const stays = chosen.id !== from && candidates.some(({ id, site }) => id === from && site === chosen.site);
  return `Nobody held more than ${chosen.id}${stays ? ", and it is in the old master's IDC" : ''}.`;
}
