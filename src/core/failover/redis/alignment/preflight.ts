/** Compares the servers of a declared group with its first master, for the plan of `group add`, `take` and `adopt`. */
import type { GroupPlan, PlanFinding } from '../../../leader/requests.ts';
import type { GroupKey, ReplicaId } from '../../../primitives/identifiers.ts';
import type { ServerInspection } from '../../../promotion/control.ts';
import { CLOCK_BARRED_MS, CLOCK_NAMED_MS, clockText } from '../../../promotion/eligibility.ts';
import {
  carryFor,
  differencesOf,
  gapOf,
  isCarried,
  START_EMPTY,
  worstCost,
} from '../../../promotion/server-differences.ts';
import { type Carry, canLoad, type ServerProfile, versionText } from '../../../promotion/server-profile.ts';
import {
  evictionReach,
  limitBytes,
  memoryLimitIn,
  settingsText,
} from '../../../promotion/server-settings.ts';
import type { Command } from '../../../state/command.ts';

export type Inspected = { readonly replica: ReplicaId; readonly inspection: ServerInspection };
type Profiled = Pick<ServerInspection, 'report'> & {
  readonly replica: ReplicaId;
  readonly profile: ServerProfile;
};

export type ComparisonTerms = {
  readonly alignSettings: boolean;
  /** All servers were read within this time, so their clocks may seem that far apart. */
  readonly tookMs: number;
};

type Finding = Omit<PlanFinding, 'replica'> & { readonly kind: 'problem' | 'warning' | 'change' };

/** The inspected servers whose settings (profile) were read. */
const profiled = (
  servers: readonly { readonly replica: ReplicaId; readonly inspection: ServerInspection | null }[],
): Profiled[] =>
  servers.flatMap(({ replica, inspection }) =>
    inspection?.profile === undefined
      ? []
      : [{ replica, report: inspection.report, profile: inspection.profile }],
  );

export const isNeverPromoted = (profile: ServerProfile | undefined): boolean =>
  profile?.settings['replica-priority'] === '0';
const isHidden = ({ settings }: ServerProfile): boolean => settings['replica-announced'] === 'no';

const differenceFindings = (
  master: Profiled,
  other: Profiled,
  { alignSettings }: ComparisonTerms,
): Finding[] =>
  differencesOf(master.profile, other.profile).map((difference) => {
    const { code, message, cost, remedy } = difference;
    if (alignSettings && isCarried(difference)) return { kind: 'change', code, message: `align: ${message}` };
    const advice = remedy ?? "--align-settings copies the master's value";
    return {
      kind: cost === 'data' || difference.locksOut ? 'problem' : 'warning',
      code,
      message: `${message}; ${advice}`,
    };
  });

function clockFindings(
  { report: master }: Profiled,
  { report }: Profiled,
  { tookMs }: ComparisonTerms,
): Finding[] {
  if (master.traits === undefined || report.traits === undefined) return [];
  const aheadMs = report.traits.clockMs - master.traits.clockMs;
  if (Math.abs(aheadMs) - tookMs < CLOCK_NAMED_MS) return [];
  const kind = aheadMs - tookMs >= CLOCK_BARRED_MS ? 'problem' : 'warning';
  return [
    { kind, code: 'clockDiffers', message: `${clockText(aheadMs)}; synchronise the clocks of both hosts` },
  ];
}

/**
 * Problems with a slave's copy of the data. A server with the master's replication id keeps its data, so that data must
 * be complete. Any other server must be able to load the master's snapshot.
 */
function copyFindings(master: Profiled, other: Profiled): Finding[] {
  if (other.report.lineage === master.report.lineage) {
    const gap = gapOf(master.profile, other.profile);
    if (gap === null) return [];
    return [
      { kind: 'problem', code: 'incompleteCopy', message: `${gap}; fix the cause, and ${START_EMPTY}` },
    ];
  }
  const { version } = master.profile;
  if (canLoad(other.profile.version, version)) return [];
  const message = `it could never join, because it cannot load a snapshot of ${versionText(version)}; give it that version, or make the oldest server the master`;
  return [{ kind: 'problem', code: 'cannotLoadSnapshot', message }];
}

/**
 * Problems that would lose data if the operator names a current slave as the group's first master. That promotes the
 * slave, so it must be able to keep all data of the current master.
 */
function firstMasterFindings(
  first: Profiled,
  servers: readonly Profiled[],
  terms: ComparisonTerms,
): Finding[] {
  const running = servers.find(
    ({ report }) => report.role === 'master' && report.lineage === first.report.lineage,
  );
  if (running === undefined || running === first) return [];
  const losses = [
    ...differencesOf(running.profile, first.profile).filter(({ cost }) => cost === 'data'),
    ...[...clockFindings(running, first, terms), ...copyFindings(running, first)].filter(
      ({ kind }) => kind === 'problem',
    ),
  ];
  const advice = `begin with ${running.replica} as the master, and switch over afterwards`;
  return losses.map(({ code, message }) => ({ kind: 'problem', code, message: `${message}; ${advice}` }));
}

/** Warnings about the server's own settings, regardless of the other servers. */
function ownFindings({ profile }: Profiled, isMaster: boolean): Finding[] {
  const findings: Finding[] = [];
  const warn = (code: string, message: string): void => {
    findings.push({ kind: 'warning', code, message });
  };
  const limit = memoryLimitIn(profile.settings);
  if (isMaster && evictionReach(limit) > 0 && Number.isFinite(limitBytes(limit)))
    warn(
      'evicts',
      `with ${settingsText(limit)} it evicts acknowledged keys when it is full, also without a failover`,
    );
  if (isNeverPromoted(profile))
    warn(
      'neverPromoted',
      'it has replica-priority 0: as a slave it acknowledges writes, and is never promoted automatically',
    );
  if (isHidden(profile))
    warn('notAnnounced', 'it has replica-announced no: as a slave it is shown to no client');
  return findings;
}

export function compareInspected(
  inspected: readonly Inspected[],
  first: ReplicaId | null,
  terms: ComparisonTerms,
) {
  const servers = profiled(inspected);
  const master = servers.find(({ replica }) => replica === first);
  const findings = servers.flatMap((server) => {
    const found = ownFindings(server, server === master);
    if (server === master) found.push(...firstMasterFindings(server, servers, terms));
    else if (master !== undefined)
      for (const find of [differenceFindings, clockFindings, copyFindings])
        found.push(...find(master, server, terms));
    return found.map((one) => ({ replica: server.replica, ...one }));
  });
  const ofKind = (wanted: Finding['kind']) =>
    findings.flatMap(({ kind, ...finding }) => (kind === wanted ? [finding] : []));
  const problems = ofKind('problem');
  const barred = [...problems, ...servers.filter(({ profile }) => isNeverPromoted(profile))];
  return {
    problems,
    warnings: ofKind('warning'),
    changes: ofKind('change'),
    /** The servers that would not be promoted. The plan's table of survivable failures must not count on them. */
    barred: new Set(barred.map(({ replica }) => replica)),
  };
}

/**
 * Adds the settings to be copied from the master to each server's planned changes. They are listed first, because they
 * are applied first.
 */
export const withChanges = (
  servers: GroupPlan['servers'],
  aligned: readonly PlanFinding[],
): GroupPlan['servers'] =>
  servers.map(({ inspection, ...server }) => {
    const own = aligned.filter(({ replica }) => replica === server.replica).map(({ message }) => message);
    return {
      ...server,
      inspection: inspection && { ...inspection, changes: [...own, ...inspection.changes] },
    };
  });

const masterProfile = ({ servers, master }: GroupPlan): ServerProfile | undefined =>
  servers.find(({ replica }) => replica === master)?.inspection?.profile;

/** The settings that have to be copied to each server that differs from the master. */
export function carriesOf(plan: GroupPlan): ReadonlyMap<ReplicaId, Carry> {
  const model = masterProfile(plan);
  if (model === undefined) return new Map();
  const differing = profiled(plan.servers).filter(({ profile }) =>
    differencesOf(model, profile).some(isCarried),
  );
  return new Map(differing.map(({ replica, profile }) => [replica, carryFor(model, profile)]));
}

/** The command that commits the differences between the servers that preflight found, as the group's first notes. */
export function firstNotes(key: GroupKey, plan: GroupPlan): Command | null {
  const model = masterProfile(plan);
  if (model === undefined) return null;
  const servers = profiled(plan.servers).map(({ replica, profile }) => {
    const drift = worstCost(differencesOf(model, profile));
    return {
      replica,
      notes: { ...(drift && { drift }), ...(isHidden(profile) && { isHidden: true as const }) },
    };
  });
  return { type: 'group.noteServers', key, memoryLimit: memoryLimitIn(model.settings), servers };
}
