/** `pollux service`: the hosts, calls and addresses of a service, and changes of its rules between two applies. */
import { Command, Option } from 'commander';
import type { BodyInputOf } from '../../contract/endpoints.ts';
import { FLOW_BEHAVIOURS } from '../../core/primitives/applications.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { durationText } from '../../core/primitives/figure-text.ts';
import { usage } from '../connection.ts';
import { readCount, readDuration } from '../option-values.ts';
import { done, type Outcome } from '../outcome.ts';
import { type Invocation, type Subcommand, subcommands } from '../register.ts';
import { lineList, section, table } from '../terminal.ts';

const show: Subcommand = (register) =>
  register(
    new Command('show')
      .description(
        "show whether each host of a service has received the service's rules, and the statistics of its calls",
      )
      .argument('<application>', 'the application that runs the service'),
    async ({ ask, cluster, paint }, { positionals: [application] }) => {
      const answer = await ask('asking the hosts', 'serviceTraffic', {
        parameters: { application },
        query: { cluster },
      });
      const { hosts, rows, windowMs, unusedResources = [] } = answer;
      if (hosts.length === 0)
        return done(
          answer,
          `no host of ${application} is known; its file needs a section 'service', and each host has to send a heartbeat: see docs/guides/services.md`,
        );
      const ofHosts = hosts.map(({ address, hostname, state, problem }) => [
        address,
        hostname,
        paint[state === 'current' ? 'good' : 'bad'](state),
        problem ?? '',
      ]);
      const ofCalls = rows.map(({ resource, address, passed, blocked, slow, failed }) => [
        resource,
        address,
        ...[passed, blocked, slow, failed].map(String),
      ]);
      const calls = section(
        paint,
        `CALLS OF THE LAST ${durationText(windowMs)}`,
        table(paint, ['RESOURCE', 'HOST', 'PASSED', 'BLOCKED', 'SLOW', 'FAILED'], ofCalls),
      );
      const unused = section(
        paint,
        'UNUSED RULES',
        table(
          paint,
          ['RESOURCE', 'PROBLEM'],
          unusedResources.map((resource) => [resource, 'no running host has seen it; check its spelling']),
        ),
      );
      const sections = [rows.length === 0 ? '' : calls, unusedResources.length === 0 ? '' : unused];
      return done(
        answer,
        `${table(paint, ['HOST', 'NAME', 'RULES', 'PROBLEM'], ofHosts)}\n${sections.join('')}`,
      );
    },
  );

const resolve: Subcommand = (register) =>
  register(
    new Command('resolve')
      .description('show which addresses of a service a calling application gets, nearest first')
      .argument('<application>', 'the application that runs the service')
      .option(
        '--caller <application>',
        'the calling application; an unknown application is not treated as a core application (class S1 or S2)',
      )
      .option('--idc <name>', "the caller's IDC"),
    async ({ ask, cluster, paint }, { positionals: [application], options: { caller, idc } }) => {
      const answer = await ask('resolving', 'serviceGet', {
        parameters: { application },
        query: { cluster, caller, idc },
      });
      const { lane, addresses } = answer;
      return done(
        answer,
        table(
          paint,
          ['ADDRESS', 'IDC', 'LANE'],
          addresses.map((one) => [one.address, one.idc, lane]),
        ),
      );
    },
  );

async function setRules(
  { ask, cluster }: Invocation,
  application: string,
  body: BodyInputOf<'serviceRulesSet'>,
): Promise<Outcome> {
  const answer = await ask('storing the rule', 'serviceRulesSet', {
    parameters: { application },
    query: { cluster },
    body,
  });
  const lines = [
    `the change is stored; '${commandLine('service show', [application], { cluster })}' says which hosts have it`,
    "put it into the application's file too, or the next apply undoes it",
  ];
  return done(answer, lineList(lines));
}

const ofResource = (name: string, description: string) =>
  new Command(name)
    .description(description)
    .argument('<application>', 'the application that runs the service')
    .argument('<resource>', 'the name of the Alibaba Sentinel resource that the rule guards')
    .option('--remove', 'remove the rule');

const readShare = (text: string): number =>
  text.endsWith('%') ? Number(text.slice(0, -1)) / 100 : Number(text);

const flowRule: Subcommand = (register) =>
  register(
    ofResource(
      'flow-rule',
      'set or remove the rate limit (flow rule) of one resource of a service; a new rule replaces the old one',
    )
      .option(
        '--per-second <count>',
        'the maximum number of calls per second that each host accepts',
        readCount(0),
      )
      .addOption(
        new Option(
          '--behaviour <kind>',
          'what happens to the calls that exceed the limit (default: refuse)',
        ).choices(FLOW_BEHAVIOURS),
      )
      .option(
        '--warm-up <duration>',
        'the time in which the limit rises from a third of --per-second to its full value',
        readDuration,
      )
      .option(
        '--max-queueing <duration>',
        'the maximum time that a call may wait in the queue',
        readDuration,
      ),
    (
      invocation,
      {
        positionals: [application, resource],
        options: { perSecond, behaviour, warmUp, maxQueueing, remove },
      },
    ) => {
      if ((perSecond === undefined) === (remove === undefined))
        throw usage('give either --per-second or --remove');
      const rule =
        perSecond === undefined
          ? null
          : { perSecond, behaviour, warmUpMs: warmUp, maxQueueingMs: maxQueueing };
      return setRules(invocation, application, { flowRules: { [resource]: rule } });
    },
  );

const breaker: Subcommand = (register) =>
  register(
    ofResource(
      'breaker',
      'set or remove the circuit breaker of one resource of a service; a new rule replaces the old one',
    )
      .option(
        '--slow-call <duration>',
        'count a call as slow if it takes longer than this time, and open the breaker if too many calls are slow',
        readDuration,
      )
      .option(
        '--slow-share <fraction>',
        'the fraction of slow calls above which the breaker opens, such as 0.5 or 50%',
        readShare,
      )
      .option(
        '--error-share <fraction>',
        'open the breaker if more than this fraction of the calls fail',
        readShare,
      )
      .option(
        '--errors <count>',
        'open the breaker if more than this number of calls fail in a window',
        readCount(1),
      )
      .option(
        '--min-calls <count>',
        'the minimum number of calls in a window before the breaker can open',
        readCount(1),
      )
      .option('--window <duration>', 'the length of the time window in which calls are counted', readDuration)
      .option(
        '--open-for <duration>',
        'how long the breaker stays open before it lets one trial call pass',
        readDuration,
      ),
    (invocation, { positionals: [application, resource], options }) => {
      const {
        slowCall: slowCallMs,
        slowShare,
        errorShare,
        errors,
        minCalls,
        window: windowMs,
        openFor: openForMs,
      } = options;
      const rule = options.remove
        ? null
        : { slowCallMs, slowShare, errorShare, errors, minCalls, windowMs, openForMs };
      return setRules(invocation, application, { breakers: { [resource]: rule } });
    },
  );

export const service = subcommands(show, resolve, flowRule, breaker);
