/** The list of applications: the reader's own first, each with its health. */
import type { ApplicationSummary } from '../../contract/applications.ts';
import type { AnswerOf } from '../../contract/endpoints.ts';
import { DEFAULT_CLUSTER } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { applicationLink, flowLink, linkTo } from '../../reports/places.ts';
import { byName } from '../groups.ts';
import { LIVE } from '../limits.ts';
import { Callout, Card, Loaded, PageHead, Select, State } from '../parts/basics.tsx';
import { chosenFilters, Filters, isFiltered, PagedTable } from '../parts/filters.tsx';
import { CauseState } from '../parts/flow-table.tsx';
import { myOwner } from '../preferences.ts';
import { useAnswer } from '../tier/hooks.ts';
import { capitalized, listed, numberText, spaced, toneOfLevel, UNKNOWN } from '../words.ts';

function Health({ of: { health, alerts } }: { readonly of: ApplicationSummary }) {
  if (health === 'unknown') return <State tone="quiet">Unknown</State>;
  if (health === 'healthy') return <State tone="ok">No alerts</State>;
  return <State tone={toneOfLevel(health)}>{capitalized(listed(alerts.map(spaced)))}</State>;
}

/** The node lists flows with the worst first, so an application that is missing from a cut list is no worse off. */
function WorstFlow({
  of,
  flows,
}: {
  readonly of: ApplicationSummary;
  readonly flows: AnswerOf<'flowList'>['flows'];
}) {
  const own = flows.filter(({ cluster, application }) => cluster === of.cluster && application === of.name);
  // A group with a fault and no backlog, such as a paused one, must not hide a group that is behind.
  const worst = own.find(({ cause, backlog }) => cause !== 'none' && backlog > 0) ?? own[0];
  if (worst === undefined) return <>{UNKNOWN}</>;
  const { cause, backlog } = worst;
  const behind = backlog === 0 ? 'has no backlog' : `is ${numberText(backlog)} behind`;
  return (
    <>
      <CauseState {...worst} />
      {cause !== 'none' && (
        <span class="muted small block">
          <a href={flowLink(worst)}>{worst.consumerGroup}</a>{' '}
          {worst.isRetrying && worst.backlog === 0 ? 'retries' : behind} in {worst.topic}
        </span>
      )}
    </>
  );
}

function List(props: {
  readonly applications: readonly ApplicationSummary[];
  readonly flows: AnswerOf<'flowList'>['flows'];
  readonly parameter: string;
}) {
  const row = (one: ApplicationSummary) => ({
    key: applicationLink(one),
    cells: [
      <>
        <a class="name" href={applicationLink(one)} data-row>
          {one.name}
        </a>{' '}
        <b class={one.class === 'S1' ? 'tag leads' : 'tag'}>{one.class}</b>
        <span class="muted small block">
          {[one.cluster !== DEFAULT_CLUSTER && `cluster ${one.cluster}`, one.businessLine]
            .filter(Boolean)
            .join(' · ')}
        </span>
      </>,
      <Health of={one} />,
      <WorstFlow of={one} flows={props.flows} />,
      <>
        {one.owner}
        <span class="muted small block">{one.contact}</span>
      </>,
      one.topicCount,
      one.consumerGroupCount,
    ],
  });
  return (
    <div class="applications">
      <PagedTable
        headings={['Application', 'Health', 'Worst backlog', 'Owner', 'Topics>', 'Consumer groups>']}
        parameter={props.parameter}
        items={props.applications}
        row={row}
      />
    </div>
  );
}

function MyTeam() {
  const all = useAnswer('applicationList', {}, { everySeconds: 30 }).value?.applications ?? [];
  const owners = [...new Set([myOwner.value, ...all.map(({ owner }) => owner)])].filter(Boolean).sort(byName);
  const choose = (owner: string): void => {
    myOwner.value = owner;
  };
  return (
    <Select
      label="My team, shown first"
      value={myOwner.value}
      choices={[['', 'None'], ...owners.map((owner) => [owner, owner] as const)]}
      onChoice={choose}
    />
  );
}

export function Applications() {
  const query = chosenFilters();
  const { cluster } = query;
  const answer = useAnswer('applicationList', { query }, LIVE);
  const flows = useAnswer('flowList', { query }, LIVE).value?.flows ?? [];
  const empty = isFiltered()
    ? 'No application matches. Set the filters to All to see every one.'
    : 'No application is declared yet. An application names the team that answers for some topics and consumer groups.';
  return (
    <>
      <PageHead
        title="Applications"
        about="Who answers for each topic and consumer group, the least healthy first."
      >
        <a class="button" href={linkTo(['unowned'], { cluster: cluster ?? '' })}>
          Without an owner
        </a>
        <a class="button" href={linkTo(['applications', 'new'], { cluster: cluster ?? '' })}>
          New application
        </a>
      </PageHead>
      <Filters>
        <MyTeam />
      </Filters>
      <Loaded answer={answer}>
        {({ applications }) => {
          const mine = applications.filter(({ owner }) => owner === myOwner.value);
          const others = applications.filter(({ owner }) => owner !== myOwner.value);
          return (
            <>
              {applications.length === 0 && <Callout tone="quiet" title={empty} />}
              {mine.length > 0 && (
                <Card title="Mine">
                  <List applications={mine} flows={flows} parameter="mine" />
                </Card>
              )}
              {others.length > 0 && (
                <Card title={mine.length > 0 ? 'Of other teams' : counted(others.length, 'application')}>
                  <List applications={others} flows={flows} parameter="offset" />
                </Card>
              )}
            </>
          );
        }}
      </Loaded>
    </>
  );
}
