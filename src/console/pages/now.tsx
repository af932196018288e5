/** The home page: the map of sites, and the groups, those with problems first. A failover expands its group's row. */

import { useState } from 'preact/hooks';
import type { PulseFrame } from '../../contract/pulse.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { linkTo, storyLink } from '../../reports/places.ts';
import { groupKeyOf, idcNamesOf, troubleFirst } from '../groups.ts';
import { PAGE_LIMITS } from '../limits.ts';
import { Ago, Card, Command, State } from '../parts/basics.tsx';
import { GroupTable, Legend } from '../parts/group-table.tsx';
import { ProbeSummary } from '../parts/probes.tsx';
import { Sites } from '../parts/sites.tsx';
import { StoryView } from '../parts/story-view.tsx';
import { isNews, type Story } from '../story.ts';
import { useGroups } from '../tier/hooks.ts';
import { feature, featured, stories } from '../tier/store.ts';
import { spanText } from '../words.ts';

function FirstSteps({ frame }: { readonly frame: PulseFrame }) {
  const [near = 'idc-a', far = near] = idcNamesOf(frame);
  const replicas = [`10.1.0.5:6379@${near}`, `10.1.0.6:6379@${near}`, `10.2.0.5:6379@${far}`];
  const add = commandLine('group add', ['orders-a'], { server: replicas });
  const steps = [
    ['See what pollux would change on your Redis servers. Put their addresses in.', `${add} --plan`],
    ['Let pollux manage them.', add],
    ['Declare a topic on the group.', commandLine('topic add', ['orders'], { queues: 'orders-a=4' })],
  ] as const;
  return (
    <Card title="Add a first group">
      <ol class="plan">
        {steps.map(([text, line]) => (
          <li key={line}>
            {text}
            <Command line={line} />
          </li>
        ))}
      </ol>
      <p class="muted">
        The command reads the nodes from POLLUX_NODES and the token from POLLUX_TOKEN. RocketMQ's brokers
        appear here by themselves once they register.
      </p>
    </Card>
  );
}

function Opened({
  story,
  frame,
  plays,
}: {
  readonly story: Story;
  readonly frame: PulseFrame;
  readonly plays: boolean;
}) {
  const played = (): void => {
    featured.value = featured.value && { ...featured.value, plays: false };
  };
  const close = (): void => {
    featured.value = null;
  };
  return (
    <StoryView key={story.key} story={story} frame={frame} plays={plays} onPlayed={played}>
      <a class="button" href={storyLink(story)}>
        Record
      </a>
      <button type="button" onClick={close}>
        Close
      </button>
    </StoryView>
  );
}

function LastFailover({ story }: { readonly story: Story }) {
  return (
    <div class="card last-failover">
      <b>Last failover</b>
      <span>
        <a href={storyLink(story)}>{story.group}</a>, <Ago wallMs={story.startWallMs} />, in{' '}
        {spanText(story.tookMs)}
      </span>
      <State tone={story.conclusion.tone}>{story.conclusion.text}</State>
      <button type="button" data-replay onClick={() => feature(story)}>
        Replay
      </button>
    </div>
  );
}

export function Now({ frame }: { readonly frame: PulseFrame }) {
  const { sums } = frame;
  // With many groups, each update lists only the busiest, and those keep changing. Keep showing the groups that were
  // listed first, so that the rows are stable.
  const [steady] = useState(() =>
    sums.groups > frame.groups.length ? frame.groups.slice(0, PAGE_LIMITS.homeRows).map(groupKeyOf) : [],
  );
  const known = useGroups(steady);
  const story = stories.value.find(({ key }) => key === featured.value?.key);
  const own = known.get(story?.groupKey ?? '');
  const others = troubleFirst(known.values(), steady).filter((group) => group !== own);
  const groups = [...(own === undefined ? [] : [own]), ...others].slice(0, PAGE_LIMITS.homeRows);
  const troubled = sums.groups - sums.byLevel.ok - groups.filter(({ level }) => level !== 'ok').length;
  const last = stories.value.find((one) => isNews(one) && one.state === 'moved');
  const opened =
    story === undefined
      ? null
      : {
          groupKey: story.groupKey,
          content: <Opened story={story} frame={frame} plays={featured.value?.plays === true} />,
        };
  return (
    <>
      <Sites frame={frame} />
      <ProbeSummary idcs={idcNamesOf(frame)} />
      {sums.groups === 0 ? (
        <FirstSteps frame={frame} />
      ) : (
        <section class="card flush" aria-label="Groups">
          <GroupTable groups={groups} idcs={idcNamesOf(frame)} opened={opened} />
          <div class="card-foot">
            {sums.groups > groups.length && (
              <a href={linkTo(['groups'])} data-row>
                {counted(sums.groups - groups.length, 'more group')},{' '}
                {troubled > 0 ? `${troubled} in trouble` : 'all well'}
              </a>
            )}
            <Legend />
          </div>
        </section>
      )}
      {last !== undefined && last !== story && <LastFailover story={last} />}
    </>
  );
}
