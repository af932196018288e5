/** Mistakes in what the tier tells its operator, in the order of the four rules that `oracles/alerts.ts` checks. */
import type { Mutant } from './mutant.ts';

export const ALERT_MUTANTS: readonly Mutant[] = [
  {
    name: 'take-a-warning-for-the-alert-about-an-outage',
    profile: 'outages',
    file: 'src/core/alerts/outages.ts',
    find: 'stopsWrites === true',
    replace: "stopsWrites === true || name === 'held'",
  },
  {
    name: 'leave-every-page-to-the-leader',
    profile: 'outages',
    file: 'src/governance/paging/standby-pager.ts',
    find: 'this.#overdueCalls(view, now)',
    replace: '[]',
  },
  {
    name: 'file-a-second-outage-beneath-the-lost-idc',
    profile: 'outages',
    file: 'src/core/node/lost-idcs.ts',
    find: 'this.#reported.get(idc)?.isReported(key) !== true',
    replace: 'false',
  },
  {
    name: 'page-nobody-for-the-clients-beyond-a-cut-line',
    profile: 'outages',
    file: 'src/core/node/idc-partition.ts',
    find: 'watch.score === SCORE.raises',
    replace: 'false',
  },
  {
    name: 'let-a-return-wait-without-an-alert',
    profile: 'outages',
    file: 'src/core/site-moves/stalled-rows.ts',
    find: '.slice(0, 1)',
    replace: '.slice(0, 0)',
  },
  {
    name: 'refuse-the-way-out-of-a-stalled-move',
    profile: 'outages',
    file: 'src/core/failover/redis/declare.ts',
    find: 'request.unsafe || overrulesPriority(',
    replace: 'overrulesPriority(',
  },
  {
    name: 'keep-the-alert-about-an-outage-that-has-ended',
    profile: 'outages',
    file: 'src/core/node/outage-watch.ts',
    find: 'isOut ? passedMs : -passedMs',
    replace: 'isOut ? passedMs : 0',
  },
  {
    name: 'forget-a-page-in-a-restart',
    profile: 'outages',
    file: 'src/governance/paging/own-pages.ts',
    find: 'saved?.pages ?? []',
    replace: '[]',
  },
  {
    name: 'page-twice-for-one-outage',
    profile: 'outages',
    file: 'src/core/alerts/outages.ts',
    find: 'stopsWrites === true',
    replace: "stopsWrites === true && name !== 'shortage'",
  },
  {
    name: 'page-for-a-consequence-of-a-lost-idc',
    profile: 'outages',
    file: 'src/core/alerts/consequences.ts',
    find: "'wouldHave',\n  'shortage',",
    replace: "'wouldHave',",
  },
  {
    name: 'page-for-each-group-that-a-cut-line-blocks',
    profile: 'outages',
    file: 'src/core/node/lost-idcs.ts',
    find: 'return this.#otherCauseOf(alert);',
    replace: 'return undefined;',
  },
];
