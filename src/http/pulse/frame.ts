/**
 * Builds one frame, the update that the console gets each second: everything that it shows, except the groups that one
 * reader asked for.
 */

import { PULSE_SIZES, type PulseFrame, type PulseIdc, type PulseLink } from '../../contract/pulse.ts';
import { type Alert, isCritical, isTrouble } from '../../core/alerts/board.ts';
import { lostIdcsIn } from '../../core/alerts/consequences.ts';
import type { IdcTraffic } from '../../core/detection/write-rates.ts';
import { judgeHealth } from '../../core/node/tier-health.ts';
import type { SiteName } from '../../core/primitives/identifiers.ts';
import type { Steps } from '../../core/primitives/steps.ts';
import { stateOfIdc } from '../../core/state/site-moves/drill-queries.ts';
import type { AutomaticStop } from '../../core/state/state.ts';
import { LARGE_STEP } from '../../platform/turns.ts';
import type { HttpListenerPorts } from '../endpoint.ts';
import { alertAnswer } from '../endpoints/alerts.ts';
import { findNeeds } from '../endpoints/progress-views.ts';
import { newestRotationView } from '../endpoints/report-views.ts';
import { drillSummaryView } from '../endpoints/site-moves.ts';
import { nodesOf } from '../endpoints/status.ts';
import { stopView } from '../endpoints/stops.ts';
import type { GroupBoard } from './board.ts';
import { withoutTeamAlerts } from './team-alerts.ts';

export type SharedFrame = Omit<PulseFrame, 'asked'>;

/**
 * The link between each pair of nodes. Both ends measure its ping time. The lower time is shown, because it says more
 * about the network than about a busy node.
 */
function linksOf({ nodeApi, answerTimes }: HttpListenerPorts): PulseLink[] {
  const times = answerTimes?.();
  const names = [...nodeApi.state().members.keys()];
  return names.flatMap((one, position) =>
    names.slice(position + 1).map((other): PulseLink => {
      const nodes: PulseLink['nodes'] = [one, other];
      const said = [times?.get(one)?.get(other), times?.get(other)?.get(one)];
      if (said.includes(null)) return { nodes, state: 'down', answerMs: null };
      const measured = said.filter((answerMs) => typeof answerMs === 'number');
      return measured.length === 0
        ? { nodes, state: 'unknown', answerMs: null }
        : { nodes, state: 'up', answerMs: Math.min(...measured) };
    }),
  );
}

function* idcsOf(
  ports: HttpListenerPorts,
  traffic: ReadonlyMap<SiteName, IdcTraffic>,
  lost: ReadonlyMap<SiteName, Alert>,
): Steps<PulseIdc[]> {
  const { nodeApi } = ports;
  const idcs: PulseIdc[] = [];
  for (const [name, { masters, unmeasuredMasters, bytesPerSecond }] of traffic) {
    const idc = {
      name,
      state: stateOfIdc(nodeApi.state(), name),
      masters,
      ...(lost.has(name) && { lost: true }),
    };
    const needed = yield* findNeeds(ports, idc, (group, replica) =>
      nodeApi.figures().reportOf(group, replica),
    );
    idcs.push({ ...needed, writtenBytesPerSecond: bytesPerSecond, unmeasuredMasters });
  }
  return idcs;
}

/**
 * Returns up to `most` items: those that pass the first test, then those that pass the next, and then the rest. Unlike
 * a sort, it takes linear time.
 */
function firstOf<Item>(items: readonly Item[], most: number, ...tests: ((item: Item) => boolean)[]): Item[] {
  const ranked = [...tests.map((test) => items.filter(test)), items].flatMap((part) => part.slice(0, most));
  return [...new Set(ranked)].slice(0, most);
}

const isAboutIdc = ({ subject }: Alert): boolean => subject.kind === 'idc';
const isWide = ({ scope }: AutomaticStop): boolean => scope.kind !== 'group';

export function* makeFrame(
  ports: HttpListenerPorts,
  board: GroupBoard,
  traffic: ReadonlyMap<SiteName, IdcTraffic>,
): Steps<SharedFrame> {
  const { nodeApi, clock } = ports;
  const alerts: readonly Alert[] = nodeApi.alerts();
  const nodeAlerts = ports.nodeAlerts();
  yield LARGE_STEP;
  const ofOperators = yield* withoutTeamAlerts(alerts, nodeApi.state());
  yield* board.refresh(ofOperators);
  const health = yield* judgeHealth(nodeApi, board.unwellServers(), nodeAlerts);
  const ofTeams = alerts.length - ofOperators.length;
  const withoutTeams =
    ofTeams === 0 ? health : yield* judgeHealth(nodeApi, board.unwellServers(), nodeAlerts, ofOperators);
  const forOperators = new Set(ofOperators);
  const troublesOperators = (alert: Alert): boolean => isTrouble(alert) && forOperators.has(alert);
  const listed = firstOf(alerts, PULSE_SIZES.alerts, isAboutIdc, isCritical, troublesOperators, isTrouble);
  const listedIds = listed.flatMap((alert) => (forOperators.has(alert) ? [] : alert.id));
  const groups = yield* board.worst();
  const sums = yield* board.sums();
  const idcs = yield* idcsOf(ports, traffic, lostIdcsIn(alerts));
  const state = nodeApi.state();
  const { node, leader } = nodeApi.status();
  return {
    type: 'frame',
    wallMs: clock.now().wallMs,
    node,
    leader,
    stale: !nodeApi.isCurrent(),
    appliedIndex: state.appliedIndex,
    health,
    ...(ofTeams > 0 && { teamAlerts: { count: ofTeams, listedIds, levelWithout: withoutTeams.level } }),
    nodes: nodesOf(ports),
    links: linksOf(ports),
    idcs,
    sums: {
      ...sums,
      topics: state.topics.size + state.topicQueues.size,
      alerts: nodeAlerts.length + alerts.length,
      stops: state.stops.length,
    },
    groups,
    alerts: [...nodeAlerts, ...listed].slice(0, PULSE_SIZES.alerts).map(alertAnswer),
    stops: firstOf(state.stops, PULSE_SIZES.stops, isWide).map(stopView),
    drill: drillSummaryView(state.drills.at(-1) ?? null),
    rotation: newestRotationView(state),
  };
}
