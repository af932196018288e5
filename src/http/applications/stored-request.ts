/** What a request stores of its apply, and whether a later plan of the same file is still the one that the request shows. */
import { hash, randomBytes } from 'node:crypto';
import { z } from 'zod';
import {
  type ApplicationChange,
  type ApplicationRequest,
  changeSchema,
  requestSchema,
} from '../../contract/applications.ts';
import { APPLICATION_LIMITS, approverText, consentText } from '../../core/primitives/applications.ts';
import { must } from '../../core/primitives/assert.ts';
import { clusterName, consumerGroupName } from '../../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { APPLY_LEVEL, applicationKey } from '../../core/state/applications/application.ts';
import { type ApplyRequest, type Consent, isOpen } from '../../core/state/applications/request.ts';
import type { RequestCaller } from '../../core/state/applications/request-commands.ts';
import { findRevocation } from '../../core/state/applications/revoked-requests.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { canonicalJson } from '../../core/state/tagged-json.ts';
import type { Caller, HttpListenerPorts } from '../endpoint.ts';
import { baselineOf, type CheckedPlan, type PlanAuthor } from './checked-plan.ts';
import { batchesOf } from './log-entries.ts';
import { Trial } from './trial.ts';

const ID_BYTES = 6;

const storedSchema = z.object({
  body: requestSchema,
  changes: z.array(changeSchema),
  isOwner: z.boolean(),
  /** The digest of the webhook that the plan started from, because `changes` has only its host. Absent before 0.4.0. */
  webhookDigest: z.string().optional(),
});
type StoredApply = z.output<typeof storedSchema>;

export const storedApplyOf = ({ apply }: ApplyRequest): StoredApply =>
  storedSchema.parse(JSON.parse(must(apply, 'the request is open')));

export const consentLines = (consents: readonly Consent[]): string[] =>
  consents.map((one) => `the consent of ${approverText(one.approver)} to ${consentText(one)}`);

const webhookDigestOf = ({ applications }: MetadataState, key: string): string =>
  hash('sha256', applications.get(key)?.webhook ?? '');

/** Notes are left out, because they follow the brokers' health. So is an update that has nothing but notes. */
const planLines = (changes: readonly ApplicationChange[]): string[] =>
  changes.flatMap(({ kind, name, action, fields }) => [
    ...(action === 'update' ? [] : [`${action} ${kind} ${name}`]),
    ...fields.map(
      ({ field, from, to }) => `${field} of ${kind} ${name} from ${from ?? 'unset'} to ${to ?? 'unset'}`,
    ),
  ]);

/** A plan says `create` for an adoption while the brokers do not answer. An adoption that matters shows in the consents and fields. */
const comparable = (line: string): string => line.replace(/^adopt /, 'create ');

function lacking(lines: readonly string[], others: readonly string[]): string[] {
  const known = new Set(others.map(comparable));
  return lines.filter((line) => !known.has(comparable(line)));
}

/** Without a digest, any apply since the request may have replaced the webhook. */
function wouldUndoWebhook(
  state: MetadataState,
  request: ApplyRequest,
  { body, webhookDigest }: StoredApply,
): boolean {
  const key = applicationKey(request);
  const application = state.applications.get(key);
  if (application === undefined || application.webhook === body.application.webhook) return false;
  return webhookDigest === undefined
    ? application.appliedWallMs > request.wallMs
    : webhookDigest !== webhookDigestOf(state, key);
}

/** How today's plan of the request's file differs from the plan that the request shows. */
export function planDifferences(state: MetadataState, request: ApplyRequest, plan: CheckedPlan): string[] {
  const stored = storedApplyOf(request);
  const shown = planLines(stored.changes);
  const now = planLines(plan.changes);
  const added = [
    ...lacking(consentLines(plan.consents), consentLines(request.consents)),
    ...lacking(now, shown),
  ];
  return [
    ...added.map((line) => `now ${line}`),
    ...lacking(shown, now).map((line) => `no longer ${line}`),
    ...(wouldUndoWebhook(state, request, stored)
      ? [`it would replace a newer webhook of ${request.name}`]
      : []),
  ];
}

/** The reason is left out, because a pipeline may put the number of its run into it. */
const fileOf = ({ application, remove }: ApplicationRequest): string =>
  canonicalJson({ application, remove });

export type WaitingRequest = { readonly request: ApplyRequest; readonly isNew: boolean };

/**
 * The request that an apply leaves. A pipeline repeats its apply, so an open request with the same file and the same plan
 * stays, with the approvals that it has.
 */
export function requestFor(
  ports: HttpListenerPorts,
  cluster: string,
  body: ApplicationRequest,
  { by, isOwner }: PlanAuthor,
  plan: CheckedPlan,
): Result<WaitingRequest> {
  const state = ports.nodeApi.state();
  const { wallMs } = ports.clock.now();
  const key = applicationKey({ cluster, name: body.application.name });
  const former = state.requests.get(key);
  const isRepeated =
    former !== undefined &&
    isOpen(former, wallMs) &&
    findRevocation(state, former) === undefined &&
    fileOf(storedApplyOf(former).body) === fileOf(body) &&
    planDifferences(state, former, plan).length === 0;
  if (isRepeated) return accepted({ request: former, isNew: false });
  if (state.featureLevel >= APPLY_LEVEL && batchesOf(plan.steps).length > 1)
    return refused(
      'limitReached',
      'An approval applies its request in one step, and this one is too large for that. Ask for fewer changes at a time.',
    );
  const stored: StoredApply = {
    body,
    changes: plan.changes,
    isOwner,
    webhookDigest: webhookDigestOf(state, key),
  };
  const request: ApplyRequest = {
    cluster: clusterName(cluster),
    name: consumerGroupName(body.application.name),
    id: randomBytes(ID_BYTES).toString('hex'),
    reason: body.request ?? '',
    by,
    wallMs,
    expiresWallMs: wallMs + APPLICATION_LIMITS.requestOpenMs,
    consents: plan.consents,
    apply: JSON.stringify(stored),
    decision: null,
  };
  const tried = new Trial(baselineOf(ports)).run({ type: 'request.add', request });
  return tried.ok ? accepted({ request, isNew: true }) : tried;
}

type Call = { readonly caller: Caller | null; readonly address: string; readonly ports: HttpListenerPorts };

/** The field `caller` of a request's commands, once the feature level allows it. */
export function callerField({ caller, address, ports }: Call): { readonly caller?: RequestCaller } {
  if (caller === null || ports.nodeApi.state().featureLevel < APPLY_LEVEL) return {};
  const { id, sha256 } = caller.token;
  // A login has no stored token, and therefore no hash.
  const token = sha256 === '' ? null : { id, sha256 };
  return { caller: { token, role: caller.grant.role, address } };
}
