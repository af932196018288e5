/** The head of a plan for many masters: one row for each, and every problem or warning once. */

import type { AdoptionPlanAnswer } from '../../contract/adoption.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { firstNames, sortedBy } from '../../core/primitives/lists.ts';
import { facts, lineList, type Paint, section, table } from '../terminal.ts';
import { problemsOf, withoutMajorityLines } from './group-add.ts';

/** Any other outcome of a failure counts as a risk, also one that a later release has added. */
const LOSSLESS_OUTCOMES: readonly string[] = ['zeroLoss', 'writesGoOn', 'shortage', 'stop'];

/** How many groups or servers are named beside a finding that they share. */
const NAMES_SHOWN = 5;

type Line = { readonly subject: string; readonly text: string };

/** Each text once, after the subjects that have it. The rarest come first, because they are the ones to read. */
function merged(mark: string, lines: readonly Line[]): string {
  const subjectsOf = new Map<string, Set<string>>();
  for (const { subject, text } of lines)
    subjectsOf.set(text, (subjectsOf.get(text) ?? new Set()).add(subject));
  const sorted = sortedBy([...subjectsOf], ([, subjects]) => subjects.size);
  return lineList(
    sorted.map(([text, subjects]) => `${mark} ${firstNames([...subjects], NAMES_SHOWN)}: ${text}`),
  );
}

function findingsOf({ adoption: { group, findings }, plan }: AdoptionPlanAnswer) {
  const lineOf = (one: {
    readonly replica?: string | null;
    readonly code: string;
    readonly message: string;
  }): Line => ({
    subject: one.replica ?? group,
    text: `${one.message} (${one.code})`,
  });
  return {
    problems: [
      ...findings.filter(({ forbids }) => forbids !== 'nothing'),
      ...(plan === null ? [] : problemsOf(plan)),
    ].map(lineOf),
    warnings: [...findings.filter(({ forbids }) => forbids === 'nothing'), ...(plan?.warnings ?? [])].map(
      lineOf,
    ),
  };
}

function groupRow(paint: Paint, answer: AdoptionPlanAnswer): string[] {
  const { adoption, plan, fit } = answer;
  const { group, master, servers, policy, onShortage } = adoption;
  const sites = [...new Set(servers.map(({ site }) => site))].sort();
  const layout = sites
    .map((idc) => `${servers.filter(({ site }) => site === idc).length} in ${idc}`)
    .join(', ');
  const { length: warnings } = findingsOf(answer).warnings;
  const verdict = fit ? paint.good('yes') : paint.bad('no');
  return [
    group,
    verdict,
    warnings === 0 ? '' : String(warnings),
    master,
    layout,
    policy,
    onShortage,
    String(plan?.waitCount ?? ''),
  ];
}

export function adoptionSummary(
  paint: Paint,
  plans: readonly AdoptionPlanAnswer[],
  timeFenceSeconds: number | undefined,
): string {
  const findings = plans.map(findingsOf);
  const unfit = plans.filter(({ fit }) => !fit).length;
  const servers = plans.flatMap(({ adoption }) => adoption.servers).length;
  const head = facts([
    [
      'plan for',
      `${counted(plans.length, 'group')} with ${counted(servers, 'server')} (nothing was changed)`,
    ],
    [
      'fit',
      unfit === 0
        ? paint.good('all')
        : paint.bad(`${plans.length - unfit}; ${unfit} not, see the problems below`),
    ],
  ]);
  const inspected = plans.flatMap(({ adoption, plan, fit }) =>
    plan === null || !fit ? [] : [{ ...adoption, plan }],
  );
  const risks = inspected.flatMap(({ group, plan }) =>
    plan.survives
      .filter(({ outcome }) => !LOSSLESS_OUTCOMES.includes(outcome))
      .map(({ failure }) => ({ subject: group, text: `can lose writes with the loss of: ${failure}` })),
  );
  const outages = inspected.flatMap(({ group, plan }) => {
    const failures = plan.survives.filter(({ writesStop }) => writesStop).map(({ failure }) => failure);
    return failures.length === 0
      ? []
      : [{ subject: group, text: `writes stop with the loss of: ${failures.join(', ')}` }];
  });
  const withoutMajority = inspected.map(({ group, plan }) => ({
    subject: group,
    text: withoutMajorityLines({ kind: 'redis', timeFenceSeconds }, plan).join(' '),
  }));
  const headings = ['GROUP', 'FIT', 'WARNINGS', 'MASTER', 'SERVERS', 'POLICY', 'ON SHORTAGE', 'WAIT'];
  return [
    `${head}\n`,
    section(
      paint,
      'PROBLEMS',
      merged(
        paint.bad('!'),
        findings.flatMap(({ problems }) => problems),
      ),
    ),
    section(
      paint,
      'WARNINGS',
      merged(paint.warning('!'), [...findings.flatMap(({ warnings }) => warnings), ...risks, ...outages]),
    ),
    section(
      paint,
      'GROUPS',
      table(
        paint,
        headings,
        plans.map((answer) => groupRow(paint, answer)),
      ),
    ),
    section(paint, 'WITHOUT A MAJORITY OF THE NODES', merged('-', withoutMajority)),
  ].join('');
}
