/**
 * Admits a node with an empty data directory to the tier (the Raft group). The node cannot know whether the whole tier
 * is new, only this node is new, or its disk was lost. After a lost disk it no longer knows what it voted for and
 * acknowledged, and taking part could undo committed entries. So it neither votes nor acknowledges until one of these
 * holds:
 *
 *  - It belongs to a majority of nodes of which none knows a tier. They found (bootstrap) one.
 *  - A peer belongs to a tier, and the tier has committed this node's `member.join`. That command is refused if this
 *    node's name has joined with another directory before: the disk was lost, and the process ends. If an operator has
 *    confirmed that the former directory is gone for good (`serve --rejoin`), the command records the new directory's
 *    id instead.
 *
 * Why that is safe: this node is silent until the command is committed, so a majority without it has committed the command,
 * in one term. Everything that the node promised with its former disk came before the command was proposed.
 *
 *  - Entries: what was committed with its help is in the leader's log before the command, hence on all of that majority.
 *    Any later majority contains one of them, which refuses to elect a node that lacks the command.
 *  - Votes: a candidate that had this node's vote asked for it with a log from before the command. It also needs the vote
 *    of one of that majority, which has taken the term of the command, or holds the command, and refuses. A candidate
 *    that got that vote before is in a term that the command is past.
 *
 * Both arguments need majorities that overlap, and a removed node may still believe in former voters. So the node also
 * records the command's index and term, and supports no log without it (`RaftOptions.admission`).
 *
 * Limits:
 *
 *  - Nodes whose files list different nodes at the founding may found two tiers, which refuse each other.
 *  - A founder commits its `member.join` moments after the founding. A disk lost before that goes unnoticed,
 *    which is harmless while a majority is running.
 *  - If a node loses its disk before another node has ever started, the two found a new tier unless an older
 *    node answers within a second. So start all nodes before the tier holds anything.
 */
import { randomInt } from 'node:crypto';
import type { TransportPort } from '../core/node/ports.ts';
import type { NodeName } from '../core/primitives/identifiers.ts';
import type { Logger } from '../platform/logger.ts';
import {
  type FirstStart,
  JoinGate,
  type JoiningNode,
  type JoinVerdict,
  LOOK_INTERVAL_MS,
  type PeerSeen,
} from './join-gate.ts';

/** `founds`: there is no tier yet. `admitted`: there is one, and this node may take part. */
export type NodeAdmission = JoinVerdict | { readonly kind: 'founds' } | { readonly kind: 'cancelled' };

export type FirstStartPorts = JoiningNode & {
  /**
   * True if the node stopped while the Raft group was being bootstrapped, and still has its disk. It remembers its
   * votes, so it needs no `member.join`.
   */
  readonly hasTakenPart: boolean;
  readonly dataDirectory: string;
  /** Must be started already. This module receives its messages until the node is admitted. */
  readonly transport: Pick<TransportPort, 'send' | 'onMessage'> & {
    peers(): ReadonlyMap<NodeName, PeerSeen>;
  };
  readonly nowMs: () => number;
  readonly logger: Logger;
};

/**
 * `admission` resolves when it is decided whether the node may take part. Call `cancel` if the process stops
 * earlier.
 */
export function awaitAdmission(ports: FirstStartPorts): {
  readonly admission: Promise<NodeAdmission>;
  cancel(): void;
} {
  const { dataDirectory, hasTakenPart, transport, nowMs, logger } = ports;
  let settle: (admission: NodeAdmission) => void = () => undefined;
  const admission = new Promise<NodeAdmission>((resolve) => {
    settle = resolve;
  });
  const gate = new JoinGate(ports, dataDirectory, randomInt(1, 2 ** 40));
  let said: FirstStart | null = null;

  const look = (): void => {
    const peers = transport.peers();
    const { judgement, ask } = gate.look(peers, nowMs());
    if (judgement !== said) logger.info({ event: 'firstStart', judgement }, MEANINGS[judgement]);
    said = judgement;
    if (judgement === 'found') end({ kind: 'founds' });
    else if (judgement === 'askToJoin' && hasTakenPart) end({ kind: 'admitted', at: { index: 0, term: 0 } });
    else if (ask !== null) for (const peer of peers.keys()) transport.send(peer, ask);
  };
  const timer = setInterval(look, LOOK_INTERVAL_MS);
  const end = (how: NodeAdmission): void => {
    clearInterval(timer);
    settle(how);
  };
  transport.onMessage((_from, message) => {
    const verdict = gate.heard(message);
    if (verdict !== null) end(verdict);
  });
  look();
  return { admission, cancel: () => end({ kind: 'cancelled' }) };
}

const MEANINGS: Readonly<Record<FirstStart, string>> = {
  wait: 'this node knows of no tier yet, and waits for the other nodes',
  found: 'a majority of the nodes is connected and none belongs to a tier, so they are founding a new one',
  askToJoin: 'a tier exists: this node wants to join it',
};
