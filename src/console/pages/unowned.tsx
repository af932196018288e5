/**
 * The page of the topics and consumer groups that no application owns. The user can select them by a pattern,
 * and assign them to an application.
 */
import type { AnswerOf } from '../../contract/endpoints.ts';
import { DEFAULT_CLUSTER } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { matchesGlob } from '../../core/primitives/glob.ts';
import { linkTo } from '../../reports/places.ts';
import { queuesText } from '../draft.ts';
import { byName, groupKeyOf } from '../groups.ts';
import { changeQuery, queryValue } from '../navigation.ts';
import { ActionButton } from '../parts/action.tsx';
import { Apply } from '../parts/apply.tsx';
import { Callout, Card, Dialog, Empty, Loaded, PageHead, Select, TextField } from '../parts/basics.tsx';
import { PagedTable } from '../parts/filters.tsx';
import { useAnswer } from '../tier/hooks.ts';
import { capitalized, listed, UNKNOWN } from '../words.ts';

type Found = AnswerOf<'unownedList'>;

function List({ answer }: { readonly answer: Found }) {
  const items = [
    ...answer.topics.map((one) => ({
      ...one,
      kind: 'Topic',
      detail: [
        `queues ${queuesText(one.declaration.queues)}`,
        one.writers && `written by ${listed(one.writers)}`,
        one.readers && `read by ${listed(one.readers)}`,
      ]
        .filter(Boolean)
        .join(' · '),
    })),
    ...answer.consumerGroups.map((one) => {
      const { topics = [] } = one.declaration;
      return {
        ...one,
        kind: 'Consumer group',
        detail: topics.length === 0 ? UNKNOWN : `reads ${listed(topics)}`,
      };
    }),
  ];
  const row = ({ cluster, kind, declaration: { name }, detail, source, owner }: (typeof items)[number]) => ({
    key: `${kind} ${cluster}/${name}`,
    cells: [
      <>
        <b>{name}</b>
        {cluster !== DEFAULT_CLUSTER && <span class="muted small block">cluster {cluster}</span>}
      </>,
      kind,
      detail,
      source === 'brokers' ? 'found on the brokers' : `declared${owner && ` for ${owner}`}`,
    ],
  });
  return (
    <>
      {answer.problems.length > 0 && (
        <Callout tone="warning" title="This list may be incomplete.">
          <p>{capitalized(listed(answer.problems))}</p>
        </Callout>
      )}
      {items.length > 0 && (
        <PagedTable headings={['Name', 'Kind', 'Detail', 'Origin']} items={items} row={row} />
      )}
      {answer.leftOff > 0 && (
        <Empty>
          The list leaves out {counted(answer.leftOff, 'row')}. Choose an application, to see only its
          cluster.
        </Empty>
      )}
    </>
  );
}

function matching(found: Found, typed: string): Found {
  const patterns = (typed.trim() || '*').split(/[\s,]+/);
  const matches = ({ declaration }: { readonly declaration: { readonly name: string } }): boolean =>
    patterns.some((one) => matchesGlob(one, declaration.name));
  return {
    ...found,
    topics: found.topics.filter(matches),
    consumerGroups: found.consumerGroups.filter(matches),
  };
}

/**
 * The dialog that adds the selected topics and consumer groups to an application. It fetches the
 * application's declaration again, so that the apply does not undo changes made since the page was opened.
 */
function Give({
  cluster,
  name,
  found,
}: {
  readonly cluster: string;
  readonly name: string;
  readonly found: Found;
}) {
  const answer = useAnswer(
    'applicationGet',
    { parameters: { application: name }, query: { cluster } },
    { everySeconds: Infinity },
  );
  if (answer.value === null)
    return (
      <Dialog title={`Apply ${name}`}>
        <Loaded answer={answer}>{() => null}</Loaded>
      </Dialog>
    );
  const own = answer.value.declaration;
  const more = <One extends { readonly name: string }>(
    has: readonly One[],
    rows: readonly { readonly declaration: One }[],
  ): One[] => [
    ...has,
    ...rows
      .map(({ declaration }) => declaration)
      .filter((one) => !has.some((kept) => kept.name === one.name)),
  ];
  return (
    <Apply
      cluster={cluster}
      application={{
        ...own,
        topics: more(own.topics, found.topics),
        consumerGroups: more(own.consumerGroups, found.consumerGroups),
      }}
    />
  );
}

export function Unowned() {
  const pattern = queryValue('pattern');
  const to = queryValue('to');
  const [cluster = '', name = ''] = to.split('/');
  const answer = useAnswer(
    'unownedList',
    { query: { cluster: cluster || queryValue('cluster') || undefined } },
    { everySeconds: 10 },
  );
  const applications = useAnswer('applicationList', {}, { everySeconds: 30 }).value?.applications ?? [];
  return (
    <>
      <PageHead title="Without an owner" about="No team is alerted about these topics and consumer groups.">
        <a class="button" href={linkTo(['applications', 'new'])}>
          New application
        </a>
      </PageHead>
      <div class="fields">
        <TextField
          label="Patterns"
          hint="Such as hotel_*, orders"
          value={pattern}
          onText={(text) => changeQuery({ pattern: text, offset: '' })}
        />
        <Select
          label="Give them to"
          value={to}
          choices={['', ...applications.map(groupKeyOf).sort(byName)].map((one) => [
            one,
            one || 'Choose an application',
          ])}
          onChoice={(one) => changeQuery({ to: one })}
        />
      </div>
      <Loaded answer={answer}>
        {(all) => {
          const found = matching(all, pattern);
          const topics = found.topics.length;
          const groups = found.consumerGroups.length;
          const give = (
            <ActionButton
              isMain
              isDisabled={name === '' || topics + groups === 0}
              opens={() => <Give cluster={cluster} name={name} found={found} />}
            >
              Give them…
            </ActionButton>
          );
          return (
            <Card title={`${counted(topics, 'topic')} and ${counted(groups, 'consumer group')}`} aside={give}>
              <List answer={found} />
            </Card>
          );
        }}
      </Loaded>
    </>
  );
}
