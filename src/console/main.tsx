/** The layout of every page: navigation, the headline, and what the page says about its own connection. */

import { computed, effect } from '@preact/signals';
import { render } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import type { PulseFrame } from '../contract/pulse.ts';
import { linkTo } from '../reports/places.ts';
import { headlineOf } from './headline.ts';
import { listenToKeys } from './keyboard.ts';
import { dialog, followAddress, openDialog, place, SECTIONS, SIDES, side, sideOfRole } from './navigation.ts';
import { Alerts } from './pages/alerts.tsx';
import { Application } from './pages/application.tsx';
import { ApplicationFile, NewApplication } from './pages/application-form.tsx';
import { Applications } from './pages/applications.tsx';
import { Consumers, Flow } from './pages/consumers.tsx';
import { DeadLetters } from './pages/dead-letters.tsx';
import { Drills } from './pages/drills.tsx';
import { Failover, Failovers } from './pages/failovers.tsx';
import { Group } from './pages/group.tsx';
import { Groups } from './pages/groups.tsx';
import { Inspection } from './pages/inspection.tsx';
import { Messages } from './pages/messages.tsx';
import { Now } from './pages/now.tsx';
import { Report } from './pages/report.tsx';
import { Requests } from './pages/requests.tsx';
import { RocketmqTopic, Topic, Topics } from './pages/topics.tsx';
import { Unowned } from './pages/unowned.tsx';
import { WhatIf } from './pages/what-if.tsx';
import { Empty, PageHead, Sign, TONE_PATHS } from './parts/basics.tsx';
import { Keys, Search } from './parts/search.tsx';
import { AccountButton, SignInPage, signIn, WRONG_TOKEN } from './parts/sign-in.tsx';
import { switchTheme, switchZone, theme, zone } from './preferences.ts';
import {
  departure,
  frame,
  isStale,
  lockedOut,
  nowWallMs,
  origin,
  silentMs,
  stories,
  token,
} from './tier/store.ts';
import { stream } from './tier/stream.ts';
import { keepNamesWhole } from './whole-names.tsx';
import { type Tone, timeText } from './words.ts';

const headline = computed(() =>
  headlineOf({
    frame: frame.value,
    silentMs: silentMs.value,
    stories: stories.value,
    isForTeam: sideOfRole.value === 'team',
  }),
);
const spoken = computed(() => (lockedOut.value === null ? headline.value.text : 'Sign in'));
const pathKey = computed(() => linkTo(place.value.path));

const open = { search: () => openDialog(<Search />), keys: () => openDialog(<Keys />) };

function Page({ now }: { readonly now: PulseFrame }) {
  const [section = '', first, second, third, fourth] = place.value.path;
  const named = first === undefined || second === undefined ? null : { cluster: first, name: second };
  switch (section) {
    case '':
      return <Now frame={now} />;
    case 'groups':
      return named === null ? <Groups frame={now} /> : <Group name={named} frame={now} />;
    case 'failovers':
      return first === undefined || second === undefined ? (
        <Failovers />
      ) : (
        <Failover source={first} id={second} frame={now} />
      );
    case 'drills':
      return first === undefined ? <Drills frame={now} /> : <Report id={first} frame={now} />;
    case 'what-if':
      return <WhatIf frame={now} />;
    case 'applications':
      if (named === null) return first === 'new' ? <NewApplication frame={now} /> : <Applications />;
      return third === 'file' ? <ApplicationFile name={named} frame={now} /> : <Application name={named} />;
    case 'topics':
      if (named !== null) return <Topic topic={named} frame={now} />;
      return first === undefined ? <Topics frame={now} /> : <RocketmqTopic topic={first} frame={now} />;
    case 'consumers': {
      if (named === null || third === undefined) return <Consumers />;
      const name = { cluster: named.cluster, topic: named.name, consumerGroup: third };
      return fourth === 'dead-letters' ? <DeadLetters name={name} /> : <Flow name={name} frame={now} />;
    }
    case 'requests':
      return <Requests />;
    case 'unowned':
      return <Unowned />;
    case 'messages':
      return <Messages />;
    case 'inspection':
      return <Inspection frame={now} />;
    case 'alerts':
      return <Alerts frame={now} />;
    default:
      return (
        <>
          <PageHead title="No such page" />
          <Empty>
            The link names a page that this console does not have.{' '}
            <a href={linkTo([])}>Go to the home page</a>
          </Empty>
        </>
      );
  }
}

function Bar() {
  const [section = ''] = place.value.path;
  const alerts = frame.value?.sums.alerts ?? 0;
  return (
    <header class="top">
      <a class="brand" href={linkTo([])}>
        <svg viewBox="0 0 32 20" aria-hidden="true">
          <circle cx="9" cy="10" r="8" fill="currentColor" />
          <circle cx="25" cy="10" r="5" fill="none" stroke="currentColor" stroke-width="3" />
        </svg>
        pollux
      </a>
      <nav class="sides" aria-label="Sides">
        {Object.entries(SIDES).map(([key, { name, home }]) => (
          <a key={key} href={linkTo([home])} aria-current={key === side.value || undefined}>
            {name}
          </a>
        ))}
      </nav>
      <nav aria-label="Pages">
        {SECTIONS.filter((one) => (one.side ?? side.value) === side.value).map(({ path, name }) => (
          <a key={path} href={linkTo([path])} aria-current={path === section ? 'page' : undefined}>
            {name}
            {path === 'alerts' && alerts > 0 && <b class="count">{alerts}</b>}
          </a>
        ))}
      </nav>
      <div class="tools">
        {lockedOut.value === null && <AccountButton />}
        <button type="button" aria-label="Search" onClick={open.search}>
          Search <kbd>/</kbd>
        </button>
        <button
          type="button"
          class="plain clock"
          title="Switch between UTC and local time"
          onClick={switchZone}
        >
          {timeText(nowWallMs.value, zone.value).slice(11)} {zone.value === 'utc' ? 'UTC' : 'local'}
        </button>
        <button type="button" class="plain" aria-label="Switch between light and dark" onClick={switchTheme}>
          <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
            <circle cx="8" cy="8" r="6.5" fill="none" stroke="currentColor" stroke-width="1.5" />
            <path d="M8 1.5a6.5 6.5 0 0 1 0 13z" fill="currentColor" />
          </svg>
        </button>
        <button type="button" class="plain wide-only" aria-label="Keys" onClick={open.keys}>
          ?
        </button>
      </div>
    </header>
  );
}

/** The sentence that sums up the overall health. It is large on the home page, and a strip on every other page. */
function Headline() {
  const { tone, text, detail, link } = headline.value;
  const isHome = place.value.path.length === 0;
  const Sentence = isHome ? 'h1' : 'strong';
  return (
    <section class={`headline ${tone}${isHome ? '' : ' slim'}`} aria-label="State of the tier">
      <Sign tone={tone} />
      <div>
        <Sentence>{text}</Sentence>
        <p>
          <span>{detail}</span>{' '}
          {link !== undefined && !pathKey.value.startsWith(link.href) && <a href={link.href}>{link.text}</a>}
        </p>
      </div>
    </section>
  );
}

function Departure() {
  const dismiss = (): void => {
    departure.value = null;
  };
  return (
    <div role="status">
      {departure.value !== null && silentMs.value === null && (
        <div class="notice">
          <span>
            <b>
              {departure.value.node} {departure.value.why}.
            </b>{' '}
            This page goes on at {frame.value?.node}.{' '}
            {origin.value !== location.origin && (
              <a href={`${origin.value}/${location.hash}`}>Open it there before you reload</a>
            )}
          </span>
          <button type="button" class="plain" onClick={dismiss}>
            Dismiss
          </button>
        </div>
      )}
    </div>
  );
}

function Main() {
  const main = useRef<HTMLElement>(null);
  const shownKey = useRef(pathKey.value);
  useEffect(() => {
    if (shownKey.current === pathKey.value) return;
    shownKey.current = pathKey.value;
    // Scroll and move the focus to the top, as the browser does when it loads a new page.
    scrollTo(0, 0);
    main.current?.focus({ preventScroll: true });
  }, [pathKey.value]);
  return (
    <main ref={main} tabIndex={-1}>
      {lockedOut.value === null && <Headline />}
      <div class="page">
        <Departure />
        <div key={pathKey.value} class={isStale.value ? 'flow stale' : 'flow'}>
          {frame.value !== null && <Page now={frame.value} />}
          {lockedOut.value !== null && <SignInPage />}
        </div>
      </div>
      <div class="unseen" aria-live="polite">
        {spoken}
      </div>
    </main>
  );
}

const Overlay = () => dialog.value;

const ICON_COLOURS: Record<Tone, string> = {
  ok: '#14805e',
  busy: '#2563c9',
  warning: '#d98a00',
  critical: '#d92d20',
  quiet: '#6b7585',
};

/**
 * Shows the overall health in the browser tab's title and icon. The icon is a data URL, because the node that served
 * the page may be down.
 */
function showInTab(): void {
  const tone = computed(() => headline.value.tone);
  effect(() => {
    const [section, ...names] = place.value.path;
    const page =
      section === undefined
        ? undefined
        : (names.at(-1) ?? SECTIONS.find(({ path }) => path === section)?.name);
    const parts = tone.value === 'ok' ? [page, spoken.value] : [spoken.value, page];
    document.title = [...parts, 'pollux'].filter(Boolean).join(' · ');
  });
  effect(() => {
    const [outline, sign] = TONE_PATHS[tone.value];
    const paths = `<path d="${outline}" fill="${ICON_COLOURS[tone.value]}"/><path d="${sign}" fill="none" stroke="#fff" stroke-width="3" stroke-linecap="round"/>`;
    const svg = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 24 24">${paths}</svg>`;
    document
      .querySelector('link[rel=icon]')
      ?.setAttribute('href', `data:image/svg+xml,${encodeURIComponent(svg)}`);
  });
}

effect(() => document.documentElement.setAttribute('data-theme', theme.value));
showInTab();
followAddress();
listenToKeys(open);
stream.start();
void signIn(token.peek()).then((failure) => (failure === WRONG_TOKEN ? signIn(null) : null));
keepNamesWhole();
render(
  <>
    <Bar />
    <Main />
    <Overlay />
  </>,
  document.body,
);
