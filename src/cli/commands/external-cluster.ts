/** `pollux external-cluster`: Kafka clusters, and RocketMQ's gRPC proxies. */
import { Argument, Command, InvalidArgumentError } from 'commander';
import { commandLine } from '../../core/primitives/command-line.ts';
import { collect } from '../option-values.ts';
import { done } from '../outcome.ts';
import { addDefaultSubcommand, type Complete, type Subcommand } from '../register.ts';
import { lineList, oneLine, table } from '../terminal.ts';

type Placed = { readonly idc: string; readonly address: string };

function readPlaced(text: string): Placed {
  const [, address, idc] = /^(.+)@([^@]+)$/.exec(text.trim()) ?? [];
  if (address === undefined || idc === undefined)
    throw new InvalidArgumentError('Write HOST:PORT@IDC, such as 10.1.0.5:9092@idc-a.');
  return { idc, address };
}

const list: Subcommand = (register) =>
  register(
    new Command('list').description(
      'list the external clusters; the node that answers also checks its connection to each of them',
    ),
    async ({ ask, cluster, paint }) => {
      const answer = await ask('checking the clusters', 'externalClusterList', { query: { cluster } });
      const { externalClusters } = answer;
      if (externalClusters.length === 0)
        return done(answer, "no external cluster is declared; 'pollux external-cluster set' declares one");
      const rows = externalClusters.map(({ name, kind, brokerSet, addresses, topics, problems }) => [
        name,
        brokerSet === null ? kind : `${kind} (${brokerSet})`,
        addresses.map(({ address, idc }) => `${address}@${idc}`).join(' '),
        String(topics),
        problems.length === 0 ? paint.good('ok') : paint.bad('degraded'),
      ]);
      const problems = externalClusters.flatMap(({ name, problems }) =>
        problems.map((problem) => `${name}: ${problem}`),
      );
      return done(
        answer,
        `${table(paint, ['NAME', 'KIND', 'ADDRESSES', 'TOPICS', 'STATE'], rows)}\n${lineList(problems)}`.trimEnd(),
      );
    },
  );

const set: Subcommand = (register) =>
  register(
    new Command('set')
      .description('declare an external cluster, or replace its addresses')
      .argument('<name>', 'the name of the external cluster')
      .addArgument(new Argument('<kind>', 'the kind of its brokers').choices(['kafka', 'rocketmq']))
      .requiredOption(
        '--address <host:port@idc>',
        'the address and IDC of a Kafka broker or of a RocketMQ gRPC proxy, repeatable',
        collect(readPlaced),
      )
      .option(
        '--broker-set <name>',
        'RocketMQ: the broker set that stores the topics which move here from Streams or Kafka',
      ),
    async ({ ask, cluster }, { positionals: [name, kind], options: { address: addresses, brokerSet } }) => {
      const body = { name, kind, addresses, brokerSet };
      const answer = await ask(`declaring ${name}`, 'externalClusterSet', { query: { cluster }, body });
      const next = `'${commandLine('external-cluster list', [], { cluster })}' checks it`;
      return done(answer, oneLine(`${name} is declared; ${next}`));
    },
  );

const remove: Subcommand = (register) =>
  register(
    new Command('remove')
      .description('remove the declaration of an external cluster that no topic uses')
      .argument('<name>', 'the name of the external cluster'),
    async ({ ask, cluster }, { positionals: [name] }) => {
      const answer = await ask(`removing ${name}`, 'externalClusterRemove', {
        parameters: { name },
        query: { cluster },
      });
      return done(answer, oneLine(`${name} is removed; its brokers keep their data`));
    },
  );

export const externalCluster: Complete = (command, register) => {
  addDefaultSubcommand(command, list(register));
  command.addCommand(set(register)).addCommand(remove(register));
};
