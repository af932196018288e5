/** Rotations, their schedules and their reports. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { accepted, refused } from '../../core/primitives/refusal.ts';
import { serve, serveBody } from '../endpoint.ts';

const notYet = () => refused('upgradeUnfinished', 'The tier does not run rotations yet.');

export const rotationHandlers = {
  drillPlan: serveBody(ENDPOINTS.drillPlan, notYet),
  rotationPlan: serveBody(ENDPOINTS.rotationPlan, notYet),
  rotationBegin: serveBody(ENDPOINTS.rotationBegin, notYet),
  rotationList: serve(ENDPOINTS.rotationList, () => accepted({ rotations: [] })),
  rotationGet: serve(ENDPOINTS.rotationGet, notYet),
  rotationPause: serveBody(ENDPOINTS.rotationPause, notYet),
  rotationResume: serveBody(ENDPOINTS.rotationResume, notYet),
  rotationAbort: serveBody(ENDPOINTS.rotationAbort, notYet),
  reportGet: serve(ENDPOINTS.reportGet, notYet),
  reportExport: serve(ENDPOINTS.reportExport, notYet),
  scheduleList: serve(ENDPOINTS.scheduleList, () => accepted({ schedules: [] })),
  scheduleSet: serveBody(ENDPOINTS.scheduleSet, notYet),
  scheduleRemove: serve(ENDPOINTS.scheduleRemove, notYet),
};
