import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import {
  type ConfirmationQuestion,
  Confirmations,
  isOutdated,
  judge,
  kindOfDeath,
  type Voter,
} from '../../../src/core/detection/confirmation.ts';
import type { ProbeResult, ProbeResultGround } from '../../../src/core/detection/evidence.ts';
import { Lateness } from '../../../src/core/detection/lateness.ts';
import { type NodeName, nodeName, siteName, term } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { at } from './evidence-fixture.ts';

const A = nodeName('pollux-a');
const B = nodeName('pollux-b');
const W = nodeName('pollux-w');
const IDC_A = siteName('idc-a');
const IDC_B = siteName('idc-b');
const WITNESS = siteName('witness');

const say = (verdict: ProbeResult['verdict'], ground?: ProbeResultGround, detail = 'seen'): ProbeResult => ({
  site: IDC_A,
  verdict,
  ground,
  detail,
});

/** This node is A. `own` gives its own probe result, once for each round. */
function scenery(roundsAtOnce = 2) {
  const asked: [NodeName, ConfirmationQuestion<string>][] = [];
  const replies: [NodeName, ConfirmationQuestion<string>, ProbeResult][] = [];
  const own: ((testimony: ProbeResult, nowMs: number) => void)[] = [];
  const heard: string[] = [];
  const leadership = { term: term(3) };
  let id = 0;
  const confirmations = new Confirmations<string>({
    node: {
      options: {
        self: A,
        site: IDC_A,
        voters: [
          { node: A, site: IDC_A },
          { node: B, site: IDC_B },
          { node: W, site: WITNESS },
        ],
      },
      leadership,
      lateness: new Lateness(),
      takeId: () => {
        id += 1;
        return id;
      },
    },
    roundsAtOnce,
    ask: (to, question) => void asked.push([to, question]),
    reply: (to, question, testimony) => void replies.push([to, question, testimony]),
    reportProbe: (_subject, _now, answer) =>
      void own.push((testimony, nowMs) => answer(testimony, at(nowMs))),
    onProbeResult: ({ subject }) => void heard.push(subject),
  });
  const open = (subject = 'm', nowMs = 0) =>
    confirmations.open(subject, IDC_A, 'silent', at(nowMs)) ?? assert.fail('too many rounds');
  const reply = (from: NodeName, confirmId: number, testimony: ProbeResult, inTerm = 3): void =>
    confirmations.replied(from, { term: term(inTerm), confirmId, testimony }, at(20));
  return { confirmations, asked, replies, own, heard, leadership, open, reply };
}

test('every other voter is asked, and a quorum at two sites ends the round with what each of them said', () => {
  const { confirmations, asked, own, heard, open, reply } = scenery();
  const round = open();
  const question = { term: 3, confirmId: round.confirmId, subject: 'm' };
  assert.deepEqual(asked, [
    [B, question],
    [W, question],
  ]);
  own[0]?.(say('dead', 'silence'), 10);
  assert.equal(confirmations.conclude(round, at(10)), null, 'one word is no quorum');
  reply(B, round.confirmId, say('dead', 'silence'));
  assert.deepEqual(heard, ['m', 'm']);
  const conclusion = confirmations.conclude(round, at(30));
  assert.ok(conclusion?.verdict === 'dead');
  assert.equal(conclusion.death.kind, 'silence');
  assert.deepEqual(
    conclusion.death.evidence.map(({ node, site, detail }) => [node, site, detail]),
    [
      [A, IDC_A, 'suspected: silent'],
      [A, IDC_A, 'seen'],
      [B, IDC_B, 'seen'],
    ],
    'the site of a voter is what the tier knows, not what it says',
  );
  assert.equal(isOutdated(conclusion.death, at(2_030)), false);
  assert.equal(isOutdated(conclusion.death, at(2_031)), true);
});

test('a round that finds nobody dead says what spoke for the server', () => {
  const outcomes = [
    [say('alive', 'answer'), 'refuted'],
    [say('alive', 'receipt'), 'held'],
    [say('abstain'), 'undecided'],
  ] as const;
  for (const [testimony, outcome] of outcomes) {
    const { confirmations, open, reply } = scenery();
    const round = open();
    reply(B, round.confirmId, testimony);
    assert.equal(confirmations.conclude(round, at(800)), null);
    const conclusion = confirmations.conclude(round, at(801));
    assert.ok(conclusion?.verdict === 'notDead');
    assert.equal(conclusion.outcome, outcome);
  }
});

test('results from unknown nodes, of another term, and about a round that is closed count for nothing', () => {
  const { confirmations, heard, open, reply } = scenery();
  const round = open();
  reply(nodeName('stranger'), round.confirmId, say('dead', 'silence'));
  reply(B, round.confirmId, say('dead', 'silence'), 2);
  reply(B, round.confirmId + 1, say('dead', 'silence'));
  confirmations.close(round);
  reply(B, round.confirmId, say('dead', 'silence'));
  assert.equal(round.probeResults.size, 0);
  assert.deepEqual(heard, []);
});

test('a node reports to the leader, and answers no question of an older term', () => {
  const { confirmations, own, replies } = scenery();
  const question = { term: term(4), confirmId: 77, subject: 'm' };
  confirmations.asked(B, { ...question, term: term(2) }, at(0));
  assert.equal(own.length, 0);
  confirmations.asked(B, question, at(0));
  own[0]?.(say('dead', 'refusal'), 10);
  assert.deepEqual(replies, [[B, question, say('dead', 'refusal')]]);
});

test('only so many rounds are open at once; one that was forgotten gives its place up', () => {
  const { confirmations, open } = scenery(1);
  const first = open();
  assert.equal(confirmations.open('n', null, 'silent', at(3_200)), null);
  confirmations.close(first);
  open('n', 100);
  open('o', 3_301);
});

test('what a node says at length is cut off before it is kept', () => {
  const { open, reply } = scenery();
  const round = open();
  reply(B, round.confirmId, say('abstain', undefined, 'x'.repeat(2 * LIMITS.textCharacters)));
  assert.equal(round.probeResults.get(B)?.word.detail.length, LIMITS.textCharacters);
});

describe('verdict', () => {
  const IN_A = siteName('idc-a');
  const IN_B = siteName('idc-b');
  const WITNESS = siteName('witness');
  const a = nodeName('node-a');
  const b = nodeName('node-b');
  const w = nodeName('node-w');
  const voters: Voter[] = [
    { node: a, site: IN_A },
    { node: b, site: IN_B },
    { node: w, site: WITNESS },
  ];
  type Word = ProbeResult['verdict'] | 'siteLost' | 'siteHeard';
  const probeResultOf = (site: Voter['site'], word: Word): ProbeResult => {
    if (word === 'siteLost') return { site, verdict: 'neverReached', detail: '', brokerSiteHeard: false };
    if (word === 'siteHeard') return { site, verdict: 'neverReached', detail: '', brokerSiteHeard: true };
    return { site, verdict: word, detail: '' };
  };
  /** The broker stands in idc-a. */
  const verdict = (words: Partial<Record<string, Word>>, among: readonly Voter[] = voters) => {
    const probeResults = new Map<NodeName, ProbeResult>();
    for (const { node, site } of among) {
      const word = words[node];
      if (word !== undefined) probeResults.set(node, probeResultOf(site, word));
    }
    return judge(probeResults, among, IN_A);
  };

  test('a majority of all voters from two sites', () => {
    assert.equal(verdict({ [a]: 'dead' }), 'undecided');
    assert.equal(verdict({ [a]: 'dead', [b]: 'dead' }), 'dead');
    assert.equal(verdict({ [b]: 'dead', [w]: 'dead' }), 'dead');
    assert.equal(verdict({ [a]: 'dead', [b]: 'alive' }), 'undecided');
    assert.equal(verdict({ [a]: 'dead', [b]: 'alive', [w]: 'abstain' }), 'notDead');
    assert.equal(verdict({ [a]: 'alive', [b]: 'alive' }), 'notDead');
  });

  test('a majority within one site is none', () => {
    const crowded: Voter[] = [
      { node: a, site: IN_A },
      { node: b, site: IN_A },
      { node: w, site: WITNESS },
    ];
    assert.equal(verdict({ [a]: 'dead', [b]: 'dead' }, crowded), 'undecided');
    assert.equal(verdict({ [a]: 'dead', [b]: 'dead', [w]: 'alive' }, crowded), 'notDead');
    assert.equal(verdict({ [a]: 'dead', [w]: 'dead' }, crowded), 'dead');
  });

  test('an IDC that is gone is given up by the other and a witness that never reached its brokers', () => {
    assert.equal(verdict({ [b]: 'dead', [w]: 'siteLost' }), 'dead');
  });

  test('a broken line between the IDCs condemns nobody, and neither does a witness on its own', () => {
    assert.equal(verdict({ [b]: 'dead', [w]: 'siteHeard' }), 'undecided');
    assert.equal(verdict({ [a]: 'alive', [b]: 'dead', [w]: 'siteHeard' }), 'notDead');
    assert.equal(
      verdict({ [a]: 'alive', [b]: 'dead', [w]: 'siteLost' }),
      'notDead',
      'node-a was heard after all',
    );
    assert.equal(verdict({ [b]: 'abstain', [w]: 'siteLost' }), 'undecided');
    assert.equal(verdict({ [a]: 'abstain', [b]: 'abstain', [w]: 'siteLost' }), 'notDead');
    const witnesses: Voter[] = [
      ...voters,
      { node: nodeName('node-w2'), site: siteName('witness-2') },
      { node: nodeName('node-w3'), site: WITNESS },
    ];
    const lost = { [w]: 'siteLost', 'node-w2': 'siteLost', 'node-w3': 'siteLost', [b]: 'abstain' } as const;
    assert.equal(verdict(lost, witnesses), 'undecided', 'nobody who reached the broker has found it dead');
  });

  test('a verdict, once reached, is not overturned by voters that answer later', () => {
    const words: Word[] = ['dead', 'alive', 'abstain', 'siteHeard'];
    fc.assert(
      fc.property(
        fc.tuple(...voters.map(() => fc.constantFrom(...words))),
        fc.shuffledSubarray([a, b, w]),
        (said, order) => {
          const known: Record<string, Word> = {};
          let settled: string | null = null;
          for (const node of order) {
            known[node] = said[voters.findIndex((voter) => voter.node === node)] ?? 'abstain';
            const now = verdict(known);
            if (settled !== null) assert.equal(now, settled);
            if (now !== 'undecided') settled = now;
          }
          if (order.length === 3) assert.notEqual(settled, null);
        },
      ),
    );
  });

  test('unknown nodes are not counted', () => {
    const probeResults = new Map([
      [a, probeResultOf(IN_A, 'dead')],
      [nodeName('stranger'), probeResultOf(IN_B, 'dead')],
    ]);
    assert.equal(judge(probeResults, voters, IN_A), 'undecided');
  });
});

describe('death', () => {
  const SITES = { 'node-a': 'idc-a', 'node-b': 'idc-b', 'node-w': 'witness' } as const;
  const VOTERS = Object.entries(SITES).map(([node, site]) => ({
    node: nodeName(node),
    site: siteName(site),
  }));

  /** The master stood in idc-a. */
  const kind = (said: Partial<Record<keyof typeof SITES, Omit<ProbeResult, 'site' | 'detail'>>>): string =>
    kindOfDeath(
      new Map(
        VOTERS.flatMap(({ node, site }) => {
          const word = said[node as keyof typeof SITES];
          return word === undefined ? [] : [[node, { ...word, site, detail: '' }] as const];
        }),
      ),
      VOTERS,
      siteName('idc-a'),
    );

  const silent = { verdict: 'dead', ground: 'silence' } as const;
  const refused = { verdict: 'dead', ground: 'refusal' } as const;

  test('another process met by one node has ended the epoch', () => {
    assert.equal(
      kind({ 'node-b': { verdict: 'dead', ground: 'otherProcess' }, 'node-w': silent }),
      'processEnded',
    );
  });

  test('refused by all who found it dead: the process ended; silence at one: not sure', () => {
    assert.equal(
      kind({ 'node-a': refused, 'node-b': refused, 'node-w': { verdict: 'abstain' } }),
      'processEnded',
    );
    assert.equal(kind({ 'node-a': refused, 'node-b': silent }), 'silence');
  });

  test('a site is lost when no node there answers and nobody elsewhere hears it', () => {
    const deaf = { ...silent, brokerSiteHeard: false };
    const witness = { verdict: 'neverReached', brokerSiteHeard: false } as const;
    assert.equal(kind({ 'node-b': deaf, 'node-w': witness }), 'siteLost');
    assert.equal(kind({ 'node-b': deaf, 'node-w': { ...witness, brokerSiteHeard: true } }), 'silence');
    assert.equal(kind({ 'node-a': silent, 'node-b': deaf, 'node-w': witness }), 'silence');
    assert.equal(kind({ 'node-a': silent, 'node-b': silent }), 'silence');
  });
});
