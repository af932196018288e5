/**
 * Which members of a consumer group a pause applies to. The nodes and `pollux consumer-group pause --wait` have to
 * agree.
 */
import { unreachable } from '../primitives/assert.ts';

export type PauseScope =
  | { readonly kind: 'group' }
  | { readonly kind: 'idc'; readonly idc: string }
  | { readonly kind: 'member'; readonly member: string };

export type MemberPlace = { readonly member: string; readonly idc: string | null };

export function coversMember(scope: PauseScope, { member, idc }: MemberPlace): boolean {
  switch (scope.kind) {
    case 'group':
      return true;
    case 'idc':
      return scope.idc === idc;
    case 'member':
      return scope.member === member;
    default:
      return unreachable(scope);
  }
}

/** A pause's scope in words. No two scopes have the same text. */
export function pauseScopeText(scope: PauseScope): string {
  switch (scope.kind) {
    case 'group':
      return 'all members';
    case 'idc':
      return `members in ${scope.idc}`;
    case 'member':
      return `member ${scope.member}`;
    default:
      return unreachable(scope);
  }
}
