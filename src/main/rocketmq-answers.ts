/**
 * Measures how fast the brokers of RocketMQ's broker sets answer this node. Their heartbeats are one-way and do not
 * show that, so each broker is probed now and then, over a new connection. Probes that pollux sends for other reasons,
 * such as to confirm a failure, are measured as well. No decision depends on these figures.
 *
 * Anybody can register an address and read the metrics, which would make this a port scanner. So every failure counts
 * as `silent` until a broker has answered at that address.
 */

import { hasAnswered, type RocketmqPort, type RocketmqProbeAnswer } from '../core/leader/rocketmq-port.ts';
import type { NodeApi } from '../core/node/node-api.ts';
import type { TimerPort } from '../core/node/ports.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import type { MetadataState } from '../core/state/state.ts';
import type { MetricsRegistry } from '../platform/metrics.ts';

/** The interval between two batches of probes. */
const PORTION_INTERVAL_MS = 1_000;
/** The interval at which each broker is probed, unless there are too many brokers for that. */
const ROUND_MS = 10_000;
const MOST_AT_ONCE = 32;
const ANSWER_MS = 1_000;
/**
 * An address that has never answered is probed in rounds 1, 2, 4 and so on, until the gap reaches this many
 * rounds.
 */
const LONGEST_PAUSE_ROUNDS = 16;

const FAILURES = ['refused', 'silent', 'disconnected', 'answeredError'] as const;

type Labels = { readonly broker_set: string; readonly broker: number; readonly vantage: string };

export type RocketmqAnswers = {
  /** Records the result of one of this node's probes. */
  answered(address: string, answer: RocketmqProbeAnswer): void;
  /** Forgets brokers that are not known any more. */
  keepOnly(): void;
};

/** Wraps the port, and measures the results of its probes. */
export const measuredRocketmq = (
  port: RocketmqPort,
  answered: RocketmqAnswers['answered'],
): RocketmqPort => ({
  ask: async (address, ask, timeoutMs) => {
    const answer = await port.ask(address, ask, timeoutMs);
    if (ask.kind === 'probe') answered(address, answer);
    return answer;
  },
  close: () => port.close(),
});

export function rocketmqAnswers(
  measures: MetricsRegistry,
  nodeApi: Pick<NodeApi, 'state' | 'status'>,
): RocketmqAnswers {
  /** The labels of each measured broker, by address. */
  const seen = new Map<string, Labels>();
  /** The addresses at which a broker has answered at least once. */
  const proven = new Set<string>();
  const forget = (address: string, labels: Labels): void => {
    seen.delete(address);
    proven.delete(address);
    measures.forget('pollux_broker_answer_seconds', labels);
    for (const outcome of FAILURES)
      measures.forget('pollux_broker_answer_failures_total', { ...labels, outcome });
  };
  const labelsOf = (address: string): Labels | null => {
    const known = seen.get(address);
    if (known !== undefined) return known;
    if (seen.size >= LIMITS.replicasMeasured) return null;
    const found = brokerAt(nodeApi.state(), address);
    if (found === null) return null;
    const labels = { ...found, vantage: nodeApi.status().node };
    seen.set(address, labels);
    return labels;
  };
  return {
    answered(address, answer) {
      // Skip role acknowledgements, and probes that were never sent because this node has no client or too
      // many are pending.
      if (answer.kind === 'acknowledged' || (answer.kind === 'silent' && answer.waitedMs <= 0)) return;
      const labels = labelsOf(address);
      if (labels === null) return;
      if (hasAnswered(answer)) proven.add(address);
      const outcome = proven.has(address) ? answer.kind : 'silent';
      if (answer.kind === 'answered')
        measures.observe('pollux_broker_answer_seconds', labels, answer.answerMs / 1_000);
      else measures.add('pollux_broker_answer_failures_total', { ...labels, outcome }, 1);
    },
    keepOnly() {
      const known = knownBrokers(nodeApi.state());
      for (const [address, labels] of seen) {
        const found = known.get(address);
        if (found?.broker_set !== labels.broker_set || found.broker !== labels.broker)
          forget(address, labels);
      }
    },
  };
}

function brokerAt(
  { brokerSets, registrations }: MetadataState,
  address: string,
): Omit<Labels, 'vantage'> | null {
  // Most brokers are registered, so this look-up usually avoids a scan of all sets.
  const name = registrations.get(address)?.name;
  const likely = name === undefined ? undefined : brokerSets.get(name);
  for (const sets of [likely === undefined ? [] : [likely], brokerSets.values()]) {
    for (const { key, brokers } of sets)
      for (const broker of brokers.values())
        if (broker.address === address) return { broker_set: key, broker: broker.id };
  }
  return null;
}

/** Brokers of sets by their address. */
const knownBrokers = ({
  brokerSets,
}: Pick<MetadataState, 'brokerSets'>): ReadonlyMap<string, Omit<Labels, 'vantage'>> =>
  new Map(
    [...brokerSets.values()].flatMap(({ key, brokers }) =>
      [...brokers.values()].flatMap(({ id, address }) =>
        address === '' ? [] : [[address, { broker_set: key, broker: id }] as const],
      ),
    ),
  );

/** The probing state of one broker address. `rounds` counts the probe rounds since the address was registered. */
type Turn = { rounds: number; hasAnswered: boolean };

const isDue = (turn: Turn): boolean =>
  turn.hasAnswered || Number.isInteger(Math.log2(turn.rounds)) || turn.rounds % LONGEST_PAUSE_ROUNDS === 0;

/** Probes the brokers of all sets in turn, until `stop` is called. */
export function askBrokersInTurn(
  port: RocketmqPort,
  nodeApi: Pick<NodeApi, 'state'>,
  timers: TimerPort,
): { stop(): void } {
  let turns = new Map<string, Turn>();
  let waiting: [string, Turn][] = [];
  let round = 0;
  let cancel: () => void;
  const next = (): void => {
    if (waiting.length === 0 && round <= 0) {
      const addresses = [...knownBrokers(nodeApi.state()).keys()];
      turns = new Map(addresses.map((one) => [one, turns.get(one) ?? { rounds: 0, hasAnswered: false }]));
      for (const turn of turns.values()) turn.rounds += 1;
      waiting = [...turns].filter(([, turn]) => isDue(turn));
      round = ROUND_MS / PORTION_INTERVAL_MS;
    }
    const most = Math.min(MOST_AT_ONCE, Math.ceil(waiting.length / Math.max(1, round)));
    round -= 1;
    for (const [address, turn] of waiting.splice(0, most)) {
      void port.ask(address, { kind: 'probe' }, ANSWER_MS).then((answer) => {
        turn.hasAnswered ||= hasAnswered(answer);
      });
    }
    cancel = timers.after(PORTION_INTERVAL_MS, next);
  };
  cancel = timers.after(PORTION_INTERVAL_MS, next);
  return { stop: () => cancel() };
}
