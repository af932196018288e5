/** Asks a node's loop as its HTTP listener would. */
import assert from 'node:assert/strict';
import type { NodeLoop } from '../../../src/core/node/node-loop.ts';
import { viewsOf } from '../../../src/core/node/views.ts';
import type { Instant } from '../../../src/core/primitives/instant.ts';
import { finish } from '../../../src/core/primitives/steps.ts';
import { type Forecast, forecast } from '../../../src/core/what-if/forecast.ts';
import { presentOf } from '../../../src/core/what-if/present.ts';
import { type Asked, understand } from '../../../src/core/what-if/question.ts';

export const NO_CAPACITY = { declaredBytesPerSecond: null, provenBytesPerSecond: null } as const;

export function askLoop(loop: NodeLoop, now: Instant, asked: Asked): Forecast {
  const views = finish(viewsOf({ state: () => loop.state(), figures: () => loop.figures(now) }));
  const { timing } = loop.figures(now);
  const present = presentOf(loop.state(), loop.nodeHealth(now), loop.status(now).leader, timing, now.wallMs);
  const question = understand(present, views, asked);
  assert.ok(question.ok, JSON.stringify(question));
  return finish(forecast(present, views, question.value, () => NO_CAPACITY));
}
