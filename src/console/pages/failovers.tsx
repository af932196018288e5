/** The failover pages: a list that draws each history record as a bar of its steps, and one record with its replay. */

import { useState } from 'preact/hooks';
import type { PulseFrame } from '../../contract/pulse.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { storyLink } from '../../reports/places.ts';
import { PAGE_LIMITS } from '../limits.ts';
import { changeQuery, queryValue } from '../navigation.ts';
import {
  Ago,
  Card,
  Command,
  Empty,
  GroupLink,
  Loaded,
  PageHead,
  Pager,
  percent,
  Select,
  State,
  Table,
  TextField,
  Time,
} from '../parts/basics.tsx';
import { StoryView } from '../parts/story-view.tsx';
import { type Story, storyOfElection, storyOfRecord } from '../story.ts';
import { useAnswer } from '../tier/hooks.ts';
import { stories } from '../tier/store.ts';
import { readHistory } from '../tier/stream.ts';
import { offsetText, spanText, UNKNOWN } from '../words.ts';

const CAUSES = [
  ['', 'Failures and moves'],
  ['failure', 'Failures'],
  ['planned', 'Planned moves'],
  ['firstMaster', 'First masters'],
] as const;

/** Maps the label of a failover's step to the segment of the timing bar that the step begins. */
const PHASES: ReadonlyMap<string, string> = new Map([
  ['Suspected', 'confirming'],
  ['Fencing', 'fencing'],
  ['Promoting', 'promoting'],
  ['Elected', 'promoting'],
  ['Role acknowledged', 'promoting'],
  ['Awaits slaves', 'promoting'],
]);

function Phases({ story, longestMs }: { readonly story: Story; readonly longestMs: number }) {
  if (story.tookMs === null) return null;
  const parts = story.steps.slice(0, -1).map(({ label, atMs }, at) => ({
    phase: PHASES.get(label) ?? 'fencing',
    spanMs: (story.steps[at + 1]?.atMs ?? atMs) - atMs,
  }));
  const text = parts.map(({ phase, spanMs }) => `${phase} ${spanText(spanMs)}`).join(', ');
  return (
    <span class="phases" role="img" aria-label={text || 'one step'} title={text}>
      {parts.map(({ phase, spanMs }, at) => (
        <span key={at} class={phase} style={{ width: percent(spanMs / longestMs) }} />
      ))}
    </span>
  );
}

export function StoryList({ stories: shown }: { readonly stories: readonly Story[] }) {
  const longestMs = Math.max(1, ...shown.map(({ tookMs }) => tookMs ?? 0));
  return (
    <>
      <Table
        headings={['What', 'Group', 'Steps', 'Took>', 'Outcome']}
        rows={shown.map((story) => ({
          key: story.key,
          cells: [
            <>
              <a class="name" href={storyLink(story)} data-row>
                {story.title}
              </a>
              <span class="muted small block">
                <Ago wallMs={story.startWallMs} />
              </span>
            </>,
            <>
              <GroupLink cluster={story.cluster} name={story.group} />
              <span class="muted small block">{[story.from, story.to].filter(Boolean).join(' → ')}</span>
            </>,
            <Phases story={story} longestMs={longestMs} />,
            spanText(story.tookMs),
            story.cause === 'firstMaster' && story.state === 'moved' ? (
              <State tone="ok">It has a master.</State>
            ) : (
              <State tone={story.conclusion.tone}>{story.conclusion.text}</State>
            ),
          ],
        }))}
      />
      <ul class="legend" aria-label="Parts of a bar">
        {[...new Set(PHASES.values())].map((phase) => (
          <li key={phase}>
            <span class="phases">
              <span class={phase} />
            </span>
            {phase}
          </li>
        ))}
      </ul>
    </>
  );
}

export function Failovers() {
  const [isAllRead, setAllRead] = useState(false);
  const cause = queryValue('cause');
  const search = queryValue('search');
  const offset = Math.max(Number.parseInt(queryValue('offset'), 10) || 0, 0);
  const found = stories.value.filter(
    (story) =>
      (cause === '' ? story.cause !== 'firstMaster' : story.cause === cause) &&
      story.groupKey.toLowerCase().includes(search.trim().toLowerCase()),
  );
  const readAll = (): void => void readHistory(PAGE_LIMITS.recordsOfHistory).then(() => setAllRead(true));
  const mayHaveMore = !isAllRead && stories.value.length >= PAGE_LIMITS.recordsAtStart;
  return (
    <>
      <PageHead
        title="Failovers"
        about="Every move of a master, and every suspicion that moved nothing. Open one to replay it."
      >
        {mayHaveMore && (
          <button type="button" onClick={readAll}>
            Read older records too
          </button>
        )}
      </PageHead>
      <div class="fields">
        <TextField
          label="Group"
          value={search}
          onText={(text) => changeQuery({ search: text, offset: '' })}
        />
        <Select
          label="Show"
          value={cause}
          choices={CAUSES}
          onChoice={(one) => changeQuery({ cause: one, offset: '' })}
        />
      </div>
      <section class="card" aria-label="Records">
        {found.length === 0 ? (
          <Empty>
            No such record is among {mayHaveMore ? 'the newest ones' : 'those that the tier keeps'}.
          </Empty>
        ) : (
          <StoryList stories={found.slice(offset, offset + PAGE_LIMITS.listRows)} />
        )}
        <Pager
          offset={offset}
          size={PAGE_LIMITS.listRows}
          total={found.length}
          onOffset={(at) => changeQuery({ offset: String(at) })}
        />
      </section>
    </>
  );
}

function Told({ story, frame }: { readonly story: Story; readonly frame: PulseFrame }) {
  return (
    <>
      <PageHead
        title={`${story.group}: ${story.title.toLowerCase()}`}
        about={
          <>
            <GroupLink cluster={story.cluster} name={story.group} />, <Ago wallMs={story.startWallMs} />, by{' '}
            {story.by}
          </>
        }
      />
      <div class="card flush">
        <StoryView story={story} frame={frame} plays />
      </div>
      <Card title="Every step">
        <Table
          headings={['Time', 'After>', 'Step', 'Detail']}
          rows={[...story.steps, ...story.afterwards].map(({ label, detail, atMs }, at) => ({
            key: String(at),
            cells: [<Time wallMs={story.startWallMs + atMs} />, spanText(atMs), <b>{label}</b>, detail],
          }))}
        />
      </Card>
      {story.candidates.length > 0 && (
        <Card title="Candidates">
          <Table
            headings={['Server', 'IDC', 'Offset>', 'What was found']}
            rows={story.candidates.map(({ id, site, offset, chosen, detail }) => ({
              key: id,
              cells: [
                <>
                  {id} {chosen && <b class="tag leads">chosen</b>}
                </>,
                site ?? UNKNOWN,
                offsetText(offset),
                detail,
              ],
            }))}
          />
        </Card>
      )}
      <Command
        line={commandLine(story.source === 'redis' ? 'history show' : 'broker-set election', [story.id])}
      />
    </>
  );
}

export function Failover({
  source,
  id,
  frame,
}: {
  readonly source: string;
  readonly id: string;
  readonly frame: PulseFrame;
}) {
  const held = stories.value.find(({ key }) => key === `${source}/${id}`);
  const call = held === undefined ? { parameters: { id } } : null;
  const move = useAnswer('historyGet', source === 'rocketmq' ? null : call);
  const election = useAnswer('brokerSetHistoryGet', source === 'rocketmq' ? call : null);
  const story =
    held ?? (move.value && storyOfRecord(move.value)) ?? (election.value && storyOfElection(election.value));
  if (story !== null) return <Told story={story} frame={frame} />;
  return (
    <>
      <PageHead title={`Record ${id}`} />
      <Loaded answer={{ value: null, failure: move.failure ?? election.failure }}>{() => null}</Loaded>
    </>
  );
}
