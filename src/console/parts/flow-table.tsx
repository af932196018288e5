/** Flows as a table, and the columns that a flow shares with its IDCs and queues. */
import type { AnswerOf } from '../../contract/endpoints.ts';
import type { FlowAnswer } from '../../contract/flows.ts';
import { causeWords, type DetailedCause, isOldSample } from '../../core/primitives/backlog-causes.ts';
import { DEFAULT_CLUSTER } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { applicationLink, flowLink } from '../../reports/places.ts';
import { CAUSE_TONES } from '../flows.ts';
import { PAGE_LIMITS } from '../limits.ts';
import { agoText, capitalized, listed, numberText, perSecondText, spanText } from '../words.ts';
import { Callout, Empty, State } from './basics.tsx';
import { PagedTable } from './filters.tsx';

export const CauseState = (props: DetailedCause) => (
  <State tone={CAUSE_TONES[props.cause]}>{capitalized(causeWords(props))}</State>
);

/** An old sample proves nothing about the present, so it is never shown as good. */
const OldCause = ({ flow }: { readonly flow: FlowAnswer }) => (
  <>
    <State tone={CAUSE_TONES[flow.cause === 'none' ? 'unknown' : flow.cause]}>
      {capitalized(causeWords(flow))}
    </State>
    <span class="muted small block">sampled {agoText(flow.sampledMsAgo)}</span>
  </>
);

export const FIGURE_HEADINGS = ['Cause', 'Backlog>', 'Oldest>', 'Written>', 'Consumed>', 'Time to zero>'];

type Figures = Pick<
  FlowAnswer,
  | 'cause'
  | 'lacksGrant'
  | 'lostIdc'
  | 'isRetrying'
  | 'backlog'
  | 'oldestAgeMs'
  | 'writtenPerSecond'
  | 'consumedPerSecond'
  | 'timeToZeroMs'
>;

export const figureCells = (figures: Figures) => [
  <CauseState {...figures} />,
  numberText(figures.backlog),
  spanText(figures.oldestAgeMs),
  perSecondText(figures.writtenPerSecond),
  perSecondText(figures.consumedPerSecond),
  spanText(figures.timeToZeroMs),
];

export function Owner({ of }: { readonly of: Pick<FlowAnswer, 'cluster' | 'application' | 'owner'> }) {
  if (of.application === null) return <span class="muted">no owner</span>;
  return (
    <>
      <a href={applicationLink({ cluster: of.cluster, name: of.application })}>{of.application}</a>
      <span class="muted"> of {of.owner}</span>
    </>
  );
}

function SamplingProblems({ problems }: Pick<AnswerOf<'flowList'>, 'problems'>) {
  if (problems.length === 0) return null;
  const title = `Figures are missing, because ${listed(problems.map(({ group }) => group))} cannot be sampled.`;
  return (
    <Callout tone="warning" title={title}>
      {problems.slice(0, PAGE_LIMITS.problems).map(({ cluster, group, message }) => (
        <p key={`${cluster}/${group}`}>{message}</p>
      ))}
    </Callout>
  );
}

export function FlowTable(props: {
  readonly answer: AnswerOf<'flowList'>;
  readonly empty: string;
  readonly hidesOwner?: boolean;
}) {
  const { flows, leftOff, problems } = props.answer;
  const row = (flow: FlowAnswer) => ({
    key: flowLink(flow),
    cells: [
      <>
        <a class="name" href={flowLink(flow)} data-row>
          {flow.consumerGroup}
        </a>
        <span class="muted small block">
          in {flow.topic}
          {flow.cluster !== DEFAULT_CLUSTER && ` · cluster ${flow.cluster}`}
        </span>
      </>,
      ...(props.hidesOwner ? [] : [<Owner of={flow} />]),
      ...(isOldSample(flow) ? [<OldCause flow={flow} />, ...figureCells(flow).slice(1)] : figureCells(flow)),
    ],
  });
  return (
    <>
      <SamplingProblems problems={problems} />
      {flows.length === 0 ? (
        <Empty>{props.empty}</Empty>
      ) : (
        <PagedTable
          headings={['Consumer group', ...(props.hidesOwner ? [] : ['Application']), ...FIGURE_HEADINGS]}
          items={flows}
          row={row}
        />
      )}
      {leftOff > 0 && <Empty>The list leaves out {counted(leftOff, 'row')}. Narrow it with a filter.</Empty>}
    </>
  );
}
