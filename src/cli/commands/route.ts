/** `pollux topic route`: where a client of an IDC writes and reads a topic. */

import { Option } from 'commander';
import { CONSISTENCIES } from '../../contract/choices.ts';
import type { RouteAnswer } from '../../contract/routes.ts';
import { orFail } from '../ask.ts';
import { done, failureOutcome } from '../outcome.ts';
import type { Complete } from '../register.ts';
import type { Paint } from '../terminal.ts';
import { facts, section, table } from '../terminal.ts';
import { yesNo } from '../words.ts';
import { onTopic, rocketmqRouteOutcome } from './rocketmq-topic.ts';

export const route: Complete = (command, register) =>
  register(
    command
      .argument('<topic>')
      .option('--idc <idc>', "the client's IDC (default: the IDC of this machine's address)")
      .addOption(
        new Option(
          '--consistency <kind>',
          "local answers from the asked node's own copy of the state; linearizable includes every change that was committed before the request",
        )
          .choices(CONSISTENCIES)
          .default('local'),
      ),
    async (invocation, { positionals: [topic], options: { idc, consistency } }) => {
      const { client, cluster, paint, progress } = invocation;
      const query = { cluster, consistency, ...(idc === undefined ? {} : { idc }) };
      const answer = await progress.during(
        `asking for the route of ${topic}`,
        client.call('route', { parameters: { topic }, query }),
      );
      return onTopic(invocation, topic, answer, {
        topic: (found) =>
          found.ok ? done(found.value, routeText(paint, found.value)) : failureOutcome(found.failure),
        rocketmq: async () =>
          rocketmqRouteOutcome(
            paint,
            topic,
            orFail(await client.call('rocketmqRoute', { parameters: { topic }, query: { idc } })),
          ),
      });
    },
  );

function routeText(paint: Paint, route: RouteAnswer): string {
  const head = facts([
    ['topic', `${route.cluster}/${route.topic}`],
    ['revision', `${route.revision.incarnation}:${route.revision.index}`],
    ['current', route.stale ? paint.bad('no, this may be old') : 'yes'],
    ['permission', route.permission],
    ['ordered', yesNo(route.order)],
    ['near', route.near],
  ]);
  const groups = table(
    paint,
    ['GROUP', 'IDC', 'NEAR', 'WRITABLE', 'READ', 'WRITE', 'EPOCH', 'MASTER', 'SLAVES', 'WRITE AS', 'WAIT'],
    route.groups.map(
      ({ group, idc, near, writable, outage, readQueues, writeQueues, epoch, master, slaves, write }) => [
        group,
        idc ?? '',
        yesNo(near),
        writable && outage === undefined ? paint.good('yes') : paint.bad(outage ? `no (${outage})` : 'no'),
        String(readQueues),
        String(writeQueues),
        String(epoch),
        master === null ? paint.bad('none') : `${master.address} (${master.idc})`,
        slaves
          .map((slave) => `${slave.address} (${slave.idc}${slave.readable ? '' : ', not readable'})`)
          .join(' '),
        write === null ? '' : write.user,
        write === null ? '' : `${write.waitCount}${write.degraded ? ' (degraded)' : ''}`,
      ],
    ),
  );
  const external = (route.external?.clusters ?? []).map(({ name, kind, writable, addresses }) => [
    name,
    kind,
    writable ? paint.good('yes') : paint.bad('no'),
    addresses.join(' '),
  ]);
  return [
    `${head}\n`,
    route.groups.length === 0 ? '' : section(paint, 'BROKER GROUPS, nearest first', groups),
    external.length === 0
      ? ''
      : section(
          paint,
          'EXTERNAL CLUSTERS',
          table(paint, ['NAME', 'KIND', 'WRITABLE', 'ADDRESSES, nearest first'], external),
        ),
  ].join('');
}
