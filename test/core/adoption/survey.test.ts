import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { MasterSeen } from '../../../src/core/adoption/sentinel-port.ts';
import {
  isLoopback,
  judgeSurvey,
  type Places,
  placeOf,
  surveyMaster,
} from '../../../src/core/adoption/survey.ts';
import { siteName } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import { FakeSentinels, slaveSeen } from './fake-sentinels.ts';

describe('survey', () => {
  const FIRST = '10.0.0.1:26379';

  async function survey(sentinels: FakeSentinels, sentinel = FIRST, master = 'orders') {
    const surveyed = await surveyMaster(sentinels, sentinel, master);
    assert.ok(surveyed.ok, surveyed.ok ? '' : surveyed.refusal.message);
    return surveyed.value;
  }

  test('every Sentinel is asked once, the one that was named first', async () => {
    const sentinels = new FakeSentinels();
    const { seen, unheard } = await survey(sentinels);
    assert.deepEqual(
      seen.map(({ sentinel }) => sentinel.address),
      ['10.0.0.1:26379', '10.0.0.2:26379', '10.0.0.3:26379'],
    );
    assert.deepEqual([unheard, sentinels.looks], [[], 3]);
  });

  test('one that only another one knows is found, and one that goes by two addresses is one', async () => {
    const sentinels = new FakeSentinels(4);
    const { look } = sentinels;
    // The first knows the second alone, and the second knows the first by another address.
    const partial = Object.assign(sentinels, {
      look: async (address: string, master: string) => {
        const looked = await look.call(sentinels, address, master);
        if (!looked.ok) return looked;
        const others =
          address === FIRST
            ? looked.value.others.slice(0, 1)
            : looked.value.others.map((other) =>
                other.address === FIRST ? { ...other, address: 'sentinel-1:26379' } : other,
              );
        return accepted<MasterSeen>({ ...looked.value, others });
      },
    });
    const { seen, unheard } = await survey(partial);
    assert.deepEqual([seen.length, unheard, sentinels.looks], [4, [], 4]);
  });

  test('one that does not answer is told, one that watches the master no more is left out', async () => {
    const sentinels = new FakeSentinels();
    sentinels.of(2).isUp = false;
    sentinels.of(3).word = null;
    const { seen, unheard } = await survey(sentinels);
    assert.equal(seen.length, 1);
    assert.deepEqual(
      unheard.map(({ address }) => address),
      ['10.0.0.2:26379'],
    );
  });

  test('another Sentinel at the address of a known one is not taken for it', async () => {
    const sentinels = new FakeSentinels();
    const { look } = sentinels;
    Object.assign(sentinels, {
      look: async (address: string, master: string) => {
        const looked = await look.call(sentinels, address, master);
        if (!looked.ok || address !== '10.0.0.2:26379') return looked;
        return accepted({ ...looked.value, sentinel: { ...looked.value.sentinel, id: 'f'.repeat(40) } });
      },
    });
    const { seen, unheard } = await survey(sentinels);
    assert.equal(seen.length, 2);
    assert.match(unheard[0]?.why ?? '', /Sentinel f+ answers there, not 2+/);
  });

  test('Sentinels that lead on and on are not followed for ever', async () => {
    const chain = new FakeSentinels(1);
    const first = await chain.look(FIRST, 'orders');
    assert.ok(first.ok);
    const seenAt = (number: number) => ({
      address: `10.7.0.${number}:26379`,
      id: String(number).padStart(40, '0'),
    });
    const numberOf = (address: string): number => (address === FIRST ? 0 : Number(address.split(/[.:]/)[3]));
    Object.assign(chain, {
      look: async (address: string) => {
        const number = numberOf(address);
        const sentinel = number === 0 ? first.value.sentinel : seenAt(number);
        return accepted<MasterSeen>({ ...first.value, sentinel, others: [seenAt(number + 1)] });
      },
    });
    const surveyed = await surveyMaster(chain, FIRST, 'orders');
    assert.equal(surveyed.ok || surveyed.refusal.code, 'busy');
  });

  test('refused: no such master, no such Sentinel, more Sentinels than anybody has', async () => {
    const codeOf = async (sentinels: FakeSentinels, sentinel = FIRST, master = 'orders') => {
      const surveyed = await surveyMaster(sentinels, sentinel, master);
      return surveyed.ok ? 'accepted' : surveyed.refusal.code;
    };
    assert.equal(await codeOf(new FakeSentinels(), FIRST, 'stock'), 'unknownMaster');
    assert.equal(await codeOf(new FakeSentinels(), '10.9.9.9:26379'), 'brokerUnreachable');
    const crowd = new FakeSentinels(1);
    const first = await crowd.look(FIRST, 'orders');
    assert.ok(first.ok);
    const many = Array.from({ length: LIMITS.sentinelsPerMaster }, (_, number) => ({
      address: `10.7.0.${number}:26379`,
      id: String(number).padStart(40, '0'),
    }));
    Object.assign(crowd, { look: async () => accepted({ ...first.value, others: many }) });
    assert.equal(await codeOf(crowd), 'limitReached');
  });
});

describe('judge survey', () => {
  async function findings(
    change: (sentinels: FakeSentinels) => void,
    said: Readonly<Record<string, string>> = {},
  ): Promise<readonly string[]> {
    const sentinels = new FakeSentinels();
    change(sentinels);
    const survey = await surveyMaster(sentinels, '10.0.0.1:26379', 'orders');
    assert.ok(survey.ok);
    const places = {
      said: new Map(Object.entries(said).map(([address, site]) => [address, siteName(site)])),
      idcOfAddress: () => siteName('idc-a'),
    };
    return judgeSurvey(survey.value, places).map(({ forbids, code }) => `${code} ${forbids}`);
  }

  const nothing = (): void => undefined;
  const A = '10.1.0.2:6379';
  const B = '10.2.0.3:6379';

  test('Sentinels that agree on servers that are well leave nothing to say', async () => {
    assert.deepEqual(await findings(nothing), []);
  });

  test('Sentinels that differ on who is master, or are failing over, forbid even to watch', async () => {
    const differ = (sentinels: FakeSentinels): void => {
      const { word } = sentinels.of(3);
      assert.ok(word !== null);
      sentinels.of(3).word = { ...word, address: A };
    };
    assert.ok((await findings(differ)).includes('sentinelsDisagree everything'));
    for (const flags of [
      ['master', 's_down', 'o_down'],
      ['master', 'failover_in_progress'],
    ]) {
      const found = await findings((sentinels) => sentinels.say({ flags }));
      assert.deepEqual(new Set(found), new Set(['failoverUnderWay everything']));
    }
    const slaves = [slaveSeen(A, { flags: ['slave', 'reconf_inprog'] }), slaveSeen(B)];
    assert.ok(
      (await findings((sentinels) => sentinels.say({ slaves }))).includes('failoverUnderWay everything'),
    );
  });

  test('a master or a slave that one Sentinel finds down, and a Sentinel that is not heard, forbid the takeover', async () => {
    const one = (change: object) => (sentinels: FakeSentinels) => {
      const { word } = sentinels.of(2);
      assert.ok(word !== null);
      sentinels.of(2).word = { ...word, ...change };
    };
    assert.deepEqual(await findings(one({ flags: ['master', 's_down'] })), ['masterDown takeover']);
    const down = [slaveSeen(A, { flags: ['slave', 's_down'] }), slaveSeen(B)];
    assert.deepEqual(await findings(one({ slaves: down })), ['slaveDown takeover']);
    const astray = [slaveSeen(A, { follows: '10.9.0.9:6379' }), slaveSeen(B)];
    assert.deepEqual(await findings(one({ slaves: astray })), ['slaveElsewhere takeover']);
    const silent = await findings((sentinels) => {
      sentinels.of(3).isUp = false;
    });
    assert.deepEqual(silent, ['sentinelUnheard takeover']);
  });

  test('what is only worth knowing forbids nothing', async () => {
    const slaves = [slaveSeen(A, { linkUp: false }), slaveSeen(B, { priority: 0 })];
    assert.deepEqual(await findings((sentinels) => sentinels.say({ slaves })), [
      'slaveLinkDown nothing',
      'neverPromoted nothing',
    ]);
    const fewer = await findings((sentinels) => {
      const { word } = sentinels.of(1);
      assert.ok(word !== null);
      sentinels.of(1).word = { ...word, slaves: [slaveSeen(A)] };
    });
    assert.deepEqual(fewer, ['slaveUnknownToSome nothing']);
  });

  test('an address that is another server on every host has to be said by the operator', async () => {
    const local = slaveSeen('127.0.0.1:6380');
    const announce = (sentinels: FakeSentinels): void => sentinels.say({ slaves: [local] });
    assert.deepEqual(await findings(announce), ['loopback everything']);
    assert.deepEqual(await findings(announce, { '127.0.0.1:6380': 'idc-a' }), []);
    const named = (sentinels: FakeSentinels): void => sentinels.say({ slaves: [slaveSeen('localhost:1')] });
    assert.deepEqual(await findings(named), ['loopback everything']);
  });

  test('more servers than a group may have', async () => {
    const slaves = Array.from({ length: LIMITS.replicasPerGroup }, (_, at) => slaveSeen(`10.1.1.${at}:6379`));
    assert.deepEqual(await findings((sentinels) => sentinels.say({ slaves })), ['tooManyServers everything']);
    const fits = slaves.slice(1);
    assert.deepEqual(await findings((sentinels) => sentinels.say({ slaves: fits })), []);
  });
});

describe('place servers', () => {
  const places: Places = {
    said: new Map([
      ['10.1.0.1:6379', siteName('idc-b')],
      ['10.1.0.2', siteName('idc-b')],
      ['redis.local:1', siteName('idc-a')],
      ['::1', siteName('idc-a')],
      ['[2001:db8::2]', siteName('idc-b')],
    ]),
    idcOfAddress: (host) => (host.startsWith('10.1.') || host.includes('db8') ? siteName('idc-a') : null),
  };

  test('what the operator says goes before the ranges: an address, then its host', () => {
    const found = [
      '10.1.0.1:6379',
      '10.1.0.1:6380',
      '10.1.0.2:1',
      '[::1]:5',
      '[2001:db8::2]:5',
      '[2001:db8::3]:5',
    ];
    assert.deepEqual(
      found.map((address) => Object.values(placeOf(places, address) ?? {}).join(' ')),
      ['idc-b site', 'idc-a addressRange', 'idc-b site', 'idc-a site', 'idc-b site', 'idc-a addressRange'],
    );
    assert.equal(placeOf(places, '10.3.0.1:6379'), null);
  });

  test('addresses that are another server on every host', () => {
    const loops = [
      '127.0.0.1:1',
      '127.8.8.8:1',
      '[::1]:1',
      'localhost:1',
      'LocalHost:1',
      '0.0.0.0:1',
      '[::]:1',
    ];
    assert.deepEqual(
      loops.filter((address) => !isLoopback(address)),
      [],
    );
    assert.deepEqual(
      ['10.127.0.1:1', '[::2]:1', 'localhost.example:1', '1.0.0.127:1'].filter(isLoopback),
      [],
    );
  });
});
