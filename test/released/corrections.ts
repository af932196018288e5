/** The results that a release got wrong, with the right ones. The fixtures stay as the release wrote them. */
import type { Answers } from './answers.ts';
import type { Asked } from './command-lines.ts';
import { readFixture } from './releases.ts';

/** RocketMQ's masters in each IDC of a release's fixture. Releases up to 0.4.0 left them out of the IDC's count. */
const UNCOUNTED_MASTERS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  '793f217': { 'idc-a': 2 },
  '1464884': { 'idc-a': 1 },
  '2e89f2db': { 'idc-a': 2, 'idc-b': 1 },
  fe927475: { 'idc-a': 2, 'idc-b': 1 },
  '3d037122': { 'idc-a': 2, 'idc-b': 1 },
};

type Status = { readonly body: { readonly idcs: { readonly name: string; masters: number }[] } };

/** What this build has to serve from the release's data directories. */
export function expectedAnswers(release: string): Answers {
  const answers = readFixture<Answers>(release, 'answers.json');
  for (const idc of (answers.http['/v1/status'] as Status).body.idcs)
    idc.masters += UNCOUNTED_MASTERS[release]?.[idc.name] ?? 0;
  return answers;
}

/** A command line of the last release, after the changelog's upgrade steps. */
export const upgradedLine = (line: string): string =>
  /^init .*--rocketmq/.test(line) ? `${line} --broker-ranges 10.1.7.0/24` : line;

/** What the last release's command lines ask differently today. It sent `unsafe` only in a second request, for older nodes' sake. */
export const CHANGED_REQUESTS: Readonly<Record<string, Asked>> = {
  'server resync orders-a orders-a-2 --unsafe': {
    method: 'POST',
    path: '/v1/groups/orders-a/replicas/orders-a-2/release?cluster=default&unsafe=true',
    body: null,
  },
};

/** The settings whose default is another than in the last release. The changelog names each. */
export const CHANGED_DEFAULTS = ['configuration.governance.probes.brokerSets: the default is "all"'];

/** The parts of the last release's interfaces that are gone. They served only older programs, and its manual shows none. */
export const WITHDRAWN = {
  openApi: ['POST /v1/sessions body.gaps: is gone', 'POST /v1/sessions answer.wantsGaps: is gone'],
  exports: ['. ConsumerInit .members', '. ConsumerOptions .members'],
};
