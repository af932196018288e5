/** The tree of commands: what help lists, that former spellings are refused, and that `src` prints only current ones. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { test } from 'node:test';
import ts from 'typescript';
import { AUDIENCES } from '../../src/cli/audiences.ts';
import { type AnyCommand, defaultSubcommandOf } from '../../src/cli/register.ts';
import { wholeProgram } from '../../src/cli/run.ts';
import {
  spellingOf,
  visibleOptions,
  visibleSubcommands,
  visibleTree,
} from '../../src/cli/visible-commands.ts';
import { readText } from '../manual/markdown.ts';
import { repositoryRoot, walkFiles } from '../support/repository.ts';
import { runLine } from './run-against.ts';

const program = await wholeProgram();

const subcommandOf = (command: AnyCommand, word: string | undefined): AnyCommand | undefined =>
  visibleSubcommands(command).find((one) => one.name() === word);

/** Why help would not lead a reader to these words, or null. Words after a command's name may be prose. */
function flawOf(words: readonly string[], command = program): string | null {
  const [word, ...rest] = words;
  const subcommand = subcommandOf(command, word);
  if (subcommand !== undefined) return flawOf(rest, subcommand);
  const runs = defaultSubcommandOf(command) ?? command;
  // `tier upgrade` is the only command that has both a body and a subcommand.
  const needsSubcommand = visibleSubcommands(runs).length > 0 && runs.name() !== 'upgrade';
  if (needsSubcommand && /^[a-z]/.test(word ?? '')) return `${spellingOf(command)} has no subcommand ${word}`;
  const known = ['--help', ...[runs, program].flatMap(visibleOptions).map(({ long }) => long)];
  const unknown = words.find((one) => one.startsWith('--') && !known.includes(one));
  return unknown === undefined ? null : `${spellingOf(command)} has no option ${unknown}`;
}

/** Top-level commands of releases before 0.7.0. */
const FORMER_NAMES = new Set([
  'switchover',
  'failover',
  'acknowledge',
  'tail',
  'reader',
  'password',
  'replica',
  'stop-automatic',
  'evacuate',
  'return',
  'return-rule',
  'capacity',
  'backup',
  'restore',
  'upgrade',
  'token',
  'route',
  'allocation',
  'plan',
  'clients',
  'backlog',
  'dead-letters',
]);

/** "another pollux tier" is prose, and `pollux backup 1` is the first line of a backup file. */
const NO_COMMANDS = /\b(an?|another|other|the|this|each|one) pollux tier\b|pollux backup ['\d]/gi;

/** Commands that are spelled out. "pollux keeps …" is prose: its first word names no command, and no option follows. */
function literalCommandsIn(text: string): string[] {
  const commands = text.replace(NO_COMMANDS, '');
  const found = commands.matchAll(
    /(?<![\w/-])pollux ([a-z][a-z-]*)((?: [a-z][a-z-]*){0,2})((?: --[a-z-]+| [A-Z][A-Z-]*\b)*)/g,
  );
  return [...found].flatMap(([, first = '', more = '', tail = '']) =>
    subcommandOf(program, first) !== undefined || FORMER_NAMES.has(first) || tail.startsWith(' --')
      ? first + more + tail
      : [],
  );
}

function literalsOf(node: ts.Node): string[] | null {
  if (ts.isStringLiteralLike(node)) return [node.text];
  if (!ts.isConditionalExpression(node)) return null;
  return [node.whenTrue, node.whenFalse].flatMap((branch) => literalsOf(branch) ?? branch.getText());
}

/** The verbs of `commandLine` and `commandFor`. A verb that is no literal must come from something named `verb`. */
function verbsIn(file: string, text: string): string[] {
  if (!/command(Line|For)\(/.test(text) || file.endsWith('/command-line.ts')) return [];
  const passed: ts.Node[] = [];
  const named: ts.Node[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isCallExpression(node) && ts.isIdentifier(node.expression)) {
      const verb = node.arguments[['commandLine', 'commandFor'].indexOf(node.expression.text)];
      if (verb !== undefined) passed.push(verb);
    }
    if ((ts.isPropertyAssignment(node) || ts.isVariableDeclaration(node)) && node.name.getText() === 'verb')
      named.push(node.initializer ?? node);
    ts.forEachChild(node, visit);
  };
  visit(ts.createSourceFile(file, text, ts.ScriptTarget.Latest, true));
  const sources = passed.flatMap((node) => (/\bverb$/.test(node.getText()) ? named : node));
  return sources.flatMap((node) => literalsOf(node) ?? `not-constant ${node.getText()}`);
}

test('help lists the nouns', async () => {
  const { stdout } = await runLine(['--help']);
  assert.equal(
    [...stdout.matchAll(/^ {2}([a-z][a-z-]*)/gm)].map(([, name]) => name).join(' '),
    'status alerts doctor history flows inspect what-if group server broker-set external-cluster lane idc drill automation topic consumer-group message archive apply application service silence init secure member tier completion',
  );
});

test('a command stands under the heading that has its name', () => {
  const headingOf = (name: string) => subcommandOf(program, name)?.helpGroup() ?? '';
  for (const name of ['application', 'apply', 'dev', 'gateway'])
    assert.equal(headingOf(name), 'Applications:');
  assert.match(headingOf('inspect'), /^Inspect/);
  assert.match(headingOf('topic'), /^Topics/);
});

test('help leads each kind of user to a dozen commands that exist, within 80 columns', async () => {
  const { stdout: help } = await runLine(['--help']);
  for (const { name, commands } of AUDIENCES) {
    const spellings = commands.map(([spelling]) => spelling);
    assert.equal(new Set(spellings).size, 12, name);
    assert.ok(help.replace(/\s+/g, ' ').includes(`'pollux help ${name}'): ${spellings.join(', ')}`), name);
    const page = await runLine(['help', name]);
    assert.equal(page.exit, 0);
    for (const spelling of spellings) {
      assert.ok(
        visibleTree(program).some((one) => spellingOf(one) === `pollux ${spelling}`),
        spelling,
      );
      assert.match(page.stdout, new RegExp(`^  pollux ${spelling}  `, 'm'));
    }
    assert.doesNotMatch(page.stdout, /^.{81}/m);
  }
  assert.match((await runLine(['applications'])).stderr, /Did you mean application\?/);
});

test('every command and option has a description', () => {
  for (const command of visibleTree(program)) {
    assert.notEqual(command.description(), '', spellingOf(command));
    for (const { flags, description } of visibleOptions(command)) assert.notEqual(description, '', flags);
  }
});

async function usageErrorOf(line: string): Promise<string> {
  const { exit, stderr } = await runLine(line.split(' '), {
    fetch: () => assert.fail(`${line} asked a node`),
  });
  assert.equal(exit, 2, line);
  return stderr;
}

test('a former command is unknown, and is not taken for an argument', async () => {
  const subcommands = ['topic allocation', 'topic backlog', 'group remove', 'drill schedule add'];
  for (const former of [...FORMER_NAMES, ...subcommands])
    for (const rest of ['', ' orders', ' orders --plan']) {
      const unknown = `unknown command '${former.split(' ').at(-1)}'`;
      assert.match(await usageErrorOf(former + rest), new RegExp(unknown));
    }
});

test('a former option is unknown, and its value is not taken for an argument', async () => {
  for (const [command, former] of [
    ['inspect', '-o'],
    ['inspect report', '--output'],
    ['drill report', '-o'],
    ['drill report r-1', '--output'],
    ['group add a --server h:1@a', '--replica'],
    ['group align a', '--replica'],
    ['group set a', '--detection-ms'],
    ['group set a', '--patience-ms'],
    ['group set a', '--cooldown-ms'],
    ['group acknowledge a', '--note'],
    ['idc return a', '--wait-seconds'],
    ['consumer-group pause a', '--wait-seconds'],
    ['idc return a', '--healthy-seconds'],
    ['idc return-rule --all --prefer a', '--after-seconds'],
    ['secure certificate --config a', '--days'],
    ['member replace a --config a', '--wait'],
    ['topic plan-allocation a', '--room'],
  ])
    assert.match(await usageErrorOf(`${command} ${former} 5`), new RegExp(`unknown option '${former}'`));
});

test('a command that only groups others prints its help like the rest, and ends no process', async () => {
  const { stdout, exit } = await runLine(['application', 'requests', '--help']);
  assert.match(stdout, /approve/);
  assert.equal(exit, 0);
});

test('the check of printed commands finds former spellings and unknown words', () => {
  const text = "pollux failover G; 'pollux group lst'; pollux automation pause --resume; pollux keeps it";
  const verbs = verbsIn('a.ts', "commandFor(group, isOut ? 'evacuate' : 'idc return')");
  assert.deepEqual(
    [...literalCommandsIn(text), ...verbs].map((line) => flawOf(line.split(' '))),
    [
      'pollux has no subcommand failover',
      'pollux group has no subcommand lst',
      'pollux automation pause has no option --resume',
      'pollux has no subcommand evacuate',
      null,
    ],
  );
});

test('every command line in the manual is in the visible tree', async () => {
  const flaws: string[] = [];
  // The changelog names the former spellings on purpose.
  const pages = (await walkFiles(repositoryRoot, 'docs')).filter(
    (file) => file.endsWith('.md') && !file.endsWith('CHANGELOG.md'),
  );
  for (const file of ['README.md', ...pages]) {
    const text = readText(file).replaceAll('\\\n', ' ');
    for (const [, line = ''] of text.matchAll(/(?:^ {4,}|^|`)pollux ([a-z][^`#|;&\n]*)/gm)) {
      const words = line
        .trim()
        .split(/ +/)
        .map((word) => word.replace(/=.*/, ''));
      const isCommand = subcommandOf(program, words[0]) !== undefined || FORMER_NAMES.has(words[0] ?? '');
      const flaw = isCommand ? flawOf(words) : null;
      if (flaw !== null) flaws.push(`${file}: ${flaw}`);
    }
  }
  assert.deepEqual(flaws, []);
});

test('every command that the source or the demonstration prints is in the visible tree', async () => {
  const flaws: string[] = [];
  let count = 0;
  const files = [
    ...(await walkFiles(repositoryRoot, 'src')),
    ...(await walkFiles(repositoryRoot, 'deploy/demo')),
  ];
  for (const file of files.filter((one) => /\.(tsx?|html)$/.test(one))) {
    // The demonstration's hints run the command through npm.
    const text = (await readFile(path.join(repositoryRoot, file), 'utf8')).replaceAll(
      'pollux -- ',
      'pollux ',
    );
    for (const line of [...literalCommandsIn(text), ...verbsIn(file, text)]) {
      const flaw = flawOf(line.split(' '));
      if (flaw !== null) flaws.push(`${file}: ${line}: ${flaw}`);
      count += 1;
    }
  }
  assert.deepEqual(flaws, []);
  assert.ok(count > 200, `only ${count} commands were found`);
});
