/**
 * Writes the audit log line of a committed approval. The node that received the HTTP request logs it only when it
 * answers, and may die before then. So every node also logs the approval when it applies the Raft entry. The lines of
 * one approval have the same `index`.
 */
import type { Context } from '../leader/context.ts';
import { consentText } from '../primitives/applications.ts';
import { LIMITS } from '../primitives/limits.ts';
import { applicationKey } from '../state/applications/application.ts';
import type { AppliedCommand } from '../state/apply.ts';

export function auditApproval(context: Context, { command, result }: AppliedCommand, index: number): void {
  const first = command.type === 'application.transaction' ? command.commands[0] : command;
  if (!result.ok || first?.type !== 'request.decide') return;
  const { id, decision, approvers, isLast, caller } = first;
  const request = [...context.state().requests.values()].find((one) => one.id === id);
  if (request === undefined || caller === undefined || !decision.isApproved) return;
  const given = request.consents.filter(({ approver }) => approvers.includes(approver));
  const target = `request ${id} of ${applicationKey(request)}: ${given.map(consentText).join(', ')}`;
  context.log('info', 'audit', {
    who: decision.by,
    role: caller.role,
    address: caller.address,
    operation: 'approve',
    target: target.slice(0, LIMITS.textCharacters),
    outcome: 'done',
    reason: isLast ? 'the request is applied' : 'the request waits for other approvals',
    index,
    decidedWallMs: decision.wallMs,
  });
}
