/** The commands that add and end silences, and that keep the queue of webhook calls. */
import { z } from 'zod';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import type { MutableMetadata } from '../state.ts';
import { type Replicated, recordIdSchema, textSchema, wallMsSchema } from '../state-parts.ts';
import { addChange } from '../tier/history.ts';
import { NOTIFICATION_LIMITS, noticedAlertSchema, type Silence, silenceSchema } from './notifications.ts';

function scopeText({ application, alert, topic, consumerGroup }: Silence): string {
  const parts = Object.entries({ application, alert, topic, 'consumer group': consumerGroup });
  return parts.flatMap(([kind, name]) => (name === undefined ? [] : `${kind} ${name}`)).join(', ');
}

/** Replaces a silence of the same scope, so that a repeated request changes its end. Also deletes expired silences. */
const addSchema = z.strictObject({ type: z.literal('silence.add'), silence: silenceSchema });

function add(store: MutableMetadata, { silence }: Replicated<typeof addSchema>): Result<null> {
  const { application, by, reason, sinceWallMs: wallMs, untilWallMs } = silence;
  const scope = scopeText(silence);
  const isObsolete = (one: Silence): boolean =>
    one.untilWallMs <= wallMs || (one.application === application && scopeText(one) === scope);
  const all = [...store.silences.values()];
  const kept = all.filter((one) => !isObsolete(one));
  const { silences, silencesPerApplication } = NOTIFICATION_LIMITS;
  if (
    kept.length >= silences ||
    kept.filter((one) => one.application === application).length >= silencesPerApplication
  ) {
    const limits = `An application has at most ${silencesPerApplication} silences, and a tier ${silences}.`;
    return refused('limitReached', `${limits} \`pollux silence list\` shows them; remove some.`);
  }
  for (const { id } of all.filter(isObsolete)) store.silences.delete(id);
  store.silences.set(silence.id, silence);
  const detail = `${scope}: for ${Math.ceil((untilWallMs - wallMs) / 60_000)} min: ${reason}`;
  addChange(store, { scope: { kind: 'all' }, change: 'silenceAdded', by, detail, wallMs });
  return accepted(null);
}

const removeSchema = z.strictObject({
  type: z.literal('silence.remove'),
  id: recordIdSchema,
  by: textSchema,
  wallMs: wallMsSchema,
});

function remove(store: MutableMetadata, { id, by, wallMs }: Replicated<typeof removeSchema>): Result<null> {
  const silence = store.silences.get(id);
  if (silence === undefined || silence.untilWallMs <= wallMs)
    return refused('unknownSilence', `No silence ${id} is in force; \`pollux silence list\` shows all.`);
  store.silences.delete(id);
  addChange(store, {
    scope: { kind: 'all' },
    change: 'silenceRemoved',
    by,
    detail: scopeText(silence),
    wallMs,
  });
  return accepted(null);
}

const idsSchema = z.array(recordIdSchema).max(NOTIFICATION_LIMITS.noticesPerCommand);

/** Queues calls for raised and cleared alerts, and drops notices. Applying it twice changes nothing. */
const queueSchema = z.strictObject({
  type: z.literal('notice.queue'),
  raised: z.array(noticedAlertSchema).max(NOTIFICATION_LIMITS.noticesPerCommand),
  cleared: idsSchema,
  dropped: idsSchema,
  wallMs: wallMsSchema,
});
export type NoticeChanges = Omit<Replicated<typeof queueSchema>, 'type' | 'wallMs'>;

function queue(store: MutableMetadata, command: Replicated<typeof queueSchema>): Result<null> {
  const { wallMs } = command;
  let order = 0;
  for (const { raised, cleared } of store.notices.values())
    order = Math.max(order, raised?.order ?? 0, cleared?.order ?? 0);
  for (const id of command.dropped) store.notices.delete(id);
  for (const notice of command.cleared.flatMap((id) => store.notices.get(id) ?? [])) {
    order += 1;
    if (notice.cleared === null) store.notices.set(notice.id, { ...notice, cleared: { order, wallMs } });
  }
  const open = [...store.notices.values()].filter(({ cleared }) => cleared === null);
  for (const alert of command.raised) {
    const isOpen = open.some((one) => one.alertId === alert.alertId && one.application === alert.application);
    if (isOpen || store.notices.size >= NOTIFICATION_LIMITS.notices) continue;
    do order += 1;
    while (store.notices.has(`${wallMs}-${order}`));
    const id = `${wallMs}-${order}`;
    store.notices.set(id, { ...alert, id, raised: { order }, cleared: null });
  }
  return accepted(null);
}

/** Records that the webhook has accepted a call. */
const deliveredSchema = z.strictObject({
  type: z.literal('notice.delivered'),
  id: recordIdSchema,
  event: z.enum(['raised', 'cleared']),
});

function delivered(store: MutableMetadata, { id, event }: Replicated<typeof deliveredSchema>): Result<null> {
  const notice = store.notices.get(id);
  if (event === 'cleared') store.notices.delete(id);
  else if (notice !== undefined) store.notices.set(id, { ...notice, raised: null });
  return accepted(null);
}

export const NOTIFICATION_COMMANDS = [
  commandRule(addSchema, add, 'nothing'),
  commandRule(removeSchema, remove, 'nothing'),
  commandRule(queueSchema, queue, 'nothing'),
  commandRule(deliveredSchema, delivered, 'nothing'),
] as const;
