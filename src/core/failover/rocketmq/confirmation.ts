/**
 * Confirms that a RocketMQ broker is dead: the messages to the other nodes, this node's fresh probe, and its verdict.
 * The confirmation rounds themselves are in `core/detection`.
 */

import {
  type ConfirmationPorts,
  type ConfirmationRound,
  Confirmations,
} from '../../detection/confirmation.ts';
import { CONFIRMATION_PROBE_MS, type ProbeResult } from '../../detection/evidence.ts';
import { SITE_NODES_SILENT_MS } from '../../detection/lost-sites.ts';
import { neverReached, probeResultOf, type Witness, type Word } from '../../detection/probe-result.ts';
import { type HostFinding, HURRIES_FOR_MS } from '../../detection/pulse-watch.ts';
import type { Timed } from '../../detection/suspicion.ts';
import { reasonToAbstain, silenceSince } from '../../detection/suspicion.ts';
import type { Context } from '../../leader/context.ts';
import type { BrokerRef, SuspectedBroker } from '../../leader/messages.ts';
import { hasAnswered, type RocketmqProbeAnswer } from '../../leader/rocketmq-port.ts';
import type { GroupName, SiteName } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import type { BrokerAsks } from './broker-asks.ts';
import { type BrokerEvidence, type BrokerEvidenceStore, graceOf, HOST_GONE } from './evidence.ts';
import type { MasterHosts } from './master-hosts.ts';

export type BrokerRound = ConfirmationRound<SuspectedBroker>;
export type BrokerConfirmations = Confirmations<SuspectedBroker>;

type BrokerConfirmationParts = {
  readonly context: Context;
  readonly evidenceStore: BrokerEvidenceStore;
  readonly asks: BrokerAsks;
  readonly hosts: MasterHosts;
  /** The IDC of a broker, if it is known. */
  readonly siteOf: (broker: BrokerRef) => SiteName | null;
  /** Turns the answer to a fresh probe into this node's probe result. */
  readonly reportProbe: (broker: BrokerRef, answer: RocketmqProbeAnswer, now: Instant) => ProbeResult;
  readonly onProbeResult: ConfirmationPorts<SuspectedBroker>['onProbeResult'];
};

const HOST_WORDS: Readonly<Record<HostFinding, Word>> = {
  gone: { verdict: 'dead', ground: 'silence', detail: HOST_GONE },
  there: { verdict: 'alive', ground: 'links', detail: 'its host is there' },
  pulsing: { verdict: 'alive', ground: 'answer', detail: 'its pulses arrive' },
  unknown: { verdict: 'abstain', detail: 'its host cannot be checked from here' },
};

/** This node's verdict on a master whose host the leader has found gone. */
function reportHost(
  { context, evidenceStore, hosts, siteOf }: BrokerConfirmationParts,
  broker: BrokerRef,
  now: Instant,
): ProbeResult {
  const site = siteOf(broker);
  const brokerSiteHeard = site === null ? null : context.hearsSite(site, now, SITE_NODES_SILENT_MS);
  const witness = { site: context.options.site, brokerSiteHeard };
  const stall = reasonToAbstain({ detectionMs: HURRIES_FOR_MS, now, stalledUntilMs: context.stalledUntilMs });
  if (stall !== null) return probeResultOf(witness, { verdict: 'abstain', detail: stall });
  const own = evidenceStore.of(broker);
  if (own === null) return probeResultOf(witness, neverReached('no pulse', witness));
  return probeResultOf(witness, HOST_WORDS[hosts.finding(broker, own.heardAtMs, now)]);
}

export function confirmBrokers(parts: BrokerConfirmationParts): BrokerConfirmations {
  const { context, evidenceStore, asks, hosts, reportProbe, onProbeResult } = parts;
  return new Confirmations({
    node: context,
    roundsAtOnce: LIMITS.brokerRounds,
    ask: (to, { term, confirmId, subject: broker }) =>
      context.emit({ kind: 'send', to, message: { type: 'confirmBroker', term, confirmId, broker } }),
    reply: (to, { term, confirmId, subject: broker }, testimony) =>
      context.emit({
        kind: 'send',
        to,
        message: { type: 'confirmBrokerReply', term, confirmId, broker, testimony },
      }),
    reportProbe: (broker, now, say) => {
      if (broker.byHost) {
        hosts.whenChecked(broker, now, (at) => say(reportHost(parts, broker, at), at));
        return;
      }
      const { address } = broker;
      const probe = { address, ask: { kind: 'probe' }, timeoutMs: CONFIRMATION_PROBE_MS } as const;
      asks.ask(probe, null, now, (answer, at) => {
        const testimony = reportProbe(broker, answer, at);
        if (testimony.verdict === 'alive' && hasAnswered(answer)) evidenceStore.answered(broker, at);
        say(testimony, at);
      });
    },
    onProbeResult,
  });
}

/**
 * The input for one node's verdict on a suspected broker. A closed connection alone proves nothing, because a broker
 * closes it after any slow answer. A refused connection proves nothing while heartbeats arrive. So a node says `dead`
 * only if heartbeats have stopped and a new connection is refused, or after a full detection time of silence.
 */
type BrokerProbeResultInput = Timed &
  Witness & {
    /** The evidence from before the fresh probe; null if this node has never had contact with the broker. */
    readonly own: BrokerEvidence | null;
    readonly name: GroupName;
    readonly answer: RocketmqProbeAnswer;
    readonly silenceMs: number;
    readonly now: Instant;
    readonly stalledUntilMs: number | null;
  };

const alive = (detail: string): Word => ({ verdict: 'alive', ground: 'answer', detail });

function wordOnRefusal({ silenceMs, now }: BrokerProbeResultInput, own: BrokerEvidence, said: string): Word {
  const silentMs = now.monotonicMs - own.heardAtMs;
  if (own.closedAtMs === null && own.channel !== null && silentMs < silenceMs)
    return alive(`${said}, but it was heard ${Math.round(silentMs)} ms ago on an open connection`);
  return { verdict: 'dead', ground: 'refusal', detail: `${said}, nothing heard since` };
}

/**
 * The verdict when the probe was never sent, because this node may not dial the address, has no connection available,
 * or has too many requests in flight. Then heartbeats alone decide, as in a stock controller. While the heartbeats'
 * connection is open, the broker's own timeout applies.
 */
function wordOnHeartbeats(
  silenceMs: number,
  { heartbeat, closedAtMs }: BrokerEvidence,
  silentMs: number,
): Word {
  const detail = 'it could not be asked';
  if (heartbeat === null || silentMs < Math.max(silenceMs, closedAtMs === null ? heartbeat.timeoutMs : 0))
    return { verdict: 'abstain', detail };
  return {
    verdict: 'dead',
    ground: 'silence',
    detail: `${detail}, nothing heard for ${Math.round(silentMs)} ms`,
  };
}

function wordOnSilence(input: BrokerProbeResultInput, own: BrokerEvidence, waitedMs: number): Word {
  const { silenceMs } = input;
  const silentMs = silenceSince(input, own.heardAtMs);
  if (waitedMs <= 0) return wordOnHeartbeats(silenceMs, own, silentMs);
  const said = `silent for ${Math.round(waitedMs)} ms`;
  if (silentMs < waitedMs) return alive(`${said}, but heard meanwhile`);
  // A process that stalls briefly does not answer either, and may have closed its connections before the stall.
  if (silentMs < silenceMs)
    return { verdict: 'abstain', detail: `${said}, but heard ${Math.round(silentMs)} ms ago` };
  return {
    verdict: 'dead',
    ground: 'silence',
    detail: `${said}, nothing heard for ${Math.round(silentMs)} ms`,
  };
}

function word(input: BrokerProbeResultInput): Word {
  const { own, answer, name, silenceMs, now, stalledUntilMs } = input;
  const stall = reasonToAbstain({ detectionMs: graceOf(silenceMs), now, stalledUntilMs });
  if (stall !== null) return { verdict: 'abstain', detail: stall };
  switch (answer.kind) {
    case 'answered': {
      const { brokerName } = answer;
      if (brokerName === null || brokerName === name) return alive('answers');
      const detail = `a broker of ${brokerName} answers in its place`;
      return { verdict: 'dead', ground: 'otherProcess', detail };
    }
    case 'acknowledged':
      return alive('answers');
    case 'answeredError':
      return alive(`answers with error ${answer.code}`);
    case 'refused':
    case 'disconnected':
    case 'silent':
      break;
  }
  if (own === null) return neverReached('no answer', input);
  if (answer.kind === 'silent') return wordOnSilence(input, own, answer.waitedMs);
  const verb = answer.kind === 'refused' ? 'refuses' : 'cuts';
  return wordOnRefusal(input, own, `${verb} connections (${answer.error})`);
}

export const reportBrokerProbe = (input: BrokerProbeResultInput): ProbeResult =>
  probeResultOf(input, word(input));
