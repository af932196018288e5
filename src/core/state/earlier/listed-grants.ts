import { applicationKey } from '../applications/application.ts';
import { withGrantee } from '../applications/approved-grants.ts';
import type { ApplyRequest } from '../applications/request.ts';
import type { MutableMetadata } from '../state.ts';

/** Stores the grants of an approved request as releases below level 9 did: as if the owner's file listed them. */
export function addListedGrants({ applications }: MutableMetadata, request: ApplyRequest): void {
  for (const { kind, name, approver } of request.consents) {
    const owner = applications.get(approver ?? '');
    if (owner === undefined || (kind !== 'read' && kind !== 'write')) continue;
    const topics = owner.topics.map((topic) =>
      topic.name === name ? { ...topic, grants: withGrantee(topic.grants, kind, request.name) } : topic,
    );
    applications.set(applicationKey(owner), { ...owner, topics });
  }
}
