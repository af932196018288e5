/**
 * Confirms that a server is dead. The leader opens a round, every voter (including the leader) probes the server and
 * reports its result, and the quorum's verdict ends the round. Redis masters and RocketMQ brokers use the same rounds.
 * Their ports define how a server is named in messages and how it is probed. Nothing here changes a server.
 */
import { type NodeName, type SiteName, siteName, type Term } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import type { HistoryEvidence } from '../state/state-parts.ts';
import type { ProbeResult } from './evidence.ts';
import type { Elapsed } from './lateness.ts';

type Verdict = 'dead' | 'notDead' | 'undecided';
export type Voter = { readonly node: NodeName; readonly site: SiteName };

/** After this time a round ends with the results that it has. */
const ROUND_TIMEOUT_MS = 800;
/** A round that its caller never concluded is dropped after this time. */
const FORGOTTEN_MS = 4 * ROUND_TIMEOUT_MS;
/** A confirmed death must be acted on within this time. After that it has to be confirmed again. */
const CONFIRMATION_KEPT_MS = 2_000;

/** A placeholder for a server whose site is unknown. It matches no voter's site. */
const NOWHERE = siteName('');

export type ConfirmationRound<Subject> = {
  readonly confirmId: number;
  readonly subject: Subject;
  readonly site: SiteName;
  readonly startedMs: number;
  readonly startedWallMs: number;
  readonly suspicion: string;
  /** Each node's result, with the time at which it arrived. */
  readonly probeResults: Map<NodeName, { readonly word: ProbeResult; readonly wallMs: number }>;
};

export type ConfirmationQuestion<Subject> = {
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

export type ConfirmationResult =
  | { readonly verdict: 'dead'; readonly death: ConfirmedDeath }
  | {
      readonly verdict: 'notDead';
      /**
       * `refuted`: a node reached the server. `held`: only indirect signs, such as its slaves, show that it is alive.
       * `undecided`: no node found it alive, but no quorum found it dead.
       */
      readonly outcome: 'refuted' | 'held' | 'undecided';
      readonly detail: string;
      readonly evidence: readonly HistoryEvidence[];
    };

/** The parts of the local node that a round needs. */
type ConfirmingNode = {
  readonly options: { readonly self: NodeName; readonly site: SiteName; readonly voters: readonly Voter[] };
  readonly leadership: { readonly term: Term };
  readonly lateness: { readonly elapsed: Elapsed };
  takeId(): number;
};

export type ConfirmationPorts<Subject> = {
  readonly node: ConfirmingNode;
  /** The maximum number of open rounds. Further suspicions wait. */
  readonly roundsAtOnce: number;
  readonly ask: (to: NodeName, question: ConfirmationQuestion<Subject>) => void;
  readonly reply: (to: NodeName, question: ConfirmationQuestion<Subject>, testimony: ProbeResult) => void;
  /** Probes the server, and passes this node's result to `say`. If the probe is dropped, `say` is never called. */
  readonly reportProbe: (
    subject: Subject,
    now: Instant,
    say: (testimony: ProbeResult, now: Instant) => void,
  ) => void;
  /** Called when a probe result arrives, which may decide the round. */
  readonly onProbeResult: (round: ConfirmationRound<Subject>, now: Instant) => void;
};

export class Confirmations<Subject> {
  readonly #ports: ConfirmationPorts<Subject>;
  /** The open confirmation rounds by id, the oldest first. */
  readonly #open = new Map<number, ConfirmationRound<Subject>>();

  constructor(ports: ConfirmationPorts<Subject>) {
    this.#ports = ports;
  }

  /** Opens a round and asks every voter to probe the server. Returns null if too many rounds are open. */
  open(
    subject: Subject,
    site: SiteName | null,
    suspicion: string,
    now: Instant,
  ): ConfirmationRound<Subject> | null {
    this.#dropForgotten(now);
    const { node, ask, reportProbe, roundsAtOnce } = this.#ports;
    if (this.#open.size >= roundsAtOnce) return null;
    const { self, voters } = node.options;
    const confirmId = node.takeId();
    const round: ConfirmationRound<Subject> = {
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
    // A result may come at once. The caller must have the round before it is told of one.
    let isReturned = false;
    reportProbe(subject, now, (testimony, at) => this.#note(self, confirmId, testimony, at, isReturned));
    isReturned = true;
    return round;
  }

  /** Answers the leader's request for a confirmation. */
  asked(from: NodeName, question: ConfirmationQuestion<Subject>, now: Instant): void {
    const { node, reportProbe, reply } = this.#ports;
    // Ignore a request from an older term: that leader may no longer act on the answer.
    if (question.term < node.leadership.term) return;
    reportProbe(question.subject, now, (testimony) => reply(from, question, testimony));
  }

  replied(
    from: NodeName,
    {
      term,
      confirmId,
      testimony,
    }: Omit<ConfirmationQuestion<Subject>, 'subject'> & { readonly testimony: ProbeResult },
    now: Instant,
  ): void {
    if (term === this.#ports.node.leadership.term) this.#note(from, confirmId, testimony, now);
  }

  /**
   * Ends the round if its verdict is clear or it has timed out. Returns null while the round is still open. The server is
   * dead only once all `vetoing` nodes have reported, and none of them has found it alive.
   */
  conclude(
    round: ConfirmationRound<Subject>,
    now: Instant,
    vetoing: readonly NodeName[] = [],
  ): ConfirmationResult | null {
    const { options } = this.#ports.node;
    const verdict = verdictOf(round, options.voters, vetoing, this.#ageMs(round, now));
    if (verdict === 'undecided') return null;
    this.close(round);
    const { suspicion } = round;
    const evidence = evidenceOf(round, options);
    if (verdict === 'notDead') return { verdict, ...outcomeOf(round), evidence };
    const kind = kindOfDeath(wordsOf(round), options.voters, round.site);
    return { verdict: 'dead', death: { kind, suspicion, evidence, atMs: now.monotonicMs } };
  }

  /** Ends a round. Results that arrive for it later are ignored. */
  close(round: ConfirmationRound<Subject> | null): void {
    if (round !== null) this.#open.delete(round.confirmId);
  }

  clear(): void {
    this.#open.clear();
  }

  #note(from: NodeName, confirmId: number, testimony: ProbeResult, now: Instant, tells = true): void {
    const round = this.#open.get(confirmId);
    // Take the voter's site from this node's list of voters, not from the voter's message.
    const voter = this.#ports.node.options.voters.find(({ node }) => node === from);
    if (round === undefined || voter === undefined) return;
    const detail = testimony.detail.slice(0, LIMITS.textCharacters);
    round.probeResults.set(from, {
      word: { ...testimony, detail, site: voter.site },
      wallMs: now.wallMs,
    });
    if (tells) this.#ports.onProbeResult(round, now);
  }

  #ageMs({ startedMs }: ConfirmationRound<Subject>, now: Instant): number {
    return this.#ports.node.lateness.elapsed(startedMs, now.monotonicMs);
  }

  #dropForgotten(now: Instant): void {
    for (const round of this.#open.values()) {
      if (this.#ageMs(round, now) <= FORGOTTEN_MS) return;
      this.close(round);
    }
  }
}

/** A round's conclusion, formatted for the leader's log. */
export function loggedAs(conclusion: ConfirmationResult): {
  readonly verdict: string;
  readonly evidence: string[];
} {
  const { evidence } = conclusion.verdict === 'dead' ? conclusion.death : conclusion;
  const lines = evidence.map(({ node, verdict, detail }) => `${node}: ${verdict}, ${detail}`);
  return { verdict: conclusion.verdict, evidence: lines };
}

export const isOutdated = ({ atMs }: Pick<ConfirmedDeath, 'atMs'>, now: Instant): boolean =>
  now.monotonicMs - atMs > CONFIRMATION_KEPT_MS;

const wordsOf = ({ probeResults }: ConfirmationRound<unknown>): ReadonlyMap<NodeName, ProbeResult> =>
  new Map([...probeResults].map(([node, { word }]) => [node, word]));

/** The verdict of a round so far. A round that times out without one counts as `notDead`. */
function verdictOf(
  round: ConfirmationRound<unknown>,
  voters: readonly Voter[],
  vetoing: readonly NodeName[],
  ageMs: number,
): Verdict {
  const words = wordsOf(round);
  if (vetoing.some((node) => words.get(node)?.verdict === 'alive')) return 'notDead';
  const ofQuorum = judge(words, voters, round.site);
  const verdict = ofQuorum === 'dead' && !vetoing.every((node) => words.has(node)) ? 'undecided' : ofQuorum;
  return verdict === 'undecided' && ageMs > ROUND_TIMEOUT_MS ? 'notDead' : verdict;
}

/** Why the round did not find the server dead, from the results that found it alive. */
function outcomeOf(
  round: ConfirmationRound<unknown>,
): Pick<Extract<ConfirmationResult, { outcome: string }>, 'outcome' | 'detail'> {
  const alive = [...wordsOf(round)].filter(([, { verdict }]) => verdict === 'alive');
  const suspected = `suspected: ${round.suspicion}`;
  if (alive.length === 0)
    return { outcome: 'undecided', detail: `${suspected}; no quorum of the nodes found it dead` };
  const isHeld = alive.every(([, { ground }]) => ground === 'receipt' || ground === 'links');
  const said = alive.map(([node, { detail }]) => `${node}: ${detail}`).join('; ');
  return { outcome: isHeld ? 'held' : 'refuted', detail: `${suspected}; ${said}` };
}

/** The round's results for the history, with the leader's own suspicion first. Readers rely on that order. */
function evidenceOf(
  round: ConfirmationRound<unknown>,
  { self, site }: ConfirmingNode['options'],
): HistoryEvidence[] {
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
 * The quorum's verdict on the probe results. `dead` needs a majority of all voters, at least two sites, and at least
 * one node that had reached the server before and now finds it dead.
 *
 * A node that has never reached the server can only confirm that the server's whole site is down. Its result counts if
 * it has no contact with that site's nodes, and none of them has answered in this round. So the other IDC and a witness
 * without a route to the brokers can together give up an IDC that is cut off. If only the link between the two IDCs is
 * broken, the witness still reaches both, and no server is found dead.
 *
 * Results from nodes that are not voters are ignored. The verdict is `undecided` while the missing voters could still
 * change it. The caller ends the round when it times out.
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
 * The kind of death that a quorum has confirmed. A flapping network appears as repeated `silence`, with no sign that
 * the process ended, so the cool-down between failovers applies to that kind. Another process at the address, refused
 * connections, or the loss of a whole site are not flapping.
 */
export type DeathKind = 'processEnded' | 'siteLost' | 'silence';

/**
 * Classifies a confirmed death; call it only after the verdict `dead`. `processEnded`: some node found another process
 * at the address, or all nodes that found the server dead had their connections refused or reset. `siteLost`: no node
 * at the server's site answered, and all nodes that did answer have no contact with that site.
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
