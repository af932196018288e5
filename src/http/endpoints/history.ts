/** Endpoints for the history: moves of masters, operators' changes, and the unreplicated writes of old masters. */

import { setImmediate as pause } from 'node:timers/promises';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { HistoryRecordAnswer } from '../../contract/history.ts';
import type { TailAnswer } from '../../contract/tails.ts';
import type { NodeApi } from '../../core/node/node-api.ts';
import { type GroupKey, keyParts } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { accepted, refused } from '../../core/primitives/refusal.ts';
import { type ParsedTail, TailParser } from '../../core/promotion/tail-commands.ts';
import { judgeFormerMasters, judgeRetained } from '../../core/promotion/unreplicated-writes.ts';
import { retainedOf } from '../../core/state/groups/restarts.ts';
import type { HistoryChange, HistoryRecord, KeptTail } from '../../core/state/state.ts';
import { keyOf, requireGroup, serve } from '../endpoint.ts';
import { scopeView } from './stops.ts';

const tailView = ({ cut, offset, ...tail }: KeptTail) => ({
  ...tail,
  cut: cut.toString(),
  offset: offset.toString(),
});

/** Converts a history record (a change of master, or a suspected failure that led to none) to its HTTP form. */
export const historyView = ({ tailsKept: _tailsKept, ...record }: HistoryRecord): HistoryRecordAnswer => ({
  ...record,
  ...keyParts(record.group),
  evidence: [...record.evidence],
  steps: [...record.steps],
  candidates: record.candidates.map((candidate) => ({
    ...candidate,
    offset: candidate.offset?.toString() ?? null,
  })),
  tail: record.tail === null ? null : tailView(record.tail),
  loss: {
    predictedBytes: record.loss.predictedBytes?.toString() ?? null,
    measuredBytes: record.loss.measuredBytes?.toString() ?? null,
  },
});

export const historyList = serve(ENDPOINTS.historyList, ({ query, ports: { nodeApi } }) => {
  const state = nodeApi.state();
  const { group } = query;
  if (group === undefined)
    return accepted({ records: state.history.slice(-query.limit).reverse().map(historyView) });
  const key = keyOf(query, group);
  const records = state.history.filter((record) => record.group === key);
  // Records outlive a removed group, so only a name with neither a group nor records is refused.
  const known = records.length > 0 ? accepted(null) : requireGroup(state, key);
  if (!known.ok) return known;
  return accepted({ records: records.slice(-query.limit).reverse().map(historyView) });
});

const RELEASED_CHANGES = ENDPOINTS.changeList.answer.shape.changes.element.shape.change.options;

function changeView({ change }: HistoryChange) {
  const released = RELEASED_CHANGES.find((one) => one === change);
  return released === undefined ? ({ change: 'groupSet', kind: change } as const) : { change: released };
}

export const changeList = serve(ENDPOINTS.changeList, ({ query, ports: { nodeApi } }) =>
  accepted({
    changes: nodeApi
      .state()
      .changes.slice(-query.limit)
      .reverse()
      .map((change) => ({ ...change, ...changeView(change), scope: scopeView(change.scope) })),
  }),
);

export const historyGet = serve(ENDPOINTS.historyGet, ({ parameters, ports: { nodeApi } }) => {
  const record = nodeApi.state().history.find(({ id }) => id === parameters.id);
  return record === undefined
    ? refused(
        'unknownRecord',
        `No record ${parameters.id} is kept; \`pollux history list\` shows those that are.`,
        {
          field: 'id',
        },
      )
    : accepted(historyView(record));
});

/** Parses a file of an old master's unreplicated writes in small steps, so that it does not delay consensus. */
async function firstCommands(bytes: Uint8Array, limit: number): Promise<ParsedTail> {
  const parser = new TailParser(bytes, { commands: limit, bytes: LIMITS.tailBytesShown });
  while (!parser.advance(LIMITS.tailBytesParsedAtOnce)) await pause();
  return parser.result();
}

function findingsOf(nodeApi: NodeApi, key: GroupKey): NonNullable<TailAnswer['findings']> {
  const state = nodeApi.state();
  const group = state.groups.get(key);
  if (group === undefined) return [];
  const { reportOf } = nodeApi.figures();
  const ofRetained = retainedOf(group).map((id) => judgeRetained(state, group, id, reportOf(key, id)));
  const ofFormerMasters = judgeFormerMasters(state, group).slice(0, LIMITS.formerMastersShown);
  return [
    ...ofRetained.map((finding) => ({ ...finding, retained: true })),
    ...ofFormerMasters.map((finding) => ({ ...finding, retained: false })),
  ];
}

/**
 * Lists the saved unreplicated writes of a group's old masters. Every node can list the files, but only the node that
 * has a file can show the commands in it.
 */
export const tailGet = serve(ENDPOINTS.tailGet, async ({ parameters, query, ports }) => {
  const { nodeApi, tails, nodes } = ports;
  const state = nodeApi.state();
  const key = keyOf(query, parameters.group);
  const kept = state.history
    .filter((record) => record.group === key)
    .flatMap(({ id, epoch, tail }) => (tail === null ? [] : [{ recordId: id, epoch, tail }]))
    .reverse();
  const known = kept.length > 0 ? accepted(null) : requireGroup(state, key);
  if (!known.ok) return known;
  const listed = kept.map(({ recordId, epoch, tail }) => ({ recordId, epoch, ...tailView(tail) }));
  const overview = { tails: listed, findings: findingsOf(nodeApi, key) };
  const wanted = kept.find(({ epoch }) => query.epoch === undefined || epoch === query.epoch);
  if (wanted === undefined) {
    if (query.epoch === undefined) return accepted({ ...overview, shown: null });
    const details = overview.findings.flatMap(({ epoch, detail }) => (epoch === query.epoch ? detail : []));
    return refused(
      'unknownRecord',
      [`No unreplicated writes were saved from the failover to epoch ${query.epoch}.`, ...details].join(' '),
      {
        field: 'epoch',
        expected: kept.map(({ epoch }) => epoch).join(', ') || 'none is kept',
      },
    );
  }
  const { epoch, tail } = wanted;
  const bytes = await tails(tail.file);
  const parsed = bytes === null ? null : await firstCommands(bytes, query.limit);
  const shown = {
    epoch,
    here: bytes !== null,
    gone: bytes === null && tail.node === nodeApi.status().node,
    keeperUrl: nodes().find(({ name }) => name === tail.node)?.httpUrl ?? null,
    commands: (parsed?.commands ?? []).map((command) => [...command]),
    commandsLeft: parsed?.commandsLeft ?? 0,
  };
  return accepted({ ...overview, shown });
});
