/**
 * The endpoints that list, approve and decline requests. A request is a stored apply that waits for the
 * consent of a topic's owner or of an operator.
 */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { RequestAnswer } from '../../contract/grants.ts';
import { permits, permitsAll } from '../../core/access/roles.ts';
import { must } from '../../core/primitives/assert.ts';
import { firstNames, sortedBy } from '../../core/primitives/lists.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { applicationKey } from '../../core/state/applications/application.ts';
import { type ApplyRequest, isOpen } from '../../core/state/applications/request.ts';
import { requireOpenRequest } from '../../core/state/applications/request-commands.ts';
import { findRevocation } from '../../core/state/applications/revoked-requests.ts';
import { inSlices, mapInSteps } from '../../platform/turns.ts';
import { appliedOutcome, commitSteps, confirmSteps } from '../applications/apply.ts';
import { type CheckedPlan, checkedPlan } from '../applications/checked-plan.ts';
import { callerField, consentLines, planDifferences, storedApplyOf } from '../applications/stored-request.ts';
import { type HttpListenerPorts, serve, serveBody } from '../endpoint.ts';

const DIFFERENCES_NAMED = 5;

/**
 * Converts a stored request to its HTTP answer. The application's file is omitted, because it may hold a
 * webhook's secret.
 */
function answerOf(request: ApplyRequest, wallMs: number): RequestAnswer {
  const { name: application, apply: _apply, decision, ...head } = request;
  if (decision !== null) {
    const { isApproved, ...decided } = decision;
    return {
      ...head,
      application,
      state: isApproved ? 'approved' : 'declined',
      changes: [],
      decision: decided,
    };
  }
  const waits = isOpen(request, wallMs);
  return {
    ...head,
    application,
    state: waits ? 'open' : 'expired',
    changes: waits ? storedApplyOf(request).changes : [],
    decision,
  };
}

export const requestList = serve(ENDPOINTS.requestList, async ({ ports: { nodeApi, clock } }) => {
  const all = sortedBy([...nodeApi.state().requests.values()], ({ wallMs }) => -wallMs);
  const { wallMs } = clock.now();
  return accepted({ requests: await inSlices(mapInSteps(all, (request) => answerOf(request, wallMs))) });
});

/**
 * Plans the request's stored file again, and refuses if the new plan differs from the plan that the approver
 * saw.
 */
async function unchangedPlan(ports: HttpListenerPorts, request: ApplyRequest): Promise<Result<CheckedPlan>> {
  const revocation = findRevocation(ports.nodeApi.state(), request);
  if (revocation !== undefined)
    return refused(
      'staleEpoch',
      `Nothing was approved, because the token ${revocation.detail} was revoked or rotated after it left request ${request.id}. Decline the request; its team can ask again.`,
    );
  const { body, isOwner } = storedApplyOf(request);
  const plan = await checkedPlan(ports, request.cluster, body, {
    by: `${request.by}, request ${request.id}`,
    isOwner,
  });
  if (!plan.ok)
    return refused(plan.refusal.code, `Request ${request.id} cannot be applied now. ${plan.refusal.message}`);
  const differences = planDifferences(ports.nodeApi.state(), request, plan.value);
  if (differences.length === 0) return plan;
  const what = firstNames(differences, DIFFERENCES_NAMED);
  return refused(
    'staleEpoch',
    `Nothing was approved, because the plan of request ${request.id} has changed: ${what}. ${request.by} has to ask again.`,
  );
}

export const requestDecide = serveBody(ENDPOINTS.requestDecide, async (call) => {
  const { body, caller, by, ports } = call;
  const { id } = call.parameters;
  const { wallMs } = ports.clock.now();
  const found = requireOpenRequest(ports.nodeApi.state(), id, wallMs);
  if (!found.ok) return found;
  const request = found.value;
  const { grant } = must(caller, 'the endpoint needs a token');
  const decision = { isApproved: body.decision === 'approve', reason: body.reason, by, wallMs };
  const own = request.consents.filter(({ approver }) =>
    approver === null ? permitsAll(grant, 'operate') : permits(grant, 'own', approver),
  );
  const withdraws = !decision.isApproved && permits(grant, 'own', applicationKey(request));
  if (own.length === 0 && !withdraws)
    return refused(
      'notPermitted',
      `Request ${id} needs ${firstNames(consentLines(request.consents), DIFFERENCES_NAMED)}.`,
    );
  const plan = decision.isApproved ? await unchangedPlan(ports, request) : accepted(null);
  if (!plan.ok) return plan;
  const given = decision.isApproved ? own : [];
  const consents = request.consents.map((one) => (given.includes(one) ? { approvedBy: by, ...one } : one));
  const isLast = !decision.isApproved || consents.every(({ approvedBy }) => approvedBy !== undefined);
  const approvers = [...new Set(given.map(({ approver }) => approver))];
  const steps = isLast && plan.value !== null ? plan.value.steps : [];
  const failure = await commitSteps(ports, steps, {
    type: 'request.decide',
    id,
    decision,
    approvers,
    isLast,
    ...callerField(call),
  });
  if (failure?.isFirstEntry) return { ok: false, refusal: failure.refusal };
  // The tier stores approved grants apart from the approver's file, so that file has to list none.
  const answer = { ...answerOf({ ...request, consents, ...(isLast && { decision }) }, wallMs), grants: [] };
  if (!isLast || !decision.isApproved) return accepted(answer);
  const changes = await confirmSteps(ports, request.cluster, storedApplyOf(request).body, steps, failure);
  return appliedOutcome({ ...answer, changes });
});
