/** The field in which a producer records who wrote a Stream entry: `APPLICATION@HOST`, and a space and the epoch. */

export const ORIGIN_FIELD = 'from';

export const originOf = (application: string, host: string): string =>
  `${application}@${host.replaceAll(/[@ ]/g, '-')}`;

/** A delayed message has no epoch, because a repeated send has to be equal to the first. */
export function parseOrigin(
  text: string,
): { application: string; host: string; epoch: number | null } | null {
  const [, application, host, epoch] = /^(.*)@([^@ ]*)(?: (\d{1,15}))?$/s.exec(text) ?? [];
  if (application === undefined || host === undefined) return null;
  return { application, host, epoch: epoch === undefined ? null : Number(epoch) };
}
