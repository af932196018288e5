/**
 * The commands that store an application's request, and that approve or decline it. `transaction.ts` commits the last
 * approval together with the changes that the request asks for.
 */
import { z } from 'zod';
import { ROLES } from '../../access/roles.ts';
import { APPLICATION_LIMITS, consentText } from '../../primitives/applications.ts';
import { groupBy, sortedBy } from '../../primitives/lists.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import { addListedGrants } from '../earlier/listed-grants.ts';
import { listedApprovedGrants } from '../earlier/rules.ts';
import type { MetadataState, MutableMetadata } from '../state.ts';
import { type Replicated, recordIdSchema, textSchema } from '../state-parts.ts';
import { addChange } from '../tier/history.ts';
import { isTokenValid, presentedTokenSchema, TOKEN_REVOKED } from '../tier/tokens.ts';
import { type Application, applicationKey } from './application.ts';
import { approvedGrantsOf, withApprovedGrants } from './approved-grants.ts';
import { type ApplyRequest, decisionSchema, isOpen, requestSchema } from './request.ts';

const { openRequests, endedRequests, requestCharacters, approvedGrantsPerApplication } = APPLICATION_LIMITS;

export function requireOpenRequest(
  { requests }: MetadataState,
  id: string,
  wallMs: number,
): Result<ApplyRequest> {
  const request = [...requests.values()].find((one) => one.id === id);
  if (request !== undefined && isOpen(request, wallMs)) return accepted(request);
  const why = request?.decision
    ? `was ${request.decision.isApproved ? 'approved' : 'declined'} by ${request.decision.by} (${request.decision.reason})`
    : 'does not exist, has expired, or was replaced by a newer one';
  return refused('unknownRecord', `Request ${id} ${why}. \`pollux application requests\` shows all.`);
}

/**
 * The sender of a command. Its token is checked again when the command is applied, because the token may have been
 * revoked while the plan was waiting for the brokers.
 */
const callerSchema = z.strictObject({
  /** The token is null if the caller is a user who logged in through a login proxy. */
  token: presentedTokenSchema.nullable(),
  role: z.enum(ROLES),
  address: textSchema,
});
export type RequestCaller = Replicated<typeof callerSchema>;

function isRevoked(state: MetadataState, caller: RequestCaller | undefined): boolean {
  const token = caller?.token ?? null;
  return token !== null && !isTokenValid(state, token);
}

/**
 * The command that stores a request. It replaces the application's earlier request, and deletes the oldest of the
 * requests that were decided or have expired.
 */
const addSchema = z.strictObject({
  type: z.literal('request.add'),
  request: requestSchema,
  caller: callerSchema.optional(),
});

function add(store: MutableMetadata, { request, caller }: Replicated<typeof addSchema>): Result<null> {
  if (isRevoked(store, caller)) return TOKEN_REVOKED;
  const { id, by, wallMs, consents, reason } = request;
  const key = applicationKey(request);
  // The keys are sorted so that all nodes get the same order. A map's order depends on whether the node has loaded a
  // snapshot.
  const others = [...store.requests.keys()]
    .sort()
    .flatMap((one) => (one === key ? [] : (store.requests.get(one) ?? [])));
  const over = sortedBy(
    others.filter((one) => !isOpen(one, wallMs)),
    (one) => -one.wallMs,
  );
  if (others.length - over.length >= openRequests)
    return refused(
      'limitReached',
      `${openRequests} requests are open already. \`pollux application requests\` shows who has to decide them.`,
    );
  if ((request.apply?.length ?? 0) > requestCharacters)
    return refused(
      'limitReached',
      `A request's file and plan have at most ${requestCharacters} characters. Ask for fewer changes at a time.`,
    );
  for (const [at, one] of over.entries()) {
    if (at >= endedRequests) store.requests.delete(applicationKey(one));
    else if (one.apply !== null) store.requests.set(applicationKey(one), { ...one, apply: null });
  }
  store.requests.set(key, request);
  const detail = `${id}: ${key} asks to ${consents.map(consentText).join(', ')}: ${reason}`;
  addChange(store, { scope: { kind: 'all' }, change: 'requestAdded', by, detail, wallMs });
  return accepted(null);
}

function addGrants(store: MutableMetadata, request: ApplyRequest): Result<null> {
  if (listedApprovedGrants(store)) {
    addListedGrants(store, request);
    return accepted(null);
  }
  const owners: Application[] = [];
  for (const [approver, consents] of groupBy(request.consents, (consent) => consent.approver ?? '')) {
    const owner = store.applications.get(approver);
    // A grant names an application in the owner's cluster. If the requester is in another cluster, the grant would
    // wrongly go to an application of the same name in the owner's cluster.
    if (owner?.cluster !== request.cluster) continue;
    const added = consents.flatMap(({ kind: use, name: topic }) =>
      use === 'read' || use === 'write' ? { topic, use, application: request.name } : [],
    );
    const grants = [...approvedGrantsOf(owner), ...added];
    if (grants.length > approvedGrantsPerApplication)
      return refused(
        'limitReached',
        `${approver} may have ${approvedGrantsPerApplication} approved grants. List some of them in its file, or withdraw them.`,
      );
    owners.push(withApprovedGrants(owner, grants));
  }
  for (const owner of owners) store.applications.set(applicationKey(owner), owner);
  return accepted(null);
}

/**
 * The command that approves or declines a request. A request ends as soon as one approver declines it. An approval
 * gives the consents that `approvers` are responsible for, and the last approval adds the requested grants.
 */
const decideSchema = z.strictObject({
  type: z.literal('request.decide'),
  id: recordIdSchema,
  decision: decisionSchema,
  approvers: z.array(textSchema.nullable()),
  /**
   * Whether the proposing node expects this decision to end the request. If so, and the decision is an approval, that
   * node also applies the requested changes.
   */
  isLast: z.boolean(),
  caller: callerSchema.optional(),
});

function decide(
  store: MutableMetadata,
  { id, decision, approvers, isLast, caller }: Replicated<typeof decideSchema>,
): Result<null> {
  if (isRevoked(store, caller)) return TOKEN_REVOKED;
  const { isApproved, by, reason, wallMs } = decision;
  const found = requireOpenRequest(store, id, wallMs);
  if (!found.ok) return found;
  const request = found.value;
  const consents = request.consents.map((one) =>
    isApproved && approvers.includes(one.approver) ? { approvedBy: by, ...one } : one,
  );
  if (isLast !== (!isApproved || consents.every(({ approvedBy }) => approvedBy !== undefined)))
    return refused('busy', `The approvals of request ${id} have just changed. Repeat the command.`);
  const granted = isLast && isApproved ? addGrants(store, request) : accepted(null);
  if (!granted.ok) return granted;
  store.requests.set(applicationKey(request), {
    ...request,
    consents,
    ...(isLast && { decision, apply: null }),
  });
  const detail = `${id} of ${applicationKey(request)}: ${isApproved ? 'approved' : 'declined'}${isLast ? '' : ' in part'}: ${reason}`;
  addChange(store, { scope: { kind: 'all' }, change: 'requestDecided', by, detail, wallMs });
  return accepted(null);
}

export const REQUEST_COMMANDS = [
  commandRule(addSchema, add, 'nothing'),
  commandRule(decideSchema, decide, 'routes'),
] as const;
