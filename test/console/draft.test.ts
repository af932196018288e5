import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Draft, declarationOf, draftOf, EMPTY_ROW } from '../../src/console/draft.ts';
import { applicationText } from '../../src/contract/application-text.ts';
import type { ApplicationDeclaration } from '../../src/contract/applications.ts';
import { WITHHELD } from '../../src/core/primitives/applications.ts';

const declared: ApplicationDeclaration = {
  ...{ name: 'billing', owner: 'team', contact: 'ann', businessLine: 'retail', class: 'S1' },
  webhook: 'https://hooks.example/a',
  bounds: { backlog: null, ageMs: 90_000, deadLetters: 3 },
  topics: [{ name: 'invoices', queues: { a: 4, b: { readQueues: 4, writeQueues: 2 } }, order: true }],
  consumerGroups: [{ name: 'mailer', topics: ['invoices', 'orders'], maxInFlight: 7 }, { name: 'any' }],
};
const typed = (changes: Partial<Draft>) => declarationOf({ ...draftOf(declared), ...changes });

describe("the form's draft", () => {
  it('gives the same file again, with the settings that have no field', () => {
    const { declaration, problems } = typed({});
    assert.deepEqual(problems, []);
    assert.equal(applicationText(declaration), applicationText(declared));
  });

  it('ignores empty rows and stray spaces', () => {
    const { declaration } = typed({ topics: [EMPTY_ROW, { name: ' t ', list: ' a = 1 b=2, ' }] });
    assert.deepEqual(declaration.topics, [{ name: 't', queues: { a: 1, b: 2 } }]);
  });

  it('names each field that it cannot read', () => {
    const cases: readonly (readonly [Partial<Draft>, RegExp])[] = [
      [{ contact: ' ' }, /contact/],
      [{ backlog: '10,000' }, /largest backlog/],
      [{ age: '90' }, /duration/],
      [{ webhook: `https://hooks.example${WITHHELD}` }, /whole URL/],
      [{ topics: [{ name: '', list: 'a=1' }] }, /name for each topic/],
      ...['', '4 5', 'a=1 b', 'a=1 a=2'].map(
        (list) => [{ topics: [{ name: 't', list }] }, /queues of t/] as const,
      ),
    ];
    for (const [changes, wanted] of cases) assert.match(typed(changes).problems.join(), wanted);
  });
});
