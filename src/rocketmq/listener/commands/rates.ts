/**
 * The request by which pollux's Java library (`sdk/java`) asks for its shares of rate limits. The header names the
 * `client` and the `kind`: `topic` or `consumerGroup`. The body has a line `NAME` for each topic or group, followed by
 * ` RATE HELD-BACK SHARE` once a rate was measured. The answer has a line `NAME SHARE IS-LIMIT` for each share.
 */
import { LIMITS } from '../../../core/primitives/limits.ts';
import { GOVERNANCE_LEVEL } from '../../../core/state/state-parts.ts';
import { type RateUse, REPORT_LIMITS } from '../../../core/streams/session-messages.ts';
import { REQUEST, RESPONSE } from '../../wire/codes.ts';
import { type Answer, failure, notSupported, successBody } from '../answer.ts';
import type { Call, ListenerCommand } from '../command.ts';
import { textIn } from '../names.ts';

const LINE = /^(\S{1,255})(?: (\d{1,9}(?:\.\d{1,9})?) (true|false) (\d{1,9}(?:\.\d{1,9})?))?$/;
const MOST_BODY_BYTES = 256 * 1024;

async function share({ listener: { nodeApi }, request }: Call): Promise<Answer> {
  const state = nodeApi.state();
  if (state.featureLevel < GOVERNANCE_LEVEL) return notSupported(request.code);
  const [client, kind] = [textIn(request.fields, 'client'), textIn(request.fields, 'kind')];
  const [names, rates]: [string[], RateUse[]] = [[], []];
  const lines = request.body.toString('utf8', 0, MOST_BODY_BYTES).split('\n', REPORT_LIMITS.topics);
  for (const [, name, rate, isHeldBack, own] of lines.map((line) => LINE.exec(line) ?? [])) {
    if (name === undefined) continue;
    names.push(name);
    if (rate !== undefined)
      rates.push({ name, perSecond: Number(rate), isHeldBack: isHeldBack === 'true', share: Number(own) });
  }
  if (
    (kind !== 'topic' && kind !== 'consumerGroup') ||
    client === '' ||
    client.length > LIMITS.opaqueCharacters
  )
    return failure(RESPONSE.systemError, 'expected a client, and the kind topic or consumerGroup');
  const clusters = [...new Set([...state.namedSets.values()].map(({ cluster }) => cluster))].sort();
  const reply = await nodeApi.submit({ type: 'rateShares', client, kind, clusters, names, rates });
  if (!reply.ok) return failure(RESPONSE.systemError, reply.refusal.message);
  const shares = reply.value.kind === 'rateShares' ? reply.value.shares : [];
  return successBody(
    Buffer.from(shares.map(({ name, perSecond, isLimit }) => `${name} ${perSecond} ${isLimit}`).join('\n')),
  );
}

export const shareRates: ListenerCommand = { code: REQUEST.shareRates, run: share };
