/** What the page about a lost IDC or a cut line says about the groups that take no writes. "Groups" includes broker sets. */
import type { Alert } from '../alerts/board.ts';
import { isOutage } from '../alerts/outages.ts';
import { commandFor, commandLine } from '../primitives/command-line.ts';
import type { GroupKey, SiteName } from '../primitives/identifiers.ts';
import { firstNames } from '../primitives/lists.ts';
import { findGroup } from '../state/queries.ts';
import { requiredMembersOf } from '../state/rocketmq/acknowledgements.ts';
import { findBrokerSetByKey, masterBrokerOf } from '../state/rocketmq/broker-set-queries.ts';
import type { BrokerSet } from '../state/rocketmq/broker-set-state.ts';
import type { MetadataState } from '../state/state.ts';

const GROUPS_NAMED = 3;
/** A page has room for this many commands. */
const COMMANDS_NAMED = 2;

export function groupsSentence(what: string, groups: readonly string[]): string[] {
  return groups.length === 0 ? [] : [`${what}: ${firstNames(groups, GROUPS_NAMED)}.`];
}

/** Whether the set's master waits for a member in another IDC, and all such members are in this one. */
export function waitsForIdc(set: BrokerSet, idc: SiteName): boolean {
  const master = masterBrokerOf(set);
  const required = master === null ? [] : requiredMembersOf(set, master);
  const awaited = required.filter((id) => set.syncStateSet.includes(id));
  return awaited.length > 0 && awaited.every((id) => set.brokers.get(id)?.site === idc);
}

type WayOut = { readonly purpose: string; readonly command: string };

/** The first command for an operator whose group takes no writes. `alerts` are the group's alerts about its outage. */
function wayOutOf(state: MetadataState, key: GroupKey, alerts: readonly Alert[]): WayOut | null {
  const has = (...names: string[]): boolean => alerts.some(({ name }) => names.includes(name));
  const group = findGroup(state, key);
  const set = findBrokerSetByKey(state, key);
  if (has('automaticStopped'))
    return { purpose: 'To find the pause of failovers', command: commandLine('automation list') };
  const lacksMaster = has('unprovable', 'masterless', 'coolingDown');
  const fewerCopies = 'To accept writes with fewer copies';
  const degrade = { 'on-shortage': 'degrade' };
  if (group !== null && !group.watchOnly) {
    if (lacksMaster) {
      const command = commandFor(group, 'group failover', { unsafe: has('unprovable'), plan: true });
      return { purpose: 'To choose a master', command };
    }
    if (group.onShortage === 'block' && (alerts.length === 0 || has('shortage', 'takesNoWrites')))
      return { purpose: fewerCopies, command: commandFor(group, 'group set', degrade) };
  }
  if (set === null) return null;
  if (lacksMaster)
    return { purpose: 'To choose a master', command: commandLine('broker-set show', [set.name]) };
  return set.onShortage === 'block'
    ? { purpose: fewerCopies, command: commandLine('broker-set set', [set.name], degrade) }
    : null;
}

/** Names one command for each kind of outage among the stopped groups, and where the others are. */
export function wayOutSentences(
  state: MetadataState,
  stopped: ReadonlySet<GroupKey>,
  alerts: readonly Alert[],
): string[] {
  if (stopped.size === 0) return [];
  const outages = alerts.filter(isOutage);
  const commands = new Map<string, string>();
  for (const key of [...stopped].slice(0, GROUPS_NAMED)) {
    const wayOut = wayOutOf(
      state,
      key,
      outages.filter(({ subject }) => subject.group === key),
    );
    if (wayOut !== null && !commands.has(wayOut.purpose)) commands.set(wayOut.purpose, wayOut.command);
  }
  return [
    ...[...commands].slice(0, COMMANDS_NAMED).map(([purpose, command]) => `${purpose}: \`${command}\`.`),
    '`pollux alerts` says what each stopped group needs.',
  ];
}
