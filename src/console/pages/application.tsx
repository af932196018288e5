/** One application: its alerts, its consumer groups and topics, and its silences. */
import type { AnswerOf } from '../../contract/endpoints.ts';
import { linkTo, topicLinkOf } from '../../reports/places.ts';
import { queuesText } from '../draft.ts';
import type { QualifiedGroupName } from '../groups.ts';
import { LIVE, PAGE_LIMITS } from '../limits.ts';
import { ActionButton } from '../parts/action.tsx';
import { Ago, Callout, Card, Empty, Loaded, PageHead } from '../parts/basics.tsx';
import { PagedTable, pageOf } from '../parts/filters.tsx';
import { FlowTable } from '../parts/flow-table.tsx';
import { QuietService, Service } from '../parts/service.tsx';
import { AddSilence, Silences } from '../parts/silences.tsx';
import { useAnswer } from '../tier/hooks.ts';
import { bytesText, listed, perSecondText, spaced, toneOfLevel, UNKNOWN } from '../words.ts';
import { Alert } from './alerts.tsx';

type Props = { readonly application: AnswerOf<'applicationGet'> };

function OwnAlerts({ application }: Props) {
  const { cluster, name, health } = application;
  const answer = useAnswer('alertList', {}, LIVE).value;
  const own =
    answer?.alerts.filter((one) => one.application === name && one.subject.cluster === cluster) ?? [];
  const { shown, pager } = pageOf(own, 'alerts', PAGE_LIMITS.listRows);
  if (own.length === 0) {
    if (health === 'healthy' && application.declaration.service)
      return <QuietService application={application} />;
    if (health === 'healthy') return <Callout tone="ok" title="No alert is raised." />;
    if (health === 'unknown') return <Callout tone="quiet" title="This node has no current alerts." />;
    // The list of alerts has not arrived yet, or it is cut.
    return (
      <Callout tone={toneOfLevel(health)} title={`Raised: ${listed(application.alerts.map(spaced))}.`} />
    );
  }
  return (
    <>
      {shown.map((alert) => (
        <Alert key={alert.id} alert={alert} isBrokerSet={false}>
          {!alert.silenced && (
            <ActionButton opens={() => <AddSilence of={application} alert={alert} />}>Silence…</ActionButton>
          )}
        </Alert>
      ))}
      {pager}
    </>
  );
}

function OwnFlows({ application: { cluster, name, declaration } }: Props) {
  const answer = useAnswer('flowList', { query: { cluster, application: name } }, LIVE);
  const declared = declaration.consumerGroups.map((group) => group.name);
  return (
    <Card title="Consumer groups">
      <Loaded answer={answer}>
        {(value) => {
          const idle = declared.filter((group) => !value.flows.some((flow) => flow.consumerGroup === group));
          const empty =
            declared.length === 0 ? 'It has no consumer group.' : `No figures yet for ${listed(idle)}.`;
          return (
            <>
              <FlowTable answer={value} empty={empty} hidesOwner />
              {value.flows.length > 0 && value.leftOff === 0 && idle.length > 0 && (
                <p class="muted">{empty}</p>
              )}
            </>
          );
        }}
      </Loaded>
    </Card>
  );
}

function OwnTopics({ application: { cluster, name, declaration } }: Props) {
  const rates = useAnswer('topicRateList', { query: { cluster, application: name } }, LIVE).value?.topics;
  const row = (topic: (typeof declaration.topics)[number]) => {
    const rate = rates?.find((one) => one.topic === topic.name);
    // Only a sample tells the kind of broker, on which the address of the topic's page depends.
    const href = rate === undefined ? linkTo(['topics'], { search: topic.name }) : topicLinkOf(rate);
    return {
      key: topic.name,
      cells: [
        <a class="name" href={href} data-row>
          {topic.name}
        </a>,
        queuesText(topic.queues),
        rate === undefined ? UNKNOWN : listed(rate.consumerGroups) || 'nobody',
        perSecondText(rate?.writtenPerSecond ?? null),
        perSecondText(topic.limits?.perSecond ?? null),
        bytesText(rate?.meanBytes ?? null),
      ],
    };
  };
  return (
    <Card title="Topics">
      {declaration.topics.length === 0 ? (
        <Empty>It has no topic.</Empty>
      ) : (
        <PagedTable
          headings={['Topic', 'Queues', 'Read by', 'Written>', 'Limit>', 'Mean size>']}
          parameter="topics"
          items={declaration.topics}
          row={row}
        />
      )}
    </Card>
  );
}

export function Application({ name: { cluster, name } }: { readonly name: QualifiedGroupName }) {
  const answer = useAnswer('applicationGet', { parameters: { application: name }, query: { cluster } }, LIVE);
  const { value } = answer;
  const about = value && (
    <>
      Owner <b>{value.owner}</b> · contact <b>{value.contact}</b> · class {value.class}
      {value.businessLine && ` · ${value.businessLine}`} · cluster {cluster} · applied{' '}
      <Ago wallMs={value.appliedWallMs} />
    </>
  );
  return (
    <>
      <PageHead title={name} about={about ?? `Application of cluster ${cluster}`}>
        {value && (
          <a class="button" href={linkTo(['applications', cluster, name, 'file'])}>
            Edit its file
          </a>
        )}
        <a class="button" href={linkTo(['applications'])}>
          All applications
        </a>
      </PageHead>
      <Loaded answer={answer}>
        {(application) => (
          <>
            <OwnAlerts application={application} />
            {application.declaration.service && <Service application={application} />}
            <OwnFlows application={application} />
            <OwnTopics application={application} />
            <Silences of={application} />
          </>
        )}
      </Loaded>
    </>
  );
}
