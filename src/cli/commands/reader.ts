/**
 * `pollux group reader`: Redis accounts for outside replicas, backup tools and metrics exporters, which read from a
 * group without being its members. A password is never printed.
 */

import { Command, Option } from 'commander';
import type { AnswerOf } from '../../contract/endpoints.ts';
import { optionsText } from '../../core/primitives/command-line.ts';
import { tokenInFile, usage } from '../connection.ts';
import { forGroups, SCOPES } from '../group-selection.ts';
import { done, failureOutcome, type Outcome } from '../outcome.ts';
import {
  type CommandLine,
  type Invocation,
  type OptionsOf,
  type Subcommand,
  subcommands,
} from '../register.ts';
import { oneLine, table } from '../terminal.ts';
import { makeTokenFile } from './token.ts';

const addCommand = () =>
  new Command('add')
    .description(
      'create an account for a reader (an external replica, a backup tool or an exporter); it replaces any reader of the same name',
    )
    .argument('<group>', 'the name of the broker group')
    .argument('<name>', 'the name of the reader')
    .option(
      '--replica <host:port>',
      'the reader is this Redis server, which pollux keeps replicating from a slave',
    )
    .addOption(
      new Option(
        '--stream',
        'the reader is a backup or change-capture tool that replicates from a slave',
      ).conflicts('replica'),
    )
    .addOption(
      new Option('--exporter', 'the reader is an exporter that collects metrics from every server').conflicts(
        ['replica', 'stream'],
      ),
    )
    .option('--out <file>', 'generate a password, and write it to this new file')
    .addOption(new Option('--from <file>', 'use the password in this file').conflicts('out'));

type Options = OptionsOf<typeof addCommand>;

function roleOf({ replica, stream, exporter, out, from }: Options): 'replica' | 'stream' | 'exporter' {
  if (out === '-') throw usage('--out: name a file; a password is never printed');
  if (replica !== undefined) return 'replica';
  if (!stream && !exporter)
    throw usage('name the kind of reader: --replica HOST:PORT, --stream or --exporter');
  if ((out ?? from) === undefined)
    throw usage('name a file: --out FILE gets a new password, --from FILE holds one that you made');
  return stream ? 'stream' : 'exporter';
}

/** With `--all`, every group gets the one password that `--out` makes. */
const madePasswords = new WeakMap<Options, string>();

function passwordOf(options: Options): string | null {
  const { out, from } = options;
  if (out !== undefined) {
    const made = madePasswords.get(options) ?? makeTokenFile(out);
    madePasswords.set(options, made);
    return made;
  }
  return from === undefined ? null : tokenInFile(from, '--from');
}

function addedText(options: Options, { user, pointer }: AnswerOf<'readerAdd'>): string {
  const file = options.out ?? options.from;
  const login = `it logs in as ${user}, with the password in ${file}`;
  if (options.exporter) return `${login}, on every server`;
  if (options.stream) return `${login}, on the slaves that 'pollux group reader list' shows`;
  const kept = `pollux keeps ${options.replica} attached to a slave`;
  if (file === undefined) return kept;
  return [
    kept,
    `  next: create this user there, also in its file, with the password in ${file}:`,
    `  ACL SETUSER ${pointer.name} on >PASSWORD ${pointer.rights}`,
  ].join('\n');
}

async function addReader(
  { client, cluster, progress }: Invocation,
  { positionals: [group, name], options }: CommandLine<[group: string, name: string], Options>,
): Promise<Outcome> {
  const body = {
    name,
    role: roleOf(options),
    address: options.replica ?? null,
    password: passwordOf(options),
  };
  const answer = await progress.during(
    `adding ${name}`,
    client.call('readerAdd', { parameters: { group }, query: { cluster }, body }),
  );
  if (answer.ok) return done(answer.value, `reader ${name} is added; ${addedText(options, answer.value)}`);
  const outcome = failureOutcome(answer.failure);
  const { out } = options;
  return out === undefined
    ? outcome
    : { ...outcome, text: `${outcome.text}\n  ${out} is kept: try again with ${optionsText({ from: out })}` };
}

const readerAdd: Subcommand = (register) => forGroups(register, SCOPES.redis)(addCommand(), addReader);

const readerList: Subcommand = (register) =>
  register(
    new Command('list')
      .description("list a group's readers, and the slaves that they can replicate from")
      .argument('<group>', 'the name of the broker group'),
    async ({ ask, cluster, paint }, { positionals: [group] }) => {
      const answer = await ask('asking for the readers', 'readerList', {
        parameters: { group },
        query: { cluster },
      });
      const { readers, sources } = answer;
      if (readers.length === 0)
        return done(answer, `${group} has no readers; 'pollux group reader add' adds one`);
      const rows = readers.map(({ name, role, user, address }) => [name, role, user, address ?? '-']);
      const lines = [
        table(paint, ['NAME', 'ROLE', 'USER', 'ADDRESS'], rows),
        '',
        oneLine(`slaves to replicate from: ${sources.join(', ') || 'none at the moment'}`),
        ...readers.flatMap(({ alert }) => (alert === null ? [] : [`${paint.bad('!')} ${oneLine(alert)}`])),
      ];
      return done(answer, lines.join('\n'));
    },
  );

const readerRemove: Subcommand = (register) =>
  forGroups(register, SCOPES.redis)(
    new Command('remove')
      .description("delete a reader's account, and close its connections")
      .argument('<group>', 'the name of the broker group')
      .argument('<name>', 'the name of the reader'),
    async ({ ask, cluster }, { positionals: [group, name] }) => {
      const answer = await ask(`removing ${name}`, 'readerRemove', {
        parameters: { group, name },
        query: { cluster },
      });
      return done(answer, `reader ${name} is removed; each server that answers deletes its user now`);
    },
  );

export const reader = subcommands(readerAdd, readerList, readerRemove);
