/** Installs and judges `projects/traced-service.cjs`, which runs under OpenTelemetry's own Node SDK. */
import assert from 'node:assert/strict';
import { SpanKind } from '@opentelemetry/api';
import { z } from 'zod';
import { readText } from '../manual/markdown.ts';
import { createProject, type ProgramSettings, runProgram } from './client-package.ts';

/** These releases of OpenTelemetry need Node 22. */
const PACKAGES = [
  'node@22',
  '@opentelemetry/api@1.10.0',
  '@opentelemetry/sdk-node@0.302.0',
  '@opentelemetry/instrumentation-http@0.302.0',
  '@opentelemetry/instrumentation-ioredis@0.74.1',
  '@opentelemetry/instrumentation-undici@0.35.1',
];

const reportSchema = z.object({
  messageId: z.string(),
  customer: z.string().optional(),
  spans: z.array(
    z.object({
      name: z.string(),
      kind: z.enum(SpanKind),
      traceId: z.string(),
      id: z.string(),
      parentId: z.string().nullable(),
      attributes: z.record(z.string(), z.unknown()),
      hasEnded: z.boolean(),
    }),
  ),
});

export const installTracedService = (folder: string, tarball: string): Promise<void> =>
  createProject(folder, [tarball, ...PACKAGES], {
    'service.cjs': readText('test/support/projects/traced-service.cjs'),
  });

/** The topic has to be new, because the handler would record a span for each earlier message too. */
export async function assertOneTrace(folder: string, settings: ProgramSettings): Promise<void> {
  const { stdout } = await runProgram(folder, 'node service.cjs', settings);
  const { messageId, customer, spans } = reportSchema.parse(JSON.parse(stdout));
  const { topic } = settings;
  const lineageOf = (id: string | null): string[] => {
    const span = spans.find((one) => one.id === id);
    return span === undefined ? [] : [...lineageOf(span.parentId), `${SpanKind[span.kind]} ${span.name}`];
  };
  const path = [
    'CLIENT POST',
    'SERVER POST',
    `PRODUCER send ${topic}`,
    `CONSUMER process ${topic}`,
    'INTERNAL bill',
  ];
  // A send that was retried can deliver its message twice, so equal lineages count once.
  assert.deepEqual(
    [...new Set(spans.map(({ id }) => lineageOf(id).join(' > ')))],
    path.map((_, at) => path.slice(0, at + 1).join(' > ')),
  );
  assert.equal(new Set(spans.map(({ traceId }) => traceId)).size, 1);
  assert.ok(spans.every(({ hasEnded }) => hasEnded));
  assert.equal(customer, 'c-7', 'the baggage reaches the handler');
  for (const { attributes } of spans.filter(({ name }) => name.endsWith(topic))) {
    assert.equal(attributes['messaging.destination.name'], topic);
    assert.equal(attributes['messaging.message.id'], messageId);
  }
}
