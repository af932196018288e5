import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AlertBoard } from '../../../src/core/alerts/board.ts';
import { RECHECK_MS } from '../../../src/core/alerts/catalogue.ts';
import { aboutBrokerSet, aboutGroup, aboutServer } from '../../../src/core/alerts/subject.ts';
import { KEY } from '../failover/redis/adopted-group.ts';
import { A2, B1 } from '../failover/redis/fake-servers.ts';

const at = (ms: number) => ({ monotonicMs: ms, wallMs: ms });
const GROUP = aboutGroup(KEY);

function recordingBoard(): { readonly board: AlertBoard; readonly events: string[] } {
  const events: string[] = [];
  return { board: new AlertBoard(({ type, alert }) => events.push(`${type} ${alert.name}`)), events };
}

test('an alert is raised once, keeps its start time, shows its newest text, and is cleared once', () => {
  const { board, events } = recordingBoard();
  assert.equal(board.raise('held', GROUP, 'first', at(1)), true);
  assert.equal(board.raise('held', GROUP, 'second', at(2)), false);
  const fixed = { id: 'held/group/main/orders', name: 'held', severity: 'warning', code: 'held' };
  assert.deepEqual(board.list(), [{ ...fixed, subject: GROUP, message: 'second', sinceWallMs: 1 }]);
  board.set('held', GROUP, null, at(3));
  board.clear('held', GROUP);
  assert.deepEqual([board.list(), events], [[], ['alertRaised held', 'alertCleared held']]);
});

test('a message of any length is abridged, and keeps its command', () => {
  const { board } = recordingBoard();
  board.raise('held', GROUP, `${'x'.repeat(1_000_000)} See: pollux status`, at(1));
  assert.match(board.list()[0]?.message ?? '', /^x{1,2000}…x{1,2000} See: pollux status$/);
});

test('each server has an alert of its own, and so has a broker set that is named like a group', () => {
  const { board } = recordingBoard();
  board.raise('noAnswer', aboutServer(KEY, A2), 'a2', at(1));
  board.raise('noAnswer', aboutServer(KEY, B1), 'b1', at(2));
  board.raise('held', GROUP, 'group', at(3));
  board.raise('held', aboutBrokerSet(KEY), 'set', at(4));
  board.clear('noAnswer', aboutServer(KEY, A2));
  board.clear('held', GROUP);
  assert.deepEqual(
    board.list().map(({ message }) => message),
    ['set', 'b1'],
  );
});

test('an inherited alert outlasts a rule that has found nothing yet, but not one that knows better', () => {
  const { board, events } = recordingBoard();
  for (const name of ['held', 'degraded', 'shortage', 'outOfService'] as const)
    board.raise(name, GROUP, '', at(0));
  events.length = 0;
  board.inherit(at(100));
  board.set('degraded', GROUP, null, at(101));
  board.setAll(() => true, [], at(101));
  board.clear('held', GROUP);
  assert.equal(board.raise('outOfService', GROUP, '', at(102)), true);
  board.expireInherited(at(99 + RECHECK_MS));
  assert.deepEqual(events, ['alertCleared held']);
  board.expireInherited(at(100 + RECHECK_MS));
  // The entry of `shortage` asks for more time.
  assert.deepEqual(
    board.list().map(({ name, sinceWallMs }) => `${name} ${sinceWallMs}`),
    ['shortage 0', 'outOfService 0'],
  );
});

test('the new leader of a large tier has more time to find an inherited alert again', () => {
  const { board } = recordingBoard();
  board.raise('degraded', GROUP, '', at(0));
  board.inherit(at(0), 1_000);
  board.expireInherited(at(10 * RECHECK_MS - 1));
  assert.equal(board.list().length, 1);
  board.expireInherited(at(10 * RECHECK_MS));
  assert.equal(board.list().length, 0);
});
