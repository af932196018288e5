/**
 * The worst effect that the loss of one more server or IDC would have on a group. The console asks for it
 * every second.
 */

import { isReceiving } from '../detection/suspicion.ts';
import { Aftermath, type AssumedFailure } from './aftermath.ts';
import { outlookOf } from './forecast.ts';
import { type Outlook, takesWrites } from './outlook.ts';
import { masterIn, namesOf, type Present, type ServerView, type View } from './present.ts';

export type NextFailure = {
  /**
   * `nothing`: writes continue or resume by themselves. `stop`: the group takes no writes. `loss`:
   * acknowledged writes may be lost.
   */
  readonly cost: 'nothing' | 'stop' | 'loss';
  /** The server or IDC whose loss would have this cost; null if no single loss costs anything. */
  readonly of: string | null;
  readonly detail: string;
};

const COSTS: readonly NextFailure['cost'][] = ['nothing', 'stop', 'loss'];
const NOTHING: NextFailure = {
  cost: 'nothing',
  of: null,
  detail: 'Writes come back by themselves after the loss of any one server or IDC.',
};

const costOf = ({ outcome, loss }: Outlook): NextFailure['cost'] =>
  loss.kind === 'possible' ? 'loss' : takesWrites(outcome) ? 'nothing' : 'stop';

function worstFailure(present: Present, view: View): NextFailure {
  const { key: group } = namesOf(view);
  const idcs = [...present.sites.values()].filter(({ kind }) => kind === 'idc');
  const failures: readonly (readonly [string, AssumedFailure])[] = [
    ...view.servers.map(({ id }) => [id, { kind: 'server', how: 'lost', group, id }] as const),
    ...idcs.map(({ name }) => [name, { kind: 'siteLost', site: name }] as const),
  ];
  const seeing = new Set(view.servers.flatMap(({ reachedBy }) => reachedBy));
  let worst = NOTHING;
  for (const [of, failure] of failures) {
    const found = outlookOf(new Aftermath(present, failure, seeing), view);
    const cost = costOf(found);
    if (COSTS.indexOf(cost) > COSTS.indexOf(worst.cost)) worst = { cost, of, detail: found.detail };
  }
  return worst;
}

/**
 * The part of the cache key that describes a server. It omits offsets, because they change with every probe.
 */
const serverText = ({ isUp, reachedBy, report }: ServerView): string =>
  `${isUp} ${reachedBy} ${report?.incarnation} ${report !== null && isReceiving(report)} ${report?.traits?.priority}`;

const tierTexts = new WeakMap<Present, string>();

function tierText(present: Present): string {
  const text =
    tierTexts.get(present) ??
    `${present.leader} ${[...present.avoided]} ${present.nodes.map(({ isUp, unheard }) => `${isUp} ${unheard}`)}`;
  tierTexts.set(present, text);
  return text;
}

type Known = { readonly stops: Present['stops']; readonly seen: string; readonly cost: NextFailure };

/**
 * A cache keyed by the group's object in the state. Every change replaces that object, which drops the entry.
 */
const known = new WeakMap<object, Known>();

/**
 * The worst effect of one more failure on this group. Null while it has no master that answers, or if pollux does not
 * control it.
 */
export function costOfNextFailure(present: Present, view: View): NextFailure | null {
  if (view.kind === 'routesOnly' || masterIn(view)?.isUp !== true) return null;
  if (view.kind === 'group' && (view.group.watchOnly || view.group.phase.kind !== 'active')) return null;
  const value = namesOf(view);
  const risks = view.kind === 'brokerSet' ? `${view.lossRisks} ${view.waitsForConsent}` : '';
  const seen = `${tierText(present)} ${view.servers.map(serverText)} ${risks}`;
  const before = known.get(value);
  if (before?.seen === seen && before.stops === present.stops) return before.cost;
  const cost = worstFailure(present, view);
  known.set(value, { stops: present.stops, seen, cost });
  return cost;
}
