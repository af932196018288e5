/** Has the governance worker read and compare RocketMQ's brokers, for `pollux doctor` and for the plans of moves. */
import { type AnswerOf, ENDPOINTS } from '../../contract/endpoints.ts';
import { permitsAll } from '../../core/access/roles.ts';
import { namedLockoutText } from '../../core/broker-config/acl.ts';
import {
  type BrokerToRead,
  type ConfigFinding,
  capitalised,
} from '../../core/broker-config/running-brokers.ts';
import type { GroupName } from '../../core/primitives/identifiers.ts';
import { sortedBy, sum } from '../../core/primitives/lists.ts';
import { masterBrokerOf } from '../../core/state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../../core/state/rocketmq/broker-set-state.ts';
import { setUpOf } from '../../core/state/rocketmq/set-up.ts';
import type { MetadataState } from '../../core/state/state.ts';
import type { SetToRead } from '../../governance/topics/details.ts';
import { inSlices, mapInSteps } from '../../platform/turns.ts';
import type { Caller, HttpListenerPorts } from '../endpoint.ts';
import type { SetMove } from './plan-warnings.ts';

const GAPS_SHOWN = 10;

const labelOf = ({ name }: BrokerSet, { id, address }: Broker): string =>
  `broker ${id} of ${name} (${address})`;

/** The brokers that have an id from the tier, and those that only register. The master comes first. */
function setToRead(state: MetadataState, name: GroupName): SetToRead[] {
  const set = state.brokerSets.get(name);
  const named = state.namedSets.get(name);
  const cluster = set?.cluster ?? named?.cluster;
  if (cluster === undefined) return [];
  const brokers = new Map<string, BrokerToRead>();
  if (set !== undefined)
    for (const broker of sortedBy([...set.brokers.values()], ({ id }) => (id === set.master ? 0 : id))) {
      const { address } = broker;
      if (address !== '')
        brokers.set(address, { label: labelOf(set, broker), address, setUp: setUpOf(state, set, broker) });
    }
  for (const [, address] of sortedBy([...(named?.addresses ?? [])], ([id]) => id)) {
    if (brokers.has(address)) continue;
    const setUp = set === undefined ? null : setUpOf(state, set, { address });
    brokers.set(address, { label: `the broker of ${name} at ${address}`, address, setUp });
  }
  return [{ holder: { kind: 'rocketmq', cluster, group: name }, brokers: [...brokers.values()] }];
}

/** Brokers' settings and the names of their ACL users need the same permission as `pollux broker-set show --details`. */
const seesDetails = (caller: Caller | null): boolean =>
  caller !== null && permitsAll(caller.grant, ENDPOINTS.brokerSetDetails.permission);

/**
 * Names the users that the alerts only count. A reading of the brokers finds them only while another broker that has them
 * answers, so the record adds those that `found` lacks. Masters come first, because they refuse clients now.
 */
function recordedLockouts(state: MetadataState, found: readonly ConfigFinding[]): ConfigFinding[] {
  const recorded = [...state.brokerSets.values()].flatMap((set) =>
    [...set.brokers.values()].flatMap((broker) => {
      if (broker.gaps?.lockouts === undefined) return [];
      const finding = `${capitalised(labelOf(set, broker))} ${namedLockoutText(broker.gaps.lockouts)}`;
      const isFound = found.some(({ text }) => text.startsWith(`${finding},`));
      return isFound ? [] : { finding, isMaster: broker.id === set.master };
    }),
  );
  return sortedBy(recorded, ({ isMaster }) => (isMaster ? 0 : 1))
    .slice(0, GAPS_SHOWN)
    .map(({ finding }) => ({ level: 'advice', text: `${finding}, by the nodes' last comparison.` }));
}

export async function checkBrokerConfigs(
  { nodeApi, governance }: HttpListenerPorts,
  caller: Caller | null,
): Promise<AnswerOf<'checks'>['brokerSettings']> {
  const state = nodeApi.state();
  const names = [...new Set([...state.brokerSets.keys(), ...state.namedSets.keys()])];
  const sets = (await inSlices(mapInSteps(names, (name) => setToRead(state, name)))).flat();
  const showsDetails = seesDetails(caller);
  const judged = await governance.view('judgeBrokerSets', { sets, showsDetails });
  const found: readonly ConfigFinding[] = judged.ok
    ? judged.value
    : [{ level: 'advice', text: `Not checked on RocketMQ's brokers. ${judged.refusal.message}` }];
  return {
    brokers: sum(sets.map(({ brokers }) => brokers.length)),
    findings: [...found, ...(showsDetails ? recordedLockouts(state, found) : [])],
  };
}

/** Warns of the ACL users whom these moves would lock out, and of the sets whose users cannot be compared. */
async function lockoutWarnings(
  { governance }: HttpListenerPorts,
  caller: Caller | null,
  moves: readonly SetMove[],
): Promise<string[]> {
  const sets = moves.flatMap(({ set, to }): SetToRead[] => {
    const from = masterBrokerOf(set);
    if (from === null || to === undefined || from.id === to.id) return [];
    const brokers = [from, to].map((broker) => ({
      label: labelOf(set, broker),
      address: broker.address,
      setUp: null,
    }));
    return [{ holder: { kind: 'rocketmq', cluster: set.cluster, group: set.name }, brokers }];
  });
  if (sets.length === 0) return [];
  const warnings = await governance.view('judgeSetMoves', { sets, showsDetails: seesDetails(caller) });
  return warnings.ok
    ? warnings.value
    : [`The ACL users of the brokers were not compared. ${warnings.refusal.message}`];
}

/** The recorded gaps of the successors. Users are left to {@link lockoutWarnings}, which is newer, unless it has no master to compare with. */
function gapWarnings({ nodeApi }: HttpListenerPorts, moves: readonly SetMove[]): string[] {
  const warnings = moves.flatMap(({ set, to }) => {
    if (to === undefined || to.id === set.master) return [];
    const [evidence] = nodeApi.brokerEvidence([
      { cluster: set.cluster, name: set.name, address: to.address },
    ]);
    const gaps = (evidence?.gaps ?? []).filter(
      ({ kind }) => set.master === null || (kind !== 'users' && kind !== 'acl'),
    );
    return gaps.map(({ finding, remedy }) => `The new master, ${labelOf(set, to)}, ${finding}. ${remedy}`);
  });
  const leftOff = warnings.length - GAPS_SHOWN;
  return leftOff > 0
    ? [...warnings.slice(0, GAPS_SHOWN), `'pollux alerts' has ${leftOff} more of these findings.`]
    : warnings;
}

/** Warns of what the new masters of these moves lack to serve the present masters' clients. */
export async function successorWarnings(
  ports: HttpListenerPorts,
  caller: Caller | null,
  moves: readonly SetMove[],
): Promise<string[]> {
  return [...(await lockoutWarnings(ports, caller, moves)), ...gapWarnings(ports, moves)];
}
