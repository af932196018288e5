/**
 * An alert's code, cause and group, which follow from its name and subject. The node API and the messages between nodes
 * have these fields, and clients require the code.
 */
import { type GroupKey, parseGroupKey } from '../primitives/identifiers.ts';
import type { AlertSubject } from './subject.ts';

/** Released clients and nodes refuse any other code, so this list never grows. New alerts have the code `deviation`. */
export const ALERT_CODES = [
  'unprovable',
  'held',
  'shortage',
  'degraded',
  'brokerRefused',
  'automaticStopped',
  'deviation',
  'coolingDown',
  'wouldHave',
  'masterless',
  'duplicateName',
] as const;

export type AlertCode = (typeof ALERT_CODES)[number];

export type ReleasedName = { readonly code: AlertCode; readonly cause?: string | undefined };

export const releasedName = ({
  name,
  code,
}: {
  readonly name: string;
  readonly code: AlertCode;
}): ReleasedName => (name === code ? { code } : { code, cause: name });

export const nameOfReleased = ({ code, cause }: ReleasedName): string =>
  cause ?? (code === 'deviation' ? 'serverAltered' : code);

/**
 * The group of an alert. A subject that belongs to no group gets the pseudo-cluster
 * `(tier)`, which cannot collide with a valid name.
 */
export const releasedGroup = ({ group, idc, node, application }: AlertSubject): GroupKey =>
  group ?? parseGroupKey(`(tier)/${idc ?? node ?? application?.slice(application.indexOf('/') + 1)}`);
