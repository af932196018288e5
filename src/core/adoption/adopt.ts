/**
 * Takes one master over from its Sentinels, or only plans that. Every step before the takeover can fail
 * harmlessly, because no Sentinel is changed until all servers have passed the preflight.
 */

import { refusalOfPlan } from '../failover/redis/declare.ts';
import type { GroupPlan } from '../leader/requests.ts';
import { accepted, type Result } from '../primitives/refusal.ts';
import {
  type AdoptionContext,
  type AdoptionOrder,
  type AdoptionPorts,
  type AdoptionReply,
  ask,
  committed,
  forbiddenBy,
  forbids,
  serversOf,
  unexpected,
} from './course.ts';
import type { SentinelPort } from './sentinel-port.ts';
import { type AdoptionFinding, type SentinelSurvey, surveyMaster } from './survey.ts';
import { courseOf, lookAgain, takeOver } from './take-over.ts';
import { nameFor } from './terms.ts';

/**
 * Finds Sentinels that are connected to a server but unknown to the surveyed Sentinels, because they use
 * another name for the master or cannot reach the others. They would keep controlling the master, and only
 * the servers' client lists reveal them.
 */
async function unknownServerFindings(
  port: SentinelPort,
  { seen, unheard }: SentinelSurvey,
  servers: readonly { readonly address: string }[],
): Promise<readonly AdoptionFinding[]> {
  const known = [...seen.map(({ sentinel }) => sentinel.id), ...unheard.map(({ id }) => id)];
  const looks = await Promise.all(
    servers.map(async ({ address }) => ({ address, watchers: await port.watchersOf(address) })),
  );
  return looks.flatMap(({ address, watchers }): readonly AdoptionFinding[] => {
    if (!watchers.ok) {
      const message = `Whether other Sentinels watch ${address} is not known: ${watchers.refusal.message}`;
      return [{ code: 'watchersUnknown', message, forbids: 'nothing' }];
    }
    const unknownPeers = watchers.value.filter((start) => !known.some((id) => id.startsWith(start)));
    if (unknownPeers.length === 0) return [];
    const message = `${address} is watched by a Sentinel that the others do not know, ${unknownPeers.join(', ')}. CLIENT LIST there has its address; it may use another name for the master. Send it SENTINEL REMOVE.`;
    return [{ code: 'strangerSentinel', message, forbids: 'takeover' }];
  });
}

export async function adopt(order: AdoptionOrder, ports: AdoptionPorts): Promise<Result<AdoptionReply>> {
  const { sentinel, master, terms, planOnly } = order;
  const survey = await surveyMaster(ports.sentinels, sentinel, master);
  if (!survey.ok) return survey;
  const name = await nameFor(order, ports);
  if (!name.ok) return name;
  const unknownPeers = terms.watchOnly
    ? []
    : await unknownServerFindings(ports.sentinels, survey.value, serversOf(survey.value));
  const set = await courseOf(order, ports, name.value, survey.value, unknownPeers);
  if (!set.ok) return set;
  const course = set.value;
  const { adoption } = course;
  const forbidden = adoption.findings.filter((one) => forbids(one, terms.watchOnly));
  if (planOnly) {
    if (terms.watchOnly) return accepted({ kind: 'plan', adoption, fit: forbidden.length === 0, plan: null });
    const plan = await preflight(course, false);
    if (!plan.ok) return plan;
    return accepted({
      kind: 'plan',
      adoption,
      fit: plan.value.fit && forbidden.length === 0,
      plan: plan.value,
    });
  }
  if (forbidden.length > 0) return forbiddenBy(forbidden);
  if (terms.watchOnly) return committed(course);
  const plan = await preflight(course, true);
  if (!plan.ok) return plan;
  if (!plan.value.fit) return refusalOfPlan(course.declaration, plan.value);
  const unchanged = await lookAgain(course, survey.value);
  return unchanged.ok ? takeOver(course) : unchanged;
}

/** The ordinary preflight, except that Sentinels may still watch the servers. */
async function preflight(course: AdoptionContext, proveWritable: boolean): Promise<Result<GroupPlan>> {
  const reply = await ask(course, { planOnly: true, proveWritable });
  if (!reply.ok) return reply;
  if (reply.value.kind !== 'plan') return unexpected(reply.value.kind);
  const plan = besideSentinels(reply.value.plan);
  const { master } = course.adoption;
  const first = plan.servers.find(({ replica }) => replica === plan.master)?.address ?? null;
  if (first === null || first === master) return accepted(plan);
  const message = `would be the first master, and the Sentinels say ${master}; wait until they agree`;
  const problems = [...plan.problems, { replica: plan.master, code: 'otherMaster', message }];
  return accepted({ ...plan, problems, fit: false });
}

const isOfSentinels = ({ code }: { readonly code: string }): boolean => code === 'watchedBySentinel';

function besideSentinels(plan: GroupPlan): GroupPlan {
  const problems = plan.problems.filter((problem) => !isOfSentinels(problem));
  const servers = plan.servers.map((server) => {
    const { inspection } = server;
    if (inspection === null) return server;
    const others = inspection.problems.filter((problem) => !isOfSentinels(problem));
    return { ...server, inspection: { ...inspection, problems: others } };
  });
  return { ...plan, servers, problems, fit: problems.length === 0 };
}
