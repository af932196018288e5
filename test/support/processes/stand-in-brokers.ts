/**
 * Imported into a node's process before anything else: stands in for the brokers of `large-tier.ts`. Each is heard once a
 * second, in the role that it began with, and agrees to every order. Offsets follow the time of day, so all nodes see the
 * same streams. The production code knows nothing of this.
 */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Observation, ReplicaRef, ServerReport } from '../../../src/core/detection/evidence.ts';
import type { WatchTarget } from '../../../src/core/leader/effects.ts';
import { incarnation, lineage } from '../../../src/core/primitives/identifiers.ts';

/** The class of the build that runs, which is another one where this file is read from its source. */
const { HttpBrokers }: typeof import('../../../src/heartbeat/http-brokers.ts') = await import(
  new URL('../heartbeat/http-brokers.js', pathToFileURL(process.argv[1] ?? '')).href
);

const TURNS_PER_SECOND = 10;
const downFile = join(dirname(process.argv[process.argv.indexOf('--config') + 1] ?? ''), 'down-slaves');

let targets: readonly WatchTarget[] = [];
let masters = new Map<string, string>();
let down = new Set<string>();

const isMaster = ({ replica }: ReplicaRef): boolean => replica.endsWith('-1');

function reportOf(ref: ReplicaRef): ServerReport {
  const name = ref.replica.slice(0, ref.replica.lastIndexOf('-'));
  const position = Number(name.slice(name.lastIndexOf('-') + 1));
  const bytesPerMs = 2 ** (position % 7);
  const address = masters.get(ref.group) ?? '';
  return {
    incarnation: incarnation(`run-${ref.replica}`),
    role: isMaster(ref) ? 'master' : 'slave',
    loading: false,
    lineage: lineage(`stream-${name}`),
    secondLineage: null,
    secondOffset: -1n,
    offset: BigInt(Date.now() * bytesPerMs),
    follows: isMaster(ref) ? null : { address, linkUp: true, syncing: false, lastReceivedSecondsAgo: 0 },
    connectedSlaves: isMaster(ref) ? 2 : 0,
    epoch: 1,
  };
}

const observe = ({ group, replica }: ReplicaRef, fresh: boolean): Observation => ({
  ref: { group, replica },
  fresh,
  outcome: down.has(replica)
    ? { kind: 'refused', error: 'connection refused' }
    : { kind: 'answered', answerMs: 0, report: reportOf({ group, replica }) },
});

HttpBrokers.prototype.watch = (all) => {
  targets = all;
  masters = new Map(all.filter(isMaster).map(({ group, address }) => [group, address]));
};

HttpBrokers.prototype.onObservation = (tell) => {
  let turn = 0;
  setInterval(() => {
    turn = (turn + 1) % TURNS_PER_SECOND;
    if (turn === 0 && existsSync(downFile)) down = new Set(readFileSync(downFile, 'utf8').split('\n'));
    const share = Math.ceil(targets.length / TURNS_PER_SECOND);
    for (const target of targets.slice(turn * share, (turn + 1) * share)) tell(observe(target, false));
  }, 1_000 / TURNS_PER_SECOND).unref();
};

HttpBrokers.prototype.probeFresh = async (target) => observe(target, true);

HttpBrokers.prototype.control = async ({ steerId, term, target: { group, replica } }) => ({
  steerId,
  term,
  ref: { group, replica },
  outcome: down.has(replica)
    ? { kind: 'failed', reason: 'unreachable', detail: 'connection refused' }
    : { kind: 'done', report: reportOf({ group, replica }) },
});
