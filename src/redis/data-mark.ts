/**
 * The data mark records which group a data set belongs to. It is a Redis function library with one empty function,
 * whose description names the pollux installation (tier) and the group. If a server boots from an AOF after its
 * configuration file was replaced, nothing else proves which group its data belongs to. A library is replicated and
 * saved as keys are, but `SCAN`, `DBSIZE`, eviction and `FLUSHALL` do not touch it.
 *
 * A failure to write the mark never fails an action. Without the mark, such a server waits for an operator.
 */
import type { ActionContext } from './actions/context.ts';
import type { ControlConnection } from './control-connection.ts';
import { type ActionStep, taken } from './outcome.ts';

export const DATA_MARK_LIBRARY = 'pollux_mark';

type DataMark = { readonly tierId: string; readonly group: string };

const libraryOf = ({ tierId, group }: DataMark): string =>
  `#!lua name=${DATA_MARK_LIBRARY}\n` +
  `redis.register_function{function_name='${DATA_MARK_LIBRARY}', callback=function() end, flags={'no-writes'}, ` +
  `description=${JSON.stringify(`group ${group} of tier ${tierId}`)}}`;

export async function readDataMark(session: ControlConnection): Promise<ActionStep<DataMark | null>> {
  const listed = await session.ask(['FUNCTION', 'LIST', 'LIBRARYNAME', DATA_MARK_LIBRARY]);
  if (!listed.ok) return listed;
  const [, group, tierId] =
    /"group (\S{1,300}) of tier ([^"]{1,300})"/.exec(JSON.stringify(listed.value)) ?? [];
  return taken(group === undefined || tierId === undefined ? null : { group, tierId });
}

/**
 * Loads the library that names the data's group on a master. If the master refuses writes now, the next grant or
 * check tries again.
 */
export async function markData({ target: { tier, group }, session: open }: ActionContext): Promise<void> {
  if (tier === undefined) return;
  const session = await open();
  if (!session.ok) return;
  const mark = await readDataMark(session.value);
  if (!mark.ok || (mark.value?.tierId === tier.id && mark.value.group === group)) return;
  await session.value.ask(['FUNCTION', 'LOAD', 'REPLACE', libraryOf({ tierId: tier.id, group })]);
}

/**
 * Deletes the library that names the data's group, on a master that pollux stops managing. Replication carries the
 * deletion to its slaves.
 */
export async function unmarkData(context: ActionContext): Promise<void> {
  if (context.target.tier === undefined) return;
  const session = await context.session();
  if (!session.ok) return;
  const report = await session.value.report();
  if (!report.ok || report.value.role !== 'master') return;
  // Its slaves may be released already, and `min-replicas-to-write` would then refuse the deletion.
  await session.value.ask(['CONFIG', 'SET', 'min-replicas-to-write', '0']);
  await session.value.ask(['FUNCTION', 'DELETE', DATA_MARK_LIBRARY]);
}
