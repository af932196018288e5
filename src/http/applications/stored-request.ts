/**
 * Stores the file and the plan of a request for approval, and checks later whether the file still results in
 * the same plan.
 */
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
import { applicationKey } from '../../core/state/applications/application.ts';
import { type ApplyRequest, type Consent, isOpen } from '../../core/state/applications/request.ts';
import type { RequestCaller } from '../../core/state/applications/request-commands.ts';
import { findRevocation } from '../../core/state/applications/revoked-requests.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { canonicalJson } from '../../core/state/tagged-json.ts';
import type { Caller, HttpListenerPorts } from '../endpoint.ts';
import { baselineOf, type CheckedPlan, type PlanAuthor } from './checked-plan.ts';
import { batchesOf } from './log-entries.ts';
import { DryRun } from './trial.ts';

const ID_BYTES = 6;

const storedSchema = z.object({
  body: requestSchema,
  changes: z.array(changeSchema),
  isOwner: z.boolean(),
  /**
   * The hash of the application's webhook URL at the time of the request. It reveals a later change of the
   * URL, of which `changes` has only the host. Requests stored before 0.4.0 lack this field.
   */
  webhookDigest: z.string().optional(),
});
type StoredApply = z.output<typeof storedSchema>;

export const storedApplyOf = ({ apply }: ApplyRequest): StoredApply =>
  storedSchema.parse(JSON.parse(must(apply, 'the request is open')));

export const consentLines = (consents: readonly Consent[]): string[] =>
  consents.map((one) => `the consent of ${approverText(one.approver)} to ${consentText(one)}`);

const webhookDigestOf = ({ applications }: MetadataState, key: string): string =>
  hash('sha256', applications.get(key)?.webhook ?? '');

/**
 * Converts a plan to lines that can be compared. Notes are omitted, because they change with the brokers'
 * health. An update that consists only of notes therefore gives no line.
 */
const planLines = (changes: readonly ApplicationChange[]): string[] =>
  changes.flatMap(({ kind, name, action, fields }) => [
    ...(action === 'update' ? [] : [`${action} ${kind} ${name}`]),
    ...fields.map(
      ({ field, from, to }) => `${field} of ${kind} ${name} from ${from ?? 'unset'} to ${to ?? 'unset'}`,
    ),
  ]);

/**
 * Treats `adopt` and `create` as equal, because a plan says `create` for an adoption while the brokers do not
 * answer. If the adoption makes a real difference, the consents or the fields differ too.
 */
const comparable = (line: string): string => line.replace(/^adopt /, 'create ');

function lacking(lines: readonly string[], others: readonly string[]): string[] {
  const known = new Set(others.map(comparable));
  return lines.filter((line) => !known.has(comparable(line)));
}

/**
 * Whether approving the request would overwrite a webhook that was changed after the request was made. For an
 * old request without `webhookDigest`, any later apply is assumed to have changed the webhook.
 */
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

/**
 * Lists the differences between a new plan of the request's file and the stored plan that the approvers see.
 */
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

/**
 * Returns the file and its removals in a form that can be compared. The request's reason is omitted, because
 * a CI pipeline may put its run number into the reason.
 */
const fileOf = ({ application, remove }: ApplicationRequest): string =>
  canonicalJson({ application, remove });

export type WaitingRequest = { readonly request: ApplyRequest; readonly isNew: boolean };

/**
 * Returns the request for an apply that needs approval. If an open request has the same file and the same
 * plan, it is reused, so that a CI pipeline which repeats its apply does not erase the approvals given so
 * far.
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
  if (batchesOf(plan.steps).length > 1)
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
  const tried = new DryRun(baselineOf(ports)).run({ type: 'request.add', request });
  return tried.ok ? accepted({ request, isNew: true }) : tried;
}

type Call = { readonly caller: Caller | null; readonly address: string };

/** Returns the field `caller` for the commands that add or decide a request. */
export function callerField({ caller, address }: Call): { readonly caller?: RequestCaller } {
  if (caller === null) return {};
  const { id, sha256 } = caller.token;
  // A user of the login proxy has no stored token, so the hash is empty.
  const token = sha256 === '' ? null : { id, sha256 };
  return { caller: { token, role: caller.grant.role, address } };
}
