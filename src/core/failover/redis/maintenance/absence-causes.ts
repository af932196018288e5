/**
 * Why a slave does not acknowledge, and what an operator can do. Redis writes the reason for a failed resync only into
 * its log. So the cause is inferred from the counters of both ends, and each text names the figures that it rests on.
 */

import type { AcknowledgementWatch } from '../../../detection/acknowledgements.ts';
import type { ProbeOutcome, ServerReport } from '../../../detection/evidence.ts';
import { isReceiving, silentLinkForMs } from '../../../detection/suspicion.ts';
import { commandFor } from '../../../primitives/command-line.ts';
import { durationText } from '../../../primitives/figure-text.ts';
import type { LinkEnd } from '../../../promotion/maintenance.ts';
import type { BrokerGroup, Replica } from '../../../state/state.ts';
import type { LinkFindings } from './absence-state.ts';
import { isFullError } from './link-repair.ts';

/**
 * The phrase that follows the server's name in the alert, for each cause. The keys are alert names that operators may
 * match on.
 */
export const ABSENCE_SUMMARIES = {
  noAnswer: 'does not answer',
  answersError: 'answers with an error',
  loading: 'is loading its data',
  resyncQueued: 'waits for its turn to resync',
  notAttached: 'follows no server of its group',
  catchingUp: 'is catching up',
  lagging: 'is connected, but has not kept up with the writes',
  silentLink: 'receives nothing on a link that says "up"',
  resyncing: 'is in a full resync',
  outputBuffer: 'resyncs without end, because the output buffer is too small',
  backlog: 'resyncs without end, because the backlog is too small',
  replTimeout: 'resyncs without end, probably because repl-timeout is too short',
  snapshotNotMade: 'gets no snapshot, because its upstream cannot make one',
  snapshotNotLoaded: 'resyncs without end, probably because it cannot store or load the snapshot',
  upstreamFull: 'is turned away, because its upstream is at maxclients',
  loginRefused: 'cannot log in at its upstream',
  upstreamUnreachable: 'cannot reach its upstream',
  linkDown: 'has no link to its upstream',
} as const;

export type Diagnosis = { readonly cause: keyof typeof ABSENCE_SUMMARIES; readonly advice: string };

type Group = Pick<BrokerGroup, 'name' | 'cluster'>;

const MEGABYTE = 1024 * 1024;
/** The advice is to raise a limit to this multiple of the value that was too small. */
const HEADROOM = 4;
/**
 * Redis's default limit for a replica's output buffer. pollux never advises a lower one, because an aborted resync does
 * not show how much a complete one needs.
 */
const DEFAULT_OUTPUT_LIMIT_BYTES = 256 * MEGABYTE;
const JOINS_BY_ITSELF = 'It joins by itself afterwards';

const megabytes = (bytes: number): string => `${Math.ceil(bytes / MEGABYTE)}mb`;

/** The command that changes a setting. It goes through pollux, as Redis's `default` user may not run CONFIG SET. */
const setCommand = (group: Group, setting: string): string =>
  commandFor(group, 'group align', { set: setting });

/** Diagnoses a server of which no node has a recent report. `outcome` is the result of the leader's newest probe. */
export function diagnoseProbe(outcome: ProbeOutcome | null): Diagnosis {
  if (outcome?.kind === 'answeredError') {
    const remedy = isFullError(outcome.error)
      ? 'Move clients away from it, then raise maxclients'
      : 'See its log';
    return { cause: 'answersError', advice: `It says: ${outcome.error}. ${remedy}` };
  }
  if (outcome?.kind === 'refused' && !outcome.error.includes('ECONNREFUSED')) {
    const advice = `Something listens there, and ends new connections (${outcome.error}). Check its log, its TLS settings and any proxy in front of it`;
    return { cause: 'noAnswer', advice };
  }
  const seen =
    outcome?.kind === 'refused'
      ? 'It refuses connections: start it'
      : 'No pollux node gets an answer from it: check its process, its host and the network';
  return { cause: 'noAnswer', advice: `${seen}. ${JOINS_BY_ITSELF}` };
}

/** Diagnoses a server that answers, but replicates from no server of its group. */
export function diagnoseDetached(report: ServerReport, isQueued: boolean): Diagnosis {
  if (report.loading) return { cause: 'loading', advice: JOINS_BY_ITSELF };
  return isQueued
    ? { cause: 'resyncQueued', advice: `Too many other servers are resyncing. ${JOINS_BY_ITSELF}` }
    : { cause: 'notAttached', advice: 'pollux keeps trying. The log of the leading node says what fails' };
}

/** Diagnoses a slave that keeps the master waiting, or was removed for that. Null for any other slave. */
export function diagnoseLag(
  id: Replica['id'],
  upstream: Replica,
  watch: AcknowledgementWatch,
): Diagnosis | null {
  const check = `Check the bandwidth and the MTU of the line from ${upstream.id}, the slave's disk and load, and who writes so much`;
  if (watch.isLagging(id)) return { cause: 'lagging', advice: check };
  const leftMs = watch.probationLeftMs(id);
  if (leftMs === 0) return null;
  return {
    cause: 'lagging',
    advice: `It rejoins once it has kept up for another ${durationText(leftMs)}. ${check}`,
  };
}

/** The size of the output buffer at which an upstream disconnects a replica. Infinite if there is no limit. */
function outputLimitBytes({ outputLimit, backlogBytes }: LinkEnd, seconds: number): number {
  const { hardBytes, softBytes, softSeconds } = outputLimit;
  // Redis treats a hard limit below the size of the backlog as that size.
  const hard = hardBytes === 0 ? Infinity : Math.max(hardBytes, backlogBytes);
  return Math.min(hard, softBytes > 0 && seconds >= softSeconds ? softBytes : Infinity);
}

/** Diagnoses why a slave's full resyncs keep failing. Null until a second resync has begun. */
function diagnoseResyncs(
  group: Group,
  upstream: Replica,
  { resyncs, slave, cameUp }: LinkFindings,
): Diagnosis | null {
  if (resyncs === null || resyncs.count < 2) return null;
  const { first, last } = resyncs;
  const attempts = Math.max(1, last.fullResyncs - first.fullResyncs);
  const seconds = (last.atMs - first.atMs) / 1_000 / (resyncs.count - 1);
  const writtenBytes = Number(last.offset - first.offset) / attempts;
  const limitBytes = outputLimitBytes(last, seconds);
  // `writtenBytes` is rough, as readings do not coincide with the start of a resync. So half the limit is enough.
  if (writtenBytes >= limitBytes / 2) {
    const tooSmallBytes = Math.max(writtenBytes, limitBytes, last.outputLimit.hardBytes);
    const wantedBytes = Math.max(HEADROOM * tooSmallBytes, DEFAULT_OUTPUT_LIMIT_BYTES);
    const command = setCommand(group, `client-output-buffer-limit=replica ${megabytes(wantedBytes)} 0 0`);
    return {
      cause: 'outputBuffer',
      advice: `About ${megabytes(writtenBytes)} are written during each attempt, and ${upstream.id} gives up at ${megabytes(limitBytes)}. If the hosts have the memory, raise the limit: ${command}`,
    };
  }
  if (last.cannotSave)
    return {
      cause: 'snapshotNotMade',
      advice: `Check the disk, the free memory and the log of ${upstream.id}`,
    };
  if (cameUp) {
    const wanted = megabytes(HEADROOM * Math.max(writtenBytes, last.backlogBytes));
    return {
      cause: 'backlog',
      advice: `Its link comes up and breaks, and ${upstream.id} no longer has the missed writes in its backlog. Check the network, and raise the backlog's size: ${setCommand(group, `repl-backlog-size=${wanted}`)}`,
    };
  }
  const timeoutSeconds = Math.min(last.timeoutSeconds, (slave ?? last).timeoutSeconds);
  if (seconds >= timeoutSeconds && slave?.cannotSave !== true) {
    const command = setCommand(group, `repl-timeout=${HEADROOM * Math.ceil(seconds)}`);
    return {
      cause: 'replTimeout',
      advice: `An attempt ends after about ${Math.round(seconds)} s, and the limit is ${timeoutSeconds} s. Unless its log names another reason, raise the limit: ${command}`,
    };
  }
  return {
    cause: 'snapshotNotLoaded',
    advice: `Its log has the reason. Check its disk and its directory, and that it has the version and the modules of ${upstream.id}`,
  };
}

function diagnoseFull(group: Group, { id }: Replica, { upstream, upstreamError }: LinkFindings): Diagnosis {
  const command = setCommand(group, `maxclients=${upstream === null ? 'NUMBER' : 2 * upstream.maxClients}`);
  const tried =
    upstreamError === null
      ? 'pollux tries to make room by raising maxclients briefly'
      : `pollux could not raise maxclients (${upstreamError})`;
  return {
    cause: 'upstreamFull',
    advice: `${tried}. Move clients away from ${id}, or raise its limit of open files and then: ${command}`,
  };
}

/** Diagnoses a slave whose upstream is healthy, that is, a master or a slave that itself receives the stream. */
export function diagnoseLink(
  group: Group,
  report: ServerReport,
  upstream: Replica,
  findings: LinkFindings,
): Diagnosis {
  const route = `Check the network from its host to ${upstream.id} (${upstream.endpoints.replication})`;
  if (silentLinkForMs(report) > 0) return { cause: 'silentLink', advice: route };
  if (findings.isFull) return diagnoseFull(group, upstream, findings);
  if (isReceiving(report))
    return { cause: 'catchingUp', advice: `It receives from ${upstream.id}. ${JOINS_BY_ITSELF}` };
  const endless = diagnoseResyncs(group, upstream, findings);
  if (endless !== null) return endless;
  if (report.loading) return { cause: 'loading', advice: JOINS_BY_ITSELF };
  if (report.follows?.syncing === true || findings.resyncs !== null)
    return { cause: 'resyncing', advice: `It gets a snapshot from ${upstream.id}. ${JOINS_BY_ITSELF}` };
  if (findings.upstream === null) return { cause: 'linkDown', advice: `Its log has the reason. ${route}` };
  if (findings.upstream.login !== 'valid') {
    return {
      cause: 'loginRefused',
      advice: `Its user on ${upstream.id} is ${findings.upstream.login}. pollux restores that user. Find out what changes the users there`,
    };
  }
  return { cause: 'upstreamUnreachable', advice: `${route}, and tls-replication if the servers use TLS` };
}
