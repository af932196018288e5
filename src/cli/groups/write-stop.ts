/**
 * Keeps an apply from stopping the writes of a group. After the loss of an IDC, an operator sets `degrade` by hand while the
 * file still says `block`, and the next run of the pipeline must not undo that.
 */
import type { GroupDetail, GroupSettingsAnswer } from '../../contract/groups.ts';
import { commandFor } from '../../core/primitives/command-line.ts';
import { replicaId, siteName } from '../../core/primitives/identifiers.ts';
import { ruleFor } from '../../core/promotion/write-rule.ts';
import type { Changes } from './plan.ts';

type WriteSettings = Pick<GroupSettingsAnswer, 'policy' | 'onShortage' | 'timeFenceSeconds'>;
type Slave = { readonly id: string; readonly site: string; readonly isMember: boolean };

/** What happens to writes, from best to worst. Without a time fence, a master takes writes that it cannot acknowledge. */
const WRITE_STATES = ['acknowledged', 'unacknowledged', 'refused'] as const;
type WriteState = (typeof WRITE_STATES)[number];

function writeStateOf(settings: WriteSettings, masterSite: string, slaves: readonly Slave[]): WriteState {
  const { short, degraded } = ruleFor({
    policy: settings.policy,
    onShortage: settings.onShortage,
    masterSite: siteName(masterSite),
    declaredSlaves: slaves.length,
    members: slaves
      .filter(({ isMember }) => isMember)
      .map(({ id, site }) => ({ replica: replicaId(id), site: siteName(site) })),
  });
  if (!short || degraded) return 'acknowledged';
  return settings.timeFenceSeconds === 0 ? 'unacknowledged' : 'refused';
}

/** Returns a problem if the new settings of `changes` would stop writes that the group takes now. */
export function writeStopProblems(held: GroupDetail, { add = [], change, remove = [] }: Changes): string[] {
  if (change === undefined || held.master === null) return [];
  const slaves = held.replicas
    .filter(({ role }) => role !== 'master')
    .map(({ id, site, role }) => ({ id, site, isMember: role === 'syncSetMember' }));
  const laterSlaves = [
    ...slaves.filter(({ id }) => !remove.includes(id)),
    ...add.map(({ id, site }) => ({ id, site, isMember: true })),
  ];
  const wanted: WriteSettings = {
    policy: change.policy ?? held.policy,
    onShortage: change.onShortage ?? held.onShortage,
    timeFenceSeconds: change.timeFenceSeconds ?? held.timeFenceSeconds,
  };
  const now = writeStateOf(held, held.master.site, slaves);
  const later = writeStateOf(wanted, held.master.site, laterSlaves);
  if (WRITE_STATES.indexOf(later) <= WRITE_STATES.indexOf(now)) return [];
  const confirmation = commandFor(held, 'group set', {
    policy: wanted.policy,
    'on-shortage': wanted.onShortage,
    'time-fence': wanted.timeFenceSeconds === 0 ? 'off' : `${wanted.timeFenceSeconds}s`,
  });
  return [
    `this would stop the group's writes: too few slaves are in sync for the policy ${wanted.policy}, and onShortage is block. Declare onShortage: degrade, or wait for the slaves. To confirm that writes are to stop, first run: ${confirmation}`,
  ];
}
