/** Every benchmark by the name it is asked for. README.md of this folder has a row for each, which a test compares. */

import { archive } from './archive.ts';
import { archiveSizes } from './archive-sizes.ts';
import type { Benchmark } from './benchmark.ts';
import { delayProxy } from './delay-proxy.ts';
import { failover } from './failover.ts';
import { fleet } from './fleet.ts';
import { gateway } from './gateway.ts';
import { governance } from './governance.ts';
import { idle } from './idle.ts';
import { mass } from './mass.ts';
import { memory } from './memory.ts';
import { nearness } from './nearness.ts';
import { plugIn } from './plug-in.ts';
import { policies } from './policies.ts';
import { protection } from './protection.ts';
import { pulses } from './pulses.ts';
import { rocketmq } from './rocketmq.ts';
import { rocketmqFailover } from './rocketmq-failover.ts';
import { rocketmqMass } from './rocketmq-mass.ts';
import { routes } from './routes.ts';
import { sdk } from './sdk.ts';
import { sentinel } from './sentinel.ts';
import { springRedis } from './spring-redis.ts';
import { state } from './state.ts';
import { tls } from './tls.ts';
import { watching } from './watching.ts';

export const BENCHMARKS: Readonly<Record<string, Benchmark>> = {
  routes,
  tls,
  'delay-proxy': delayProxy,
  failover,
  'spring-redis': springRedis,
  policies,
  mass,
  watching,
  idle,
  fleet,
  state,
  memory,
  sdk,
  gateway,
  sentinel,
  rocketmq,
  'rocketmq-failover': rocketmqFailover,
  'rocketmq-mass': rocketmqMass,
  pulses,
  'plug-in': plugIn,
  nearness,
  governance,
  protection,
  archive,
  'archive-sizes': archiveSizes,
};
