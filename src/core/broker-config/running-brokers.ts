/** Judges what was read from running brokers: each broker by the advice, and the brokers of a set against each other. */

import { commandLine } from '../primitives/command-line.ts';
import { counted } from '../primitives/figure-text.ts';
import { firstNames, groupBy } from '../primitives/lists.ts';
import type { Result } from '../primitives/refusal.ts';
import { type Acl, lockoutsOf, namedLockoutText } from './acl.ts';
import { ALL_ADVICE, type Level, namesPlugIn, type SetUp } from './advised.ts';
import { correctionText, type WrongSetting, wrongSettings } from './judge.ts';

const SHOWN = { brokers: 4, settings: 8, findings: 40, warnings: 10 } as const;

export type BrokerConfig = {
  /** The settings that the brokers of a set usually share. A value that may be a secret is replaced by a digest. */
  readonly settings: ReadonlyMap<string, string>;
  readonly acl: Acl;
};

export type BrokerToRead = {
  /** Such as "broker 2 of set-a (10.1.0.7:10911)". */
  readonly label: string;
  readonly address: string;
  /** Null if pollux is not the broker's controller. The advice does not apply then. */
  readonly setUp: SetUp | null;
};

export type BrokerWithConfig = BrokerToRead & { readonly config: Result<BrokerConfig> };
/** The master comes first. */
export type ReadSet = { readonly name: string; readonly brokers: readonly BrokerWithConfig[] };
export type ConfigFinding = { readonly level: Level; readonly text: string };

type Known = BrokerToRead & BrokerConfig;

export const capitalised = (text: string): string => `${text.charAt(0).toUpperCase()}${text.slice(1)}`;

const labelsOf = (brokers: readonly Pick<BrokerToRead, 'label'>[]): string =>
  firstNames(
    brokers.map(({ label }) => label),
    SHOWN.brokers,
  );

const knownOf = ({ brokers }: ReadSet): Known[] =>
  brokers.flatMap(({ config, ...broker }) => (config.ok ? { ...broker, ...config.value } : []));

function wrongAt({ setUp, settings }: Known): WrongSetting[] {
  if (setUp === null) return [];
  // The tier records a plug-in only after an upgrade is finished, and then with the broker's next heartbeat.
  const hasPlugIn = setUp.hasPlugIn || namesPlugIn(settings.get('messageStorePlugIn') ?? '');
  return wrongSettings(
    { ...setUp, hasPlugIn },
    ({ name, fallback }) => settings.get(name) ?? String(fallback),
  );
}

/** One finding for each wrong value, with all brokers that have it. */
function wrongValues(brokers: readonly Known[]): ConfigFinding[] {
  const all = brokers.flatMap((broker) => wrongAt(broker).map((wrong) => ({ label: broker.label, wrong })));
  const alike = groupBy(all, ({ wrong }) => `${wrong.name}=${wrong.value} ${wrong.advised}`);
  return [...alike.values()].flatMap((found) => {
    const wrong = found[0]?.wrong;
    if (wrong === undefined) return [];
    const text = `${wrong.name} is ${wrong.value || 'empty'} on ${labelsOf(found)}. ${wrong.cost} ${correctionText(wrong)}.`;
    return { level: wrong.level, text };
  });
}

/** A difference in one of these changes who may write, or what a write is worth, with the next master. */
const DECISIVE: ReadonlySet<string> = new Set([
  'aclEnable',
  'authenticationEnabled',
  'authorizationEnabled',
  'messageStorePlugIn',
  'minInSyncReplicas',
]);

/** Releases have different settings, so one that a broker does not report is no difference. */
function differingNames(brokers: readonly Known[]): string[] {
  const reported = new Set(brokers.flatMap((broker) => wrongAt(broker).map(({ name }) => name)));
  const names = new Set(brokers.flatMap(({ settings }) => [...settings.keys()]));
  const differs = (name: string): boolean =>
    new Set(brokers.flatMap(({ settings }) => settings.get(name) ?? [])).size > 1;
  // An advised setting whose values are all right may differ, as the order of the nodes does.
  const mayDiffer = (name: string): boolean =>
    !DECISIVE.has(name) &&
    brokers.every(({ setUp }) => setUp !== null) &&
    ALL_ADVICE.some((advice) => advice.name === name && advice.value !== null);
  return [...names].filter((name) => !reported.has(name) && !mayDiffer(name) && differs(name)).sort();
}

function differences(set: ReadSet): ConfigFinding[] {
  const brokers = knownOf(set);
  const names = differingNames(brokers);
  const decisive = names
    .filter((name) => DECISIVE.has(name))
    .map((name): ConfigFinding => {
      const byValue = groupBy(brokers, ({ settings }) => settings.get(name) || 'empty');
      const values = [...byValue].map(([value, some]) => `${value} on ${labelsOf(some)}`).join(', but ');
      return {
        level: 'problem',
        text: `${name} is ${values}. A change of the master would change what the set accepts. Give all its brokers one value.`,
      };
    });
  const others = names.filter((name) => !DECISIVE.has(name));
  if (others.length === 0) return decisive;
  const details = commandLine('broker-set show', [set.name], { details: true });
  const text = `The brokers of ${set.name} differ in ${firstNames(others, SHOWN.settings)}. '${details}' shows the values.`;
  return [...decisive, { level: 'advice', text }];
}

const ACL_REMEDY =
  'Only a slave with the plug-in copies users and rights, and only from its master. If you have revoked that user or right, delete it at the other brokers. Otherwise copy it to this broker with mqadmin copyUser and copyAcl.';

function lockouts(set: ReadSet): ConfigFinding[] {
  const brokers = knownOf(set);
  return brokers.flatMap((broker) => {
    const found = brokers.flatMap((other) =>
      // Two passwords differ from each other, and clients are known to work with the master's.
      lockoutsOf(other.acl, broker.acl).filter(
        ({ cause }) => cause !== 'otherPassword' || other === brokers[0],
      ),
    );
    const fault = namedLockoutText(found);
    if (fault === null) return [];
    const text = `${capitalised(broker.label)} ${fault}, unlike other brokers of the set. As the master it refuses those clients. ${ACL_REMEDY}`;
    return { level: 'problem', text };
  });
}

/** `shown` turns a broker's refusal, which may name the nodes' account, into the text that the caller gets. */
function blindSpots(sets: readonly ReadSet[], shown: (why: string) => string): ConfigFinding[] {
  const all = sets.flatMap(({ brokers }) => brokers);
  const unread = all.flatMap(({ label, config }) =>
    config.ok ? [] : { label, why: config.refusal.message },
  );
  const withoutUsers = sets
    .filter(({ brokers }) => brokers.length > 1)
    .flatMap(knownOf)
    .flatMap(({ label, acl }) => (acl.kind === 'unread' ? { label, why: acl.why } : []));
  const findingOf = (what: string, brokers: typeof unread): ConfigFinding[] =>
    brokers[0] === undefined
      ? []
      : [{ level: 'advice', text: `${what} on ${labelsOf(brokers)}. ${shown(brokers[0].why)}` }];
  return [...findingOf('Not checked', unread), ...findingOf('ACL users were not compared', withoutUsers)];
}

const faultsOf = (sets: readonly ReadSet[]): ConfigFinding[] => [
  ...wrongValues(sets.flatMap(knownOf)),
  ...sets.flatMap(lockouts),
  ...sets.flatMap(differences),
];

const ASK_OPERATOR = "The details need an admin's token, or that of an operator without a scope.";

/** Like {@link judgeSets}, for a caller who may see neither settings nor the names of ACL users. */
export function summariseSets(sets: readonly ReadSet[]): ConfigFinding[] {
  const byLevel = groupBy(faultsOf(sets), ({ level }) => level);
  const counts = (['problem', 'advice'] as const).flatMap((level): ConfigFinding[] => {
    const count = byLevel.get(level)?.length ?? 0;
    const what = counted(count, level === 'problem' ? 'problem' : 'minor fault');
    const text = `The settings and ACL users of RocketMQ's brokers have ${what}. ${ASK_OPERATOR}`;
    return count === 0 ? [] : [{ level, text }];
  });
  return [...counts, ...blindSpots(sets, () => ASK_OPERATOR)];
}

/** The findings of `pollux doctor`, problems first. */
export function judgeSets(sets: readonly ReadSet[]): ConfigFinding[] {
  const found = faultsOf(sets);
  const sorted = ['problem', 'advice'].flatMap((level) => found.filter((finding) => finding.level === level));
  const leftOff = sorted.length - SHOWN.findings;
  const more: ConfigFinding[] =
    leftOff > 0
      ? [
          {
            level: 'advice',
            text: `${counted(leftOff, 'further finding is', 'further findings are')} not shown.`,
          },
        ]
      : [];
  return [...sorted.slice(0, SHOWN.findings), ...more, ...blindSpots(sets, (why) => why)];
}

/** Why the users at both ends of a move cannot be compared. Null if they can, or if the target has no ACL. */
function whyUncompared([from, to]: readonly BrokerWithConfig[]): string | null {
  if (to?.config.ok && to.config.value.acl.kind === 'off') return null;
  for (const config of [to?.config, from?.config]) {
    if (config?.ok === false) return config.refusal.message;
    if (config?.value.acl.kind === 'unread') return config.value.acl.why;
  }
  return null;
}

function moveLockout({ brokers: [from, to] }: ReadSet): string[] {
  if (!from?.config.ok || !to?.config.ok) return [];
  const { acl: here } = from.config.value;
  const { acl: there } = to.config.value;
  if (here.kind === 'off' && there.kind !== 'off')
    return [
      `The move locks out clients without an account, because ${to.label} has ACL, and the present master has none.`,
    ];
  const fault = namedLockoutText(lockoutsOf(here, there));
  return fault === null ? [] : [`The move locks clients out, because ${to.label} ${fault}. ${ACL_REMEDY}`];
}

/** The warnings of a plan. Each of `moves` has two brokers: the present master, and its successor. */
export function judgeMoves(moves: readonly ReadSet[]): string[] {
  const warnings = moves.flatMap(moveLockout);
  const leftOff = warnings.length - SHOWN.warnings;
  const uncompared = moves.flatMap(({ name, brokers }) => {
    const why = whyUncompared(brokers);
    return why === null ? [] : { label: name, why };
  });
  return [
    ...warnings.slice(0, SHOWN.warnings),
    ...(leftOff > 0
      ? [
          `Clients are locked out of ${counted(leftOff, 'further broker set')} too; 'pollux doctor' names users.`,
        ]
      : []),
    ...uncompared
      .slice(0, 1)
      .map(
        ({ why }) =>
          `A new master may lack ACL users, because the nodes could not compare those of ${labelsOf(uncompared)}. ${why}`,
      ),
  ];
}

/** Like {@link judgeMoves}, for a caller who may not see the names of ACL users. It names only the broker sets. */
export function summariseMoves(moves: readonly ReadSet[]): string[] {
  const warningOf = (what: string, isConcerned: (move: ReadSet) => boolean): string[] => {
    const names = moves.filter(isConcerned).map(({ name }) => name);
    return names.length === 0 ? [] : [`${what} ${firstNames(names, SHOWN.warnings)}. ${ASK_OPERATOR}`];
  };
  return [
    ...warningOf(
      'The move locks clients out, because ACL users differ between the brokers of',
      (move) => moveLockout(move).length > 0,
    ),
    ...warningOf(
      'A new master may lack ACL users, because the nodes could not compare those of',
      ({ brokers }) => whyUncompared(brokers) !== null,
    ),
  ];
}
