/**
 * A failover as a picture: each site's verdict on the old master, who took over and why, the steps in time, and what
 * was lost. Everything in it follows from one number, the playhead, so that playing, dragging and pausing use the same
 * drawing code.
 */
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import type { PulseFrame } from '../../contract/pulse.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import { commandsIn } from '../commands.ts';
import { idcNamesOf, type Shape, sitesOf } from '../groups.ts';
import { spotsOf } from '../lane.ts';
import { PAGE_LIMITS } from '../limits.ts';
import { prefersStillness } from '../preferences.ts';
import { type Candidate, choiceText, type SiteVerdict, type Story } from '../story.ts';
import { errorText, offsetText, spanText, type Tone } from '../words.ts';
import { Callout, Command, percent, State, Time } from './basics.tsx';
import { IdcHeadings, Mark } from './group-table.tsx';

/** The fraction of a replay that shows the steps. The remainder animates the clients' switch to the new master. */
const STEPS_SHARE = 0.85;
/** A failover that is still running after this time is shown live. A faster one is replayed once it ends. */
const QUICK_MS = 1_500;
const AFTERWARDS_SHOWN = 2;

const VERDICTS: Record<SiteVerdict['verdict'], readonly [Tone, string]> = openTable(
  {
    dead: ['critical', 'dead'],
    alive: ['ok', 'alive'],
    abstain: ['quiet', 'cannot tell'],
    neverReached: ['quiet', 'never reached it'],
  },
  (value) => ['warning', value],
);

const clamped = (share: number): number => Math.min(Math.max(share, 0), 1);
const between = (from: number, to: number, share: number): number =>
  from + (to - from) * (prefersStillness.value ? Math.floor(share) : share * share * (3 - 2 * share));
const axisMsOf = ({ steps }: Story): number => Math.max(steps.at(-1)?.atMs ?? 0, 1);

type Moment = { readonly story: Story; readonly frame: PulseFrame; readonly progress: number };

const playheadMsOf = ({ story, progress }: Moment): number =>
  progress >= 1 ? Number.POSITIVE_INFINITY : (progress / STEPS_SHARE) * axisMsOf(story);

function Verdicts(moment: Moment) {
  const { story, frame } = moment;
  const sites = new Set([...sitesOf(frame), ...story.verdicts.map(({ site }) => site)]);
  return (
    <div>
      <h3>What each site says of {story.from}</h3>
      <ul class="verdicts">
        {[...sites].map((site) => {
          const said = story.verdicts.findLast((one) => one.site === site);
          const isDue = (said?.atMs ?? story.steps[1]?.atMs ?? 0) <= playheadMsOf(moment);
          const [tone, word] =
            said === undefined ? (['quiet', 'not counted'] as const) : VERDICTS[said.verdict];
          return (
            <li key={site} class={isDue ? `due ${tone}` : ''}>
              <b>{site}</b>
              <span class="later">
                <State tone={tone}>{word}</State>
              </span>
              <span class="later muted small words">
                {errorText(said?.detail ?? 'The others decided without it.')}
              </span>
            </li>
          );
        })}
      </ul>
    </div>
  );
}

function shapeAt({ id, offset }: Candidate, { from, cause }: Story): Shape {
  return offset === null && (id !== from || cause === 'failure') ? 'gone' : 'slave';
}

/** The clients of each IDC above, the servers below, and each client's route to the master between them. */
function Stage(moment: Moment) {
  const { story, frame, progress } = moment;
  const idcs = idcNamesOf(frame);
  const spots = spotsOf(story.candidates, idcs);
  const old = spots.get(story.from ?? '');
  const next = story.state === 'moved' ? spots.get(story.to ?? '') : undefined;
  const chosenAt = Math.min(
    (STEPS_SHARE * (story.steps.at(-2)?.atMs ?? 0)) / axisMsOf(story),
    STEPS_SHARE - 0.15,
  );
  const travel = next === undefined ? 0 : clamped((progress - chosenAt) / (STEPS_SHARE - chosenAt));
  const swing = next === undefined ? 0 : clamped((progress - STEPS_SHARE) / (1 - STEPS_SHARE));
  const fromX = old?.x ?? next?.x;
  const toX = next?.x ?? old?.x;
  const isAlive = story.cause !== 'failure' || story.state === 'over';
  const why = choiceText(story);
  return (
    <div>
      <h3>{story.to === null ? 'Who could take over' : 'Who takes over'}</h3>
      <div class="stage">
        <IdcHeadings idcs={idcs.map((idc) => `clients in ${idc}`)} />
        {fromX !== undefined && toX !== undefined && (
          <svg class="routes" aria-hidden="true">
            {idcs.map((idc, at) => (
              <line
                key={idc}
                class={swing === 1 || (isAlive && next === undefined) ? '' : 'broken'}
                x1={percent((at + 0.5) / idcs.length)}
                y1={0}
                y2="100%"
                x2={percent(between(fromX, toX, swing))}
              />
            ))}
          </svg>
        )}
        <ul>
          {story.candidates.map((one) => {
            const { x = 0, width = 0 } = spots.get(one.id) ?? {};
            return (
              <li
                key={one.id}
                style={{ left: percent(x - width / 2), width: percent(width) }}
                title={one.detail}
              >
                <Mark shape={shapeAt(one, story)} />
                <b>{one.id}</b>
                <span class="muted">
                  {one.offset === null ? 'not read' : `offset ${offsetText(one.offset)}`}
                </span>
                {one.chosen && travel > 0 && <b class="tag leads">chosen</b>}
              </li>
            );
          })}
        </ul>
        {fromX !== undefined && toX !== undefined && (travel > 0 || isAlive) && (
          <span class="traveller" style={{ left: percent(between(fromX, toX, travel)) }}>
            <Mark shape="master" />
          </span>
        )}
      </div>
      {why !== null && <p class={travel > 0 || progress >= 1 ? 'why due' : 'why'}>{why}</p>}
    </div>
  );
}

/** Steps may fall into the same millisecond, so their labels are evenly spaced, each with a line to its time. */
function Timeline(moment: Moment & { readonly onProgress: (progress: number) => void }) {
  const { story, progress } = moment;
  const later = story.afterwards.filter(({ name }) => name !== 'syncSet').slice(0, AFTERWARDS_SHOWN);
  const steps = [...story.steps, ...later];
  const axisShare = story.steps.length / steps.length;
  const playheadMs = playheadMsOf(moment);
  const axisMs = axisMsOf(story);
  return (
    <div class="timeline">
      <div class="axis" style={{ width: percent(axisShare) }}>
        <input
          type="range"
          aria-label="Moment of the failover"
          aria-valuetext={spanText(Math.min(playheadMs, axisMs))}
          min={0}
          max={100}
          value={Math.round(100 * clamped(progress / STEPS_SHARE))}
          onInput={({ currentTarget: { valueAsNumber: at } }) =>
            moment.onProgress(at === 100 ? 1 : (at / 100) * STEPS_SHARE)
          }
        />
        <svg aria-hidden="true">
          <line class="rail" x1="0" x2="100%" y1="8" y2="8" />
          <line class="rail due" x1="0" x2={percent(clamped(playheadMs / axisMs))} y1="8" y2="8" />
          {story.steps.map(({ atMs }, at) => (
            <g key={at} class={atMs <= playheadMs ? 'due' : ''}>
              <line
                x1={percent(atMs / axisMs)}
                y1="8"
                x2={percent((at + 0.5) / story.steps.length)}
                y2="100%"
              />
              <circle cx={percent(atMs / axisMs)} cy="8" r="6" />
            </g>
          ))}
        </svg>
      </div>
      <ol>
        {steps.map(({ label, detail, atMs }, at) => (
          <li
            key={at}
            title={detail}
            class={at >= story.steps.length ? 'afterwards' : atMs <= playheadMs ? 'due' : ''}
          >
            <b>{label}</b> <span>{atMs === 0 ? '0 ms' : `+${spanText(atMs)}`}</span>
          </li>
        ))}
      </ol>
    </div>
  );
}

function usePlayback(story: Story, plays: boolean, onPlayed: () => void) {
  const progress = useSignal(plays && !prefersStillness.value ? 0 : 1);
  const request = useRef(0);
  const goTo = (share: number): void => {
    cancelAnimationFrame(request.current);
    progress.value = share;
  };
  const play = (): void => {
    const startMs = performance.now();
    const draw = (): void => {
      goTo(clamped((performance.now() - startMs) / PAGE_LIMITS.playbackMs));
      if (progress.value < 1) request.current = requestAnimationFrame(draw);
    };
    draw();
  };
  const isRunning = story.state === 'running';
  useEffect(() => {
    if (!plays || prefersStillness.value) return undefined;
    if (isRunning) {
      const timer = setTimeout(() => goTo(1), QUICK_MS);
      return () => clearTimeout(timer);
    }
    // If no master was moved, an operator may have to act, so show the end at once instead of replaying.
    if (story.state === 'moved') play();
    else goTo(1);
    onPlayed();
    return undefined;
  }, [story.state, plays]);
  useEffect(() => () => cancelAnimationFrame(request.current), []);
  return { progress: progress.value, play, goTo };
}

function speedText(story: Story): string {
  const times = (PAGE_LIMITS.playbackMs * STEPS_SHARE) / axisMsOf(story);
  if (times > 1.5) return `playing ${Math.round(times)} times slower`;
  return times < 0.67 ? `playing ${Math.round(1 / times)} times faster` : 'playing';
}

export function StoryView(props: {
  readonly story: Story;
  readonly frame: PulseFrame;
  readonly plays: boolean;
  readonly onPlayed?: () => void;
  /** Further buttons. */
  readonly children?: ComponentChildren;
}) {
  const { story, frame } = props;
  const { progress, play, goTo } = usePlayback(story, props.plays, props.onPlayed ?? (() => undefined));
  const moment = { story, frame, progress };
  const { conclusion, tookMs } = story;
  return (
    <section
      class="story"
      aria-label={`${story.title}: ${story.group}`}
      data-playing={progress < 1 || undefined}
    >
      <div class="story-head">
        <h2>
          {story.title}
          {tookMs !== null && story.to !== null && `: ${story.to} took over in ${spanText(tookMs)}`}
        </h2>
        <span class="muted small">
          {progress < 1 && tookMs !== null ? speedText(story) : <Time wallMs={story.startWallMs} />}
        </span>
        <div class="buttons">
          {story.state === 'moved' && (
            <button type="button" data-replay onClick={play}>
              Replay
            </button>
          )}
          {props.children}
        </div>
      </div>
      <div class="story-panels">
        {story.verdicts.length > 0 && <Verdicts {...moment} />}
        {story.candidates.length > 0 && <Stage {...moment} />}
      </div>
      {story.steps.length > 1 && <Timeline {...moment} onProgress={goTo} />}
      <div class={progress >= 1 ? 'conclusion due' : 'conclusion'}>
        <Callout tone={conclusion.tone} title={conclusion.text}>
          <p>{conclusion.detail}</p>
          {story.state === 'standing' &&
            commandsIn(conclusion.detail, [story.group]).map((line) => <Command key={line} line={line} />)}
        </Callout>
      </div>
    </section>
  );
}
