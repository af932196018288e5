/** Which member reads which queue. Each IDC has a colour and a letter, and a queue that nobody reads is a hole. */
import type { ComponentChildren } from 'preact';
import type { FlowDetailAnswer } from '../../contract/flows.ts';
import { CAUSE_WORDS, CAUSES, causeWords } from '../../core/primitives/backlog-causes.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { CAUSE_TONES, membersOf } from '../flows.ts';
import { PAGE_LIMITS } from '../limits.ts';
import { GroupLink, Sign } from './basics.tsx';
import { pageOf } from './filters.tsx';

/** The number of `.idc-N` classes in the style sheet. Further IDCs repeat the colours, but not the letters. */
const IDC_COLOURS = 4;

function IdcMark({ idc, idcs }: { readonly idc: string | null; readonly idcs: readonly string[] }) {
  const at = idc === null ? -1 : idcs.indexOf(idc);
  const name = idc ?? 'unknown IDC';
  return (
    <span class={at < 0 ? 'cell' : `cell idc-${at % IDC_COLOURS}`} role="img" aria-label={name} title={name}>
      {at < 0 ? '?' : String.fromCharCode('A'.charCodeAt(0) + at)}
    </span>
  );
}

const Hole = () => (
  <span class="cell hole" role="img" aria-label="no reader">
    !
  </span>
);

type Props = { readonly flow: FlowDetailAnswer; readonly idcs: readonly string[] };

function Grid({ flow: { cluster, queues, members }, idcs }: Props) {
  const groups = [...new Map(queues.map(({ group, idc }) => [group, idc]))];
  const keyOf = ({ group, queue }: (typeof queues)[number]): string => `${group}/${queue}`;
  const cellsOf = (content: (readers: (typeof queues)[number]['readers']) => ComponentChildren) =>
    queues.map((queue) => (
      <td key={keyOf(queue)} class={queue.readers?.length === 0 ? 'unread' : ''}>
        {content(queue.readers)}
      </td>
    ));
  const rows = pageOf(membersOf({ queues, members }), 'members', PAGE_LIMITS.gridMembers);
  return (
    <>
      <section class="grid-box" aria-label="Queues by members">
        <table class="grid">
          <thead>
            <tr>
              <th scope="col" rowSpan={2}>
                Member
              </th>
              {groups.map(([name, idc]) => (
                <th key={name} scope="colgroup" colSpan={queues.filter(({ group }) => group === name).length}>
                  <IdcMark idc={idc} idcs={idcs} /> <GroupLink cluster={cluster} name={name} />
                </th>
              ))}
            </tr>
            <tr>
              {queues.map((queue) => (
                <th key={keyOf(queue)} scope="col" class="number">
                  {queue.queue}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.shown.map(({ member, idc }) => (
              <tr key={member}>
                <th scope="row">
                  {member} <span class="muted small">{idc}</span>
                </th>
                {cellsOf(
                  (readers) =>
                    readers?.some((one) => one.member === member) && <IdcMark idc={idc} idcs={idcs} />,
                )}
              </tr>
            ))}
            {queues.some(({ readers }) => readers?.length === 0) && (
              <tr>
                <th scope="row">
                  <b>Nobody</b>
                </th>
                {cellsOf((readers) => readers?.length === 0 && <Hole />)}
              </tr>
            )}
            <tr>
              <th scope="row" class="muted">
                Cause
              </th>
              {queues.map((queue) => (
                <td key={keyOf(queue)} title={causeWords(queue)}>
                  <Sign tone={CAUSE_TONES[queue.cause]} />
                  <span class="unseen">{causeWords(queue)}</span>
                </td>
              ))}
            </tr>
          </tbody>
        </table>
      </section>
      {rows.pager}
    </>
  );
}

export function QueueGrid({ flow, idcs }: Props) {
  const { shown, pager } = pageOf(flow.queues, 'columns', PAGE_LIMITS.gridQueues);
  const unknown = flow.queues.filter(({ readers }) => readers === null).length;
  return (
    <>
      <Grid flow={{ ...flow, queues: shown }} idcs={idcs} />
      {unknown > 0 && <p class="muted">The readers of {counted(unknown, 'queue')} are not known.</p>}
      {pager}
      <ul class="legend near">
        {idcs.map((idc) => (
          <li key={idc}>
            <IdcMark idc={idc} idcs={idcs} /> in {idc}
          </li>
        ))}
        {[...shown, ...membersOf(flow)].some(({ idc }) => idc === null || !idcs.includes(idc)) && (
          <li>
            <IdcMark idc={null} idcs={idcs} /> in no known IDC
          </li>
        )}
        <li>
          <Hole /> no reader
        </li>
        {CAUSES.filter((cause) => shown.some((queue) => queue.cause === cause)).map((cause) => (
          <li key={cause}>
            <Sign tone={CAUSE_TONES[cause]} /> {CAUSE_WORDS[cause]}
          </li>
        ))}
      </ul>
    </>
  );
}
