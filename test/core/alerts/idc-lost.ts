/** The alert `idcLost`, for tests of the rules that read it. */
import { type Alert, alertId } from '../../../src/core/alerts/board.ts';
import { aboutIdc } from '../../../src/core/alerts/subject.ts';
import type { SiteName } from '../../../src/core/primitives/identifiers.ts';

export const idcLostAlert = (idc: SiteName, sinceWallMs: number): Alert => ({
  id: alertId('idcLost', aboutIdc(idc)),
  name: 'idcLost',
  severity: 'critical',
  code: 'deviation',
  subject: aboutIdc(idc),
  message: `IDC ${idc} is lost.`,
  sinceWallMs,
});
