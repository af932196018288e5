/** What a failure would cost now. The question is part of the URL, and asking changes nothing. */

import type { FAILURE_KINDS } from '../../contract/choices.ts';
import type { PulseFrame } from '../../contract/pulse.ts';
import type { GroupForecastAnswer, KafkaForecast, WhatIfAnswer } from '../../contract/what-if.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import { FORECAST_OUTCOMES, forecastLossText, mayLose, partitionsText } from '../../reports/forecast.ts';
import { linkTo } from '../../reports/places.ts';
import { sitesOf } from '../groups.ts';
import { PAGE_LIMITS } from '../limits.ts';
import { changeQuery, place, queryValue } from '../navigation.ts';
import {
  Bar,
  Callout,
  Card,
  Command,
  Empty,
  Figures,
  GroupLink,
  Loaded,
  PageHead,
  Select,
  State,
  Table,
  TextField,
} from '../parts/basics.tsx';
import { useAnswer } from '../tier/hooks.ts';
import { bytesText, capitalized, listed, rateText, spanText, toneOfLevel, UNKNOWN } from '../words.ts';

type Failure = (typeof FAILURE_KINDS)[number];

const FAILURES: readonly (readonly [Failure, string])[] = [
  ['lost', 'is lost'],
  ['frozen', 'freezes'],
  ['diskFull', 'has a full disk'],
  ['lagging', 'lags'],
  ['linkCut', 'loses its link to…'],
  ['dnsGone', 'DNS is gone'],
];

const TONES = { good: 'ok', warning: 'quiet', bad: 'critical' } as const;

export function Outcome({ forecast }: { readonly forecast: GroupForecastAnswer }) {
  const { outcome, nextMaster, loss, degraded } = forecast;
  const words = FORECAST_OUTCOMES[outcome];
  const tone = TONES[words.tone];
  const isWeaker = tone === 'ok' && (degraded || mayLose(loss));
  return (
    <State tone={isWeaker ? 'warning' : tone}>
      {capitalized(words.text)}
      {outcome === 'failsOver' && nextMaster !== null && ` to ${nextMaster.id}`}
      {isWeaker && (mayLose(loss) ? ', may lose writes' : ', less protected')}
    </State>
  );
}

function GroupForecasts({ answer: { groups, leftOut, longestPauseMs } }: { readonly answer: WhatIfAnswer }) {
  if (groups.length === 0) return <Empty>No group would notice.</Empty>;
  return (
    <>
      <Table
        headings={['Group', 'What happens', 'Order>', 'Without writes', 'Lost at worst']}
        rows={groups.map((one) => ({
          key: `${one.cluster}/${one.group}`,
          cells: [
            <GroupLink cluster={one.cluster} name={one.group} isRow />,
            <>
              <Outcome forecast={one} />
              <span class="muted small block words">
                {one.detail} {one.race?.detail}
              </span>
              {one.command !== null && <Command line={one.command} />}
            </>,
            one.order ?? UNKNOWN,
            one.pauseMs === null ? (
              one.outcome === 'unknown' ? (
                UNKNOWN
              ) : (
                'until somebody acts'
              )
            ) : (
              <>
                about {spanText(one.pauseMs)}
                <Bar share={one.pauseMs / Math.max(longestPauseMs ?? 0, one.pauseMs, 1)} />
              </>
            ),
            forecastLossText(one.loss),
          ],
        }))}
      />
      {leftOut > 0 && <Empty>And {counted(leftOut, 'more group')}. The command below lists them.</Empty>}
    </>
  );
}

function KafkaTopics({ forecast: { name, topics, leftOut, quorum } }: { readonly forecast: KafkaForecast }) {
  const rows = topics.map(({ topic, outcome, detail, partitions, unwritable, unreadable }) => ({
    key: topic,
    cells: [
      topic,
      <>
        <State tone={TONES[FORECAST_OUTCOMES[outcome].tone]}>
          {capitalized(FORECAST_OUTCOMES[outcome].text)}
        </State>
        <span class="muted small block words">{detail}</span>
      </>,
      partitionsText(unwritable, partitions),
      partitionsText(unreadable, partitions),
    ],
  }));
  return (
    <Card title={`Kafka cluster ${name}`}>
      {rows.length === 0 ? (
        <Empty>No topic would notice.</Empty>
      ) : (
        <Table headings={['Topic', 'What happens', 'Partitions without writes', 'Unreadable']} rows={rows} />
      )}
      {leftOut > 0 && <Empty>And {counted(leftOut, 'more topic')}. The command below lists them.</Empty>}
      <p class="muted small">{quorum.detail}</p>
    </Card>
  );
}

const CARRIES = openTable(
  {
    yes: ['ok', 'It can carry that'],
    no: ['critical', 'It cannot carry that'],
    unknown: ['quiet', 'Not known whether it can carry that'],
  },
  (value) => ['warning', value],
);

function Load({ load }: { readonly load: WhatIfAnswer['idcs'][number] }) {
  const capacity = load.declaredBytesPerSecond ?? load.provenBytesPerSecond;
  const top = Math.max(capacity ?? 0, load.bytesPerSecondAfter ?? 0, 1);
  const [tone, text] = CARRIES[load.carries];
  return (
    <Card title={`${load.idc} afterwards`} aside={<State tone={tone}>{text}</State>}>
      <p>
        <span class="big">{rateText(load.bytesPerSecondAfter)}</span> on{' '}
        {counted(load.mastersAfter, 'master')}; now {rateText(load.bytesPerSecond)} on {load.masters}
      </p>
      {capacity !== null && <Bar share={(load.bytesPerSecondAfter ?? 0) / top} mark={capacity / top} />}
      <p class="muted small">{load.detail}</p>
    </Card>
  );
}

function Forecast({ answer }: { readonly answer: WhatIfAnswer }) {
  const { counts, tier, loss } = answer;
  const stuck = counts.blocked + counts.staysDown;
  return (
    <>
      <div class="verdict">
        <Callout tone={toneOfLevel(answer.level)} title={answer.verdict} />
      </div>
      <Figures
        figures={[
          [
            'Fail over by themselves',
            counted(counts.failsOver, 'group'),
            stuck > 0 ? `${stuck} would take no writes` : 'none would stay stalled',
          ],
          [
            'Longest pause',
            answer.longestPauseMs === null ? 'None' : `about ${spanText(answer.longestPauseMs)}`,
            'of the groups that recover by themselves',
          ],
          [
            'Lost at worst',
            loss.groups === 0 ? 'Nothing' : loss.bytes === null ? 'Not known' : bytesText(loss.bytes),
            loss.groups === 0 ? 'of acknowledged writes' : `in ${counted(loss.groups, 'group')}`,
          ],
          ['Leads afterwards', listed(tier.nextLeaders).replace(' and ', ' or ') || 'Nobody', tier.detail],
        ]}
      />
      <Card title="Groups">
        <GroupForecasts answer={answer} />
      </Card>
      {answer.kafka?.map((one) => (
        <KafkaTopics key={`${one.cluster}/${one.name}`} forecast={one} />
      ))}
      <div class="pair">
        {answer.idcs.map((load) => (
          <Load key={load.idc} load={load} />
        ))}
      </div>
      {answer.notes.length > 0 && (
        <Card title="What this rests on">
          <ul class="plan">
            {answer.notes.map((note) => (
              <li key={note}>{note}</li>
            ))}
          </ul>
        </Card>
      )}
      <Command line={answer.question.command} />
    </>
  );
}

export function WhatIf({ frame }: { readonly frame: PulseFrame }) {
  const sites = sitesOf(frame);
  const [failure = 'lost'] = FAILURES.find(([kind]) => kind === queryValue('failure')) ?? [];
  const typed = place.value.query.size === 0 ? (sites[0] ?? '') : queryValue('target');
  const target = typed.trim();
  const peers = sites.filter((site) => site !== target);
  const peer = peers.find((site) => site === queryValue('peer')) ?? peers.at(-1);
  const query = {
    failure,
    limit: String(PAGE_LIMITS.listRows),
    cluster: queryValue('cluster') || undefined,
    target: failure === 'dnsGone' ? undefined : target,
    peer: failure === 'linkCut' ? peer : undefined,
  };
  const answer = useAnswer('whatIf', query.target === '' ? null : { query }, {
    everySeconds: 5,
    keepsLast: true,
  });
  const ask = (change: Record<string, string>): void => changeQuery({ failure, target: typed, ...change });
  const common = [
    ...sites.map((site) => [`${site} is lost`, { target: site }] as const),
    ['the leader is lost', { target: 'leader' }],
    ['the IDCs are cut apart', { failure: 'linkCut', target: sites[0] ?? '', peer: sites.at(-1) ?? '' }],
    ['DNS is gone', { failure: 'dnsGone' }],
  ] as const;
  return (
    <>
      <PageHead title="What if" about="What a failure would cost at this moment. Asking changes nothing." />
      <div class="buttons">
        {common.map(([text, question]) => (
          <a key={text} class="button" href={linkTo(['what-if'], question)}>
            {text}
          </a>
        ))}
      </div>
      <div class="fields">
        {failure !== 'dnsGone' && (
          <TextField
            label="Site, node, group or server"
            value={typed}
            onText={(text) => ask({ target: text, cluster: '' })}
          />
        )}
        <Select
          label="Failure"
          value={failure}
          choices={FAILURES}
          onChoice={(kind) => ask({ failure: kind })}
        />
        {failure === 'linkCut' && (
          <Select
            label="Other end"
            value={peer ?? ''}
            choices={peers.map((site) => [site, site])}
            onChoice={(site) => ask({ peer: site })}
          />
        )}
      </div>
      {query.target === '' ? (
        <Empty>Name what fails.</Empty>
      ) : (
        <Loaded answer={answer}>{(value) => <Forecast answer={value} />}</Loaded>
      )}
    </>
  );
}
