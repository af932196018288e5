import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { serverNote, shapeOf, sitesOf, troubleFirst } from '../../src/console/groups.ts';
import { spotsOf } from '../../src/console/lane.ts';
import { frame, group, server } from './fixtures.ts';

describe('groups on the page', () => {
  it('stand with trouble first, then by risk, and else keep their places', () => {
    const groups = [
      group('a-10', { writtenBytesPerSecond: 1e9 }),
      group('a-9'),
      group('shown'),
      group('risky', { nextFailure: { cost: 'loss', of: 'idc-a', detail: '' } }),
      group('y', { level: 'warning' }),
      group('z', { level: 'critical' }),
    ];
    assert.deepEqual(
      troubleFirst(groups, ['default/shown']).map(({ name }) => name),
      ['z', 'y', 'risky', 'shown', 'a-9', 'a-10'],
    );
  });

  it('tell servers apart by shape and word, and show a lag that is not known as a dash', () => {
    const servers = [
      server('1', 'idc-a', { role: 'master', state: 'down' }),
      server('2', 'idc-a', { lagBytes: '4096', lagMs: 300 }),
      server('3', 'idc-b', { role: 'outside', lagBytes: null, lagMs: null }),
    ];
    assert.deepEqual(
      servers.map((one) => `${shapeOf(one)}: ${serverNote(one)}`),
      ['gone: master, down', 'slave: lag 4.0 KiB, 300 ms', 'outside: outside, lag –'],
    );
  });

  it('have each server in the part of its IDC, and the witness between the IDCs', () => {
    const spots = spotsOf(
      [server('3', 'idc-b'), server('2', 'idc-a'), server('1', 'idc-a')],
      ['idc-a', 'idc-b'],
    );
    assert.deepEqual(
      [...spots].map(([id, { x }]) => [id, x]),
      [
        ['1', 0.125],
        ['2', 0.375],
        ['3', 0.75],
      ],
    );
    assert.deepEqual(sitesOf(frame([])), ['idc-a', 'witness', 'idc-b']);
  });
});
