/**
 * Confirms a death. The leader opens a round, every voter (the leader too) probes the server afresh and testifies, and
 * the quorum's verdict ends the round. Masters of Redis groups and RocketMQ brokers go through the same rounds; ports
 * say how a server is named in messages, how it is probed, and what a probe result rests on. Nothing here acts on a server.
 */
import { type NodeName, type SiteName, siteName, type Term } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import type { HistoryEvidence } from '../state/state-parts.ts';
import type { ProbeResult } from './evidence.ts';

type Verdict = 'dead' | 'notDead' | 'undecided';
export type Voter = { readonly node: NodeName; readonly site: SiteName };

/** A round ends then, with whoever has answered. */
const ROUND_TIMEOUT_MS = 800;
/** A round that its opener forgot is dropped after this time. */
const FORGOTTEN_MS = 4 * ROUND_TIMEOUT_MS;
/** A confirmed death is acted on within this time; later it has to be confirmed again. */
const CONFIRMATION_KEPT_MS = 2_000;

/** Of a server that stands nobody knows where: no voter stands there. */
const NOWHERE = siteName('');

export type Round<Subject> = {
  readonly confirmId: number;
  readonly subject: Subject;
  readonly site: SiteName;
  readonly startedMs: number;
  readonly startedWallMs: number;
  readonly suspicion: string;
  /** Each with the time at which it came. */
  readonly probeResults: Map<NodeName, { readonly word: ProbeResult; readonly wallMs: number }>;
};

export type Question<Subject> = {
  readonly term: Term;
  readonly confirmId: number;
  readonly subject: Subject;
};

export type ConfirmedDeath = {
  readonly kind: DeathKind;
  readonly suspicion: string;
  readonly evidence: readonly HistoryEvidence[];
  readonly atMs: number;
};

export type Conclusion =
  | { readonly verdict: 'dead'; readonly death: ConfirmedDeath }
  | {
      readonly verdict: 'notDead';
      /** Somebody reached it; only its slaves speak for it; or nobody speaks for it, and no quorum against it. */
      readonly outcome: 'refuted' | 'held' | 'undecided';
      readonly detail: string;
      readonly evidence: readonly HistoryEvidence[];
    };

/** What a round needs of the node that it runs on. */
type ConfirmingNode = {
  readonly options: { readonly self: NodeName; readonly site: SiteName; readonly voters: readonly Voter[] };
  readonly leadership: { readonly term: Term };
  takeId(): number;
};

export type ConfirmationPorts<Subject> = {
  readonly node: ConfirmingNode;
  /** Rounds that are open at once; further suspicions wait for their turn. */
  readonly roundsAtOnce: number;
  readonly ask: (to: NodeName, question: Question<Subject>) => void;
  readonly reply: (to: NodeName, question: Question<Subject>, testimony: ProbeResult) => void;
  /** Probes the server afresh, and says what this node makes of it. A probe that is dropped says nothing. */
  readonly reportProbe: (
    subject: Subject,
    now: Instant,
    say: (testimony: ProbeResult, now: Instant) => void,
  ) => void;
  /** A probe result came in, and the round may be over. */
  readonly onProbeResult: (round: Round<Subject>, now: Instant) => void;
};

export class Confirmations<Subject> {
  readonly #ports: ConfirmationPorts<Subject>;
  /** By their ids, the oldest first. */
  readonly #open = new Map<number, Round<Subject>>();

  constructor(ports: ConfirmationPorts<Subject>) {
    this.#ports = ports;
  }

  /** Null while too many rounds are open. */
  open(subject: Subject, site: SiteName | null, suspicion: string, now: Instant): Round<Subject> | null {
    this.#dropForgotten(now);
    const { node, ask, reportProbe, roundsAtOnce } = this.#ports;
    if (this.#open.size >= roundsAtOnce) return null;
    const { self, voters } = node.options;
    const confirmId = node.takeId();
    const round: Round<Subject> = {
      confirmId,
      subject,
      site: site ?? NOWHERE,
      startedMs: now.monotonicMs,
      startedWallMs: now.wallMs,
      suspicion,
      probeResults: new Map(),
    };
    this.#open.set(confirmId, round);
    const question = { term: node.leadership.term, confirmId, subject };
    for (const { node: other } of voters) if (other !== self) ask(other, question);
    reportProbe(subject, now, (testimony, at) => this.#note(self, confirmId, testimony, at));
    return round;
  }

  /** Another node leads, and asks. */
  asked(from: NodeName, question: Question<Subject>, now: Instant): void {
    const { node, reportProbe, reply } = this.#ports;
    // A question of an older term comes from somebody who may not act on the answer any more.
    if (question.term < node.leadership.term) return;
    reportProbe(question.subject, now, (testimony) => reply(from, question, testimony));
  }

  replied(
    from: NodeName,
    { term, confirmId, testimony }: Omit<Question<Subject>, 'subject'> & { readonly testimony: ProbeResult },
    now: Instant,
  ): void {
    if (term === this.#ports.node.leadership.term) this.#note(from, confirmId, testimony, now);
  }

  /** Ends the round if its verdict is clear or its time is over; null while it goes on. */
  conclude(round: Round<Subject>, now: Instant): Conclusion | null {
    const { options } = this.#ports.node;
    const verdict = verdictOf(round, options.voters, now);
    if (verdict === 'undecided') return null;
    this.close(round);
    const { suspicion } = round;
    const evidence = evidenceOf(round, options);
    if (verdict === 'notDead') return { verdict, ...outcomeOf(round), evidence };
    const kind = kindOfDeath(wordsOf(round), options.voters, round.site);
    return { verdict: 'dead', death: { kind, suspicion, evidence, atMs: now.monotonicMs } };
  }

  /** What is still said about it is heeded no more. */
  close(round: Round<Subject> | null): void {
    if (round !== null) this.#open.delete(round.confirmId);
  }

  clear(): void {
    this.#open.clear();
  }

  #note(from: NodeName, confirmId: number, testimony: ProbeResult, now: Instant): void {
    const round = this.#open.get(confirmId);
    // The site of a voter is the tier's knowledge, not the voter's claim.
    const voter = this.#ports.node.options.voters.find(({ node }) => node === from);
    if (round === undefined || voter === undefined) return;
    const detail = testimony.detail.slice(0, LIMITS.textCharacters);
    round.probeResults.set(from, {
      word: { ...testimony, detail, site: voter.site },
      wallMs: now.wallMs,
    });
    this.#ports.onProbeResult(round, now);
  }

  #dropForgotten(now: Instant): void {
    for (const round of this.#open.values()) {
      if (now.monotonicMs - round.startedMs <= FORGOTTEN_MS) return;
      this.close(round);
    }
  }
}

/** For the log of the node that leads. */
export function loggedAs(conclusion: Conclusion): { readonly verdict: string; readonly evidence: string[] } {
  const { evidence } = conclusion.verdict === 'dead' ? conclusion.death : conclusion;
  const lines = evidence.map(({ node, verdict, detail }) => `${node}: ${verdict}, ${detail}`);
  return { verdict: conclusion.verdict, evidence: lines };
}

export const isOutdated = ({ atMs }: Pick<ConfirmedDeath, 'atMs'>, now: Instant): boolean =>
  now.monotonicMs - atMs > CONFIRMATION_KEPT_MS;

const wordsOf = ({ probeResults }: Round<unknown>): ReadonlyMap<NodeName, ProbeResult> =>
  new Map([...probeResults].map(([node, { word }]) => [node, word]));

/** A round whose time is over without a verdict found nobody dead. */
function verdictOf(round: Round<unknown>, voters: readonly Voter[], now: Instant): Verdict {
  const verdict = judge(wordsOf(round), voters, round.site);
  const isOver = now.monotonicMs - round.startedMs > ROUND_TIMEOUT_MS;
  return verdict === 'undecided' && isOver ? 'notDead' : verdict;
}

/** Why the others did not find it dead, by what spoke for it. */
function outcomeOf(
  round: Round<unknown>,
): Pick<Extract<Conclusion, { outcome: string }>, 'outcome' | 'detail'> {
  const alive = [...wordsOf(round)].filter(([, { verdict }]) => verdict === 'alive');
  const suspected = `suspected: ${round.suspicion}`;
  if (alive.length === 0)
    return { outcome: 'undecided', detail: `${suspected}; no quorum of the nodes found it dead` };
  const isHeld = alive.every(([, { ground }]) => ground === 'receipt' || ground === 'links');
  const said = alive.map(([node, { detail }]) => `${node}: ${detail}`).join('; ');
  return { outcome: isHeld ? 'held' : 'refuted', detail: `${suspected}; ${said}` };
}

/** What the round heard, for the history; the leader's own suspicion first. */
function evidenceOf(round: Round<unknown>, { self, site }: ConfirmingNode['options']): HistoryEvidence[] {
  const suspected: HistoryEvidence = {
    node: self,
    site,
    verdict: 'dead',
    detail: `suspected: ${round.suspicion}`,
    wallMs: round.startedWallMs,
  };
  const heard = [...round.probeResults].map(
    ([node, { word, wallMs }]): HistoryEvidence => ({
      node,
      site: word.site,
      verdict: word.verdict,
      detail: word.detail,
      wallMs,
    }),
  );
  return [suspected, ...heard];
}

type Count = { readonly voters: readonly Voter[]; readonly witnessed: boolean };

const suffices = (count: Count, allVoters: number): boolean =>
  count.witnessed &&
  count.voters.length * 2 > allVoters &&
  new Set(count.voters.map((voter) => voter.site)).size >= 2;

/**
 * What a quorum makes of the probe results. Dead needs a majority of all voters, at least two sites, and at least one
 * node that had reached the server and now finds it dead.
 *
 * A node that never reached the server may only add that the server's whole site is gone: its word counts when it
 * does not hear that site's nodes and none of them has testified in this round. So an IDC that is cut off is given
 * up by the other IDC and a witness without a route to broker ports. A broken line between the two IDCs, with the
 * witness still hearing both, condemns nobody.
 *
 * Judges what has come in so far; probe results of nodes that are no voters are ignored. `undecided` while the voters
 * that have not answered could still tip it; the caller ends the round when its time is over.
 */
export function judge(
  probeResults: ReadonlyMap<NodeName, ProbeResult>,
  voters: readonly Voter[],
  brokerSite: SiteName,
): Verdict {
  const hasSiteReported = voters.some((voter) => voter.site === brokerSite && probeResults.has(voter.node));
  const accusing = voters.filter((voter) => {
    const testimony = probeResults.get(voter.node);
    if (testimony === undefined) return false;
    if (testimony.verdict === 'dead') return true;
    return testimony.verdict === 'neverReached' && testimony.brokerSiteHeard === false && !hasSiteReported;
  });
  const witnessed = accusing.some((voter) => probeResults.get(voter.node)?.verdict === 'dead');
  if (suffices({ voters: accusing, witnessed }, voters.length)) return 'dead';
  const outstanding = voters.filter((voter) => !probeResults.has(voter.node));
  const atBest: Count = {
    voters: [...accusing, ...outstanding],
    witnessed: witnessed || outstanding.length > 0,
  };
  return suffices(atBest, voters.length) ? 'undecided' : 'notDead';
}

/**
 * What kind of death a quorum has confirmed. A network that flaps looks like silence: again and again, and nothing
 * shows that the process ended. Another process in its place, connections that are refused, or a whole site that
 * nobody hears are no flapping: the epoch is over, whatever the network does.
 */
export type DeathKind = 'processEnded' | 'siteLost' | 'silence';

/**
 * Asked once the verdict is `dead`. `processEnded`: somebody met another process, or all who found it dead were refused
 * or cut off. `siteLost`: nobody at that site testified, and everybody elsewhere who did says that it hears no node there.
 */
export function kindOfDeath(
  probeResults: ReadonlyMap<NodeName, ProbeResult>,
  voters: readonly Voter[],
  brokerSite: SiteName,
): DeathKind {
  const words = voters.flatMap(({ node, site }) => {
    const testimony = probeResults.get(node);
    return testimony === undefined ? [] : [{ site, testimony }];
  });
  const grounds = words.flatMap(({ testimony }) => (testimony.verdict === 'dead' ? [testimony.ground] : []));
  if (grounds.includes('otherProcess')) return 'processEnded';
  if (grounds.length > 0 && grounds.every((ground) => ground === 'refusal')) return 'processEnded';
  const siteLost =
    words.length > 0 &&
    words.every(({ site, testimony }) => site !== brokerSite && testimony.brokerSiteHeard === false);
  return siteLost ? 'siteLost' : 'silence';
}
