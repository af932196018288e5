import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withCause } from '../../../src/core/alerts/board.ts';
import { ReportedOutages } from '../../../src/core/alerts/reported-outages.ts';
import { aboutGroup } from '../../../src/core/alerts/subject.ts';
import { parseGroupKey, siteName } from '../../../src/core/primitives/identifiers.ts';
import { alertOf } from '../../support/alerts.ts';
import { idcLostAlert } from './idc-lost.ts';

const ORDERS = parseGroupKey('main/orders');
const CARTS = parseGroupKey('main/carts');
const lost = idcLostAlert(siteName('idc-a'), 0);
const at = (ms: number) => ({ monotonicMs: ms, wallMs: ms });

test('only an outage that has lasted since the page counts as reported', () => {
  const reported = new ReportedOutages(lost, [], at(0));
  reported.update(lost, [ORDERS, CARTS], at(8_000));
  reported.update(lost, [ORDERS], at(9_000));
  reported.update(lost, [ORDERS, CARTS], at(11_000));
  assert.deepEqual([reported.isReported(ORDERS), reported.isReported(CARTS)], [true, false]);
  reported.update(lost, [], at(20_000));
  reported.update(lost, [ORDERS], at(21_000));
  assert.equal(reported.isReported(ORDERS), false);
});

test('a new leader keeps what its predecessor has reported, and adds nothing', () => {
  const inherited = withCause(alertOf('shortage', aboutGroup(ORDERS), 'Writes wait.', 0), lost.id);
  const reported = new ReportedOutages(lost, [inherited], at(60_000));
  reported.update(lost, [ORDERS, CARTS], at(60_000));
  assert.deepEqual([reported.isReported(ORDERS), reported.isReported(CARTS)], [true, false]);
});
