/** RocketMQ's stock gRPC proxy in cluster mode, which asks the tier for routes. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Host } from '../../support/sites.ts';
import { CLUSTER, type RocketmqGround } from './ground.ts';
import { GRPC, type Jars } from './jars.ts';
import { JavaProcess } from './java-process.ts';

export const PROXY_PORT = 8_081;

export function proxyAt({ directory, nameServers }: RocketmqGround, host: Host, jars: Jars): JavaProcess {
  const home = join(directory, `${host.name}-home`);
  const file = join(directory, `${host.name}.json`);
  writeFileSync(
    file,
    JSON.stringify({
      rocketMQClusterName: CLUSTER,
      grpcServerPort: PROXY_PORT,
      topicRouteServiceCacheRefreshSeconds: 1,
    }),
  );
  return new JavaProcess(host, {
    jars,
    home,
    version: GRPC.proxy.artifact,
    main: 'org.apache.rocketmq.proxy.ProxyStartup',
    properties: { 'rocketmq.zone': host.site },
    parameters: ['-pc', file, '-n', nameServers],
    says: 'startup successfully',
  });
}
