/**
 * One node's verdict on a suspected Redis master, based on a fresh probe. A node says `dead` only on evidence that
 * would make it suspect the master itself. A refused or reset connection alone proves nothing, and a slave that still
 * receives data proves that the master is alive.
 */
import type { Incarnation, SiteName } from '../primitives/identifiers.ts';
import {
  type Observation,
  type ProbeResult,
  type ProbeResultGround,
  type ReplicaEvidence,
  type ServerReport,
  wasNotAsked,
} from './evidence.ts';
import {
  type Evidenced,
  GONE,
  isBusy,
  isGone,
  judgeInability,
  linksSince,
  pingShowsMs,
  reasonToAbstain,
  receiptWindowMs,
  silenceSince,
  stillReceiving,
} from './suspicion.ts';

export type ProbeReportInput = Evidenced &
  Witness & {
    /** The probe that was made for this confirmation. */
    readonly freshProbe: Observation;
  };

/** One node's verdict on a server. `abstain` and `neverReached` never count as evidence against the server itself. */
export type Word =
  | { readonly verdict: 'dead' | 'alive'; readonly ground: ProbeResultGround; readonly detail: string }
  | { readonly verdict: 'abstain' | 'neverReached'; readonly detail: string };

/** What the probing node knows about its own site and the server's. */
export type Witness = {
  /** This node's site. */
  readonly site: SiteName;
  /** Whether this node is in contact with the nodes at the server's site; null if it cannot tell. */
  readonly brokerSiteHeard: boolean | null;
};

export const probeResultOf = ({ site, brokerSiteHeard }: Witness, word: Word): ProbeResult => ({
  site,
  ...word,
  ...(brokerSiteHeard === null ? {} : { brokerSiteHeard }),
});

/** A node that has never reached the server reports only whether it reaches the server's site. */
export function neverReached(said: string, { brokerSiteHeard: heard }: Witness): Word {
  const site = heard === null ? '' : heard ? '; its site answers' : '; its site does not answer either';
  return { verdict: 'neverReached', detail: `${said}; never reached from here${site}` };
}

function wordOnAnswer(report: ServerReport, suspected: Incarnation): Word {
  if (report.incarnation !== suspected) {
    return {
      verdict: 'dead',
      ground: 'otherProcess',
      detail: `answers as another process (${report.incarnation}): the old epoch is over`,
    };
  }
  if (report.loading) {
    const detail = 'answers that it is loading: the old epoch is over';
    return { verdict: 'dead', ground: 'otherProcess', detail };
  }
  return { verdict: 'alive', ground: 'answer', detail: `answers as ${report.role}` };
}

/**
 * The verdict when a new connection was refused or reset. It is `dead` only if the slaves lost their links too, or the
 * master has been silent for `receiptWindowMs`.
 */
function wordOnRefusal(
  input: ProbeReportInput,
  master: ReplicaEvidence,
  heardAtMs: number,
  said: string,
): Word {
  const silentMs = silenceSince(input, heardAtMs);
  if (master.link === 'up' && silentMs < input.detectionMs) {
    const detail = `${said}, but its established connection still answers`;
    return { verdict: 'alive', ground: 'answer', detail };
  }
  if (silentMs >= receiptWindowMs(input)) return { verdict: 'dead', ground: 'refusal', detail: said };
  const sinceMs = master.link === 'down' ? (master.disconnectedAtMs ?? heardAtMs) : heardAtMs;
  const links = linksSince(input.followers, input.masterAddress, sinceMs);
  if (links.up.length > 0)
    return {
      verdict: 'alive',
      ground: 'links',
      detail: `${said}, but ${links.up.join(', ')} keep their link`,
    };
  if (links.down.length > 0)
    return {
      verdict: 'dead',
      ground: 'refusal',
      detail: `${said}, link down at ${links.down.join(', ')}`,
    };
  return { verdict: 'abstain', detail: `${said}; its slaves have not answered since` };
}

function wordWithoutAnswer(input: ProbeReportInput, said: string, waitedMs: number | null): Word {
  const master = input.master;
  const heardAtMs = master?.heardAtMs ?? null;
  if (master === null || heardAtMs === null) return neverReached(said, input);
  const nowMs = input.now.monotonicMs;
  if (waitedMs !== null && isGone(input)) return { verdict: 'dead', ground: 'silence', detail: GONE };
  // Data that arrived before the connection died does not prove that the master is still alive.
  const sinceMs =
    master.link === 'down' ? Math.max(heardAtMs, master.disconnectedAtMs ?? heardAtMs) : heardAtMs;
  const receiving = stillReceiving(input.followers, input.masterAddress, sinceMs, nowMs, input);
  if (receiving !== null) {
    const detail = `${said}, but ${receiving.replica} received from it since`;
    return { verdict: 'alive', ground: 'receipt', detail };
  }
  if (isBusy(input)) return { verdict: 'alive', ground: 'links', detail: `${said}, but its host is there` };
  if (waitedMs === null) return wordOnRefusal(input, master, heardAtMs, said);
  if (heardAtMs > nowMs - waitedMs) {
    const detail = `${said}, but its established connection answered meanwhile`;
    return { verdict: 'alive', ground: 'answer', detail };
  }
  const silentMs = silenceSince(input, heardAtMs);
  const { up } = linksSince(input.followers, input.masterAddress, heardAtMs);
  if (up.length > 0 && silentMs < pingShowsMs(input.probeIntervalMs)) {
    const detail = `${said}; ${up.join(', ')} still linked, and its next ping may be on the way`;
    return { verdict: 'abstain', detail };
  }
  // The leader asks before the detection time is over if it finds the host gone. This node has not found that, so it
  // abstains.
  if (input.timeLimit?.hurriesWhenGone === true && silentMs < input.detectionMs)
    return { verdict: 'abstain', detail: `${said}; last heard only ${Math.round(silentMs)} ms ago` };
  return {
    verdict: 'dead',
    ground: 'silence',
    detail: `${said}, nothing heard for ${Math.round(silentMs)} ms`,
  };
}

/**
 * The verdict when this node could not send its probe. It abstains, unless its established connection broke and the
 * slaves all lost their links too. Then the master is dead.
 */
function wordOnObstacle({ master, followers, masterAddress }: ProbeReportInput, why: string): Word {
  const diedMs = master?.link === 'down' ? master.disconnectedAtMs : null;
  const links = linksSince(followers, masterAddress, diedMs ?? Infinity);
  const said = `cannot be asked from here: ${why}`;
  return links.down.length > 0 && links.up.length === 0
    ? { verdict: 'dead', ground: 'refusal', detail: `link down at ${links.down.join(', ')}; ${said}` }
    : { verdict: 'abstain', detail: said };
}

function word(input: ProbeReportInput): Word {
  const stall = reasonToAbstain(input);
  if (stall !== null) return { verdict: 'abstain', detail: stall };
  const outcome = input.freshProbe.outcome;
  const unable =
    outcome.kind === 'answered' || outcome.kind === 'answeredError' ? judgeInability(input) : null;
  // The master answers, but cannot take writes. That is reported as `silence`, which is the only ground
  // for a process that is still running.
  if (unable !== null) return { verdict: 'dead', ground: 'silence', detail: unable.detail };
  if (wasNotAsked(outcome))
    return (input.master?.heardAtMs ?? null) === null
      ? neverReached(outcome.obstacle.detail, input)
      : wordOnObstacle(input, outcome.obstacle.detail);
  switch (outcome.kind) {
    case 'answered':
      return wordOnAnswer(outcome.report, input.incarnation);
    case 'answeredError':
      return { verdict: 'alive', ground: 'answer', detail: `answers with an error: ${outcome.error}` };
    case 'refused':
      return wordWithoutAnswer(input, `refuses connections (${outcome.error})`, null);
    case 'disconnected':
      return wordWithoutAnswer(input, `cuts connections (${outcome.error})`, null);
    case 'silent':
      return wordWithoutAnswer(input, `silent for ${Math.round(outcome.waitedMs)} ms`, outcome.waitedMs);
  }
}

/** This node's probe result on a suspected master of a Redis group. */
export function reportProbe(input: ProbeReportInput): ProbeResult {
  return probeResultOf(input, word(input));
}
