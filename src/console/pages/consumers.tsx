/** The consumer pages: all flows with the worst first, and one flow with its readers, its history and its cause. */
import type { FlowDetailAnswer } from '../../contract/flows.ts';
import type { PulseFrame } from '../../contract/pulse.ts';
import { CAUSES, failedShareText } from '../../core/primitives/backlog-causes.ts';
import { deadLettersLink, type LinkedFlow, topicLinkOf } from '../../reports/places.ts';
import { CAUSE_TONES } from '../flows.ts';
import { idcNamesOf } from '../groups.ts';
import { LIVE } from '../limits.ts';
import { openDialog } from '../navigation.ts';
import { ActionButton } from '../parts/action.tsx';
import { BacklogPlot } from '../parts/backlog-plot.tsx';
import { Callout, Card, type Figure, Figures, GroupLink, Loaded, PageHead, Table } from '../parts/basics.tsx';
import { ConsumerDetailCards } from '../parts/details.tsx';
import { chosenFilters, Filters, isFiltered, PagedTable } from '../parts/filters.tsx';
import { Pause, Pauses, Reposition } from '../parts/flow-actions.tsx';
import { FIGURE_HEADINGS, FlowTable, figureCells, Owner } from '../parts/flow-table.tsx';
import { QueueGrid } from '../parts/queue-grid.tsx';
import { useAnswer } from '../tier/hooks.ts';
import { agoText, capitalized, numberText, perSecondText, spanText, UNKNOWN } from '../words.ts';

export function Consumers() {
  const answer = useAnswer('flowList', { query: chosenFilters() }, LIVE);
  const empty = isFiltered()
    ? 'No consumer group matches. Set the filters to All to see every one.'
    : 'No consumer group reads a topic yet. A group appears here soon after its first member has started.';
  return (
    <>
      <PageHead title="Consumer groups" about="Each consumer group in each topic, the worst first." />
      <Filters clusters={answer.value?.flows} />
      <Loaded answer={answer}>
        {(value) => (
          <section class="card" aria-label="Consumer groups">
            <FlowTable answer={value} empty={empty} />
          </section>
        )}
      </Loaded>
    </>
  );
}

function retryFigures({ retries }: FlowDetailAnswer): Figure[] {
  if (retries === undefined) return [['Failed attempts', UNKNOWN, 'not reported']];
  const { failedPerSecond, failedShare, due, oldestAgeMs } = retries;
  const failed: Figure = [
    'Failed attempts',
    perSecondText(failedPerSecond),
    failedShare ? failedShareText(failedShare) : undefined,
  ];
  if (due === null) return [failed];
  const age = oldestAgeMs ? `for up to ${spanText(oldestAgeMs)}` : undefined;
  return [failed, ['Retries due', numberText(due), age]];
}

function FlowFigures({ flow }: { readonly flow: FlowDetailAnswer }) {
  const isBehind = flow.backlog > 0 && flow.cause !== 'none' && !flow.isRetrying;
  const zeroNote = isBehind && flow.timeToZeroMs === null ? 'it is not shrinking' : undefined;
  return (
    <Figures
      figures={[
        ['Backlog', numberText(flow.backlog), `sampled ${agoText(flow.sampledMsAgo)}`],
        ['Oldest message', spanText(flow.oldestAgeMs)],
        ['Written', perSecondText(flow.writtenPerSecond)],
        ['Consumed', perSecondText(flow.consumedPerSecond)],
        ['Time to zero', spanText(flow.timeToZeroMs), zeroNote],
        ...retryFigures(flow),
        [
          'Dead letters',
          numberText(flow.deadLetters),
          <a href={deadLettersLink(flow)}>Open the dead letters</a>,
        ],
      ]}
    />
  );
}

function Breakdown({ flow }: { readonly flow: FlowDetailAnswer }) {
  const worstFirst = flow.queues.toSorted(
    (one, other) => CAUSES.indexOf(one.cause) - CAUSES.indexOf(other.cause),
  );
  return (
    <>
      <Card title="By the IDC of the master">
        <Table
          headings={['IDC', ...FIGURE_HEADINGS]}
          rows={flow.idcs.map((one) => ({
            key: one.idc ?? '',
            cells: [<b>{one.idc ?? UNKNOWN}</b>, ...figureCells(one)],
          }))}
        />
      </Card>
      <Card title="By queue, the worst first">
        <PagedTable
          headings={['Queue', ...FIGURE_HEADINGS]}
          items={worstFirst}
          row={(one) => ({
            key: `${one.group}/${one.queue}`,
            cells: [
              <>
                <GroupLink cluster={flow.cluster} name={one.group} /> {one.queue}
              </>,
              ...figureCells(one),
            ],
          })}
        />
      </Card>
    </>
  );
}

export function Flow({ name, frame }: { readonly name: LinkedFlow; readonly frame: PulseFrame }) {
  const answer = useAnswer('flowGet', { query: name }, LIVE);
  const known = answer.value;
  const about = known && (
    <>
      Consumer group in topic <a href={topicLinkOf(known)}>{name.topic}</a> · <Owner of={known} />
    </>
  );
  return (
    <>
      <PageHead title={name.consumerGroup} about={about ?? `Consumer group in topic ${name.topic}`}>
        {known && <ActionButton opens={() => <Pause flow={known} />}>Pause…</ActionButton>}
        {known && <ActionButton opens={() => <Reposition flow={known} />}>Rewind or skip…</ActionButton>}
      </PageHead>
      <Loaded answer={answer}>
        {(flow) => (
          <>
            <Callout tone={CAUSE_TONES[flow.cause]} title={capitalized(flow.causeText)} />
            <Pauses flow={flow} />
            <FlowFigures flow={flow} />
            <Card title="Backlog over the last hour">
              <BacklogPlot
                flow={flow}
                onPick={(wallMs) => openDialog(<Reposition flow={flow} pickedWallMs={wallMs} />)}
              />
            </Card>
            <Card title="Who reads which queue">
              <QueueGrid flow={flow} idcs={idcNamesOf(frame)} />
            </Card>
            <Breakdown flow={flow} />
            <ConsumerDetailCards name={name} />
          </>
        )}
      </Loaded>
    </>
  );
}
