/** `pollux broker-set config`: prints the lines that a RocketMQ broker needs, or checks its file. It asks no node. */

import { Command, InvalidArgumentError, Option } from 'commander';
import { ON_SHORTAGE } from '../../contract/choices.ts';
import { advisedLines, type SetUp } from '../../core/broker-config/advised.ts';
import { checkFile, type FileFinding } from '../../core/broker-config/check-file.ts';
import {
  canFailOver,
  dropsSlaves,
  fitsPlugIn,
  isNewerThanTested,
  parseRelease,
  RECOMMENDED_RELEASE,
  type ReleaseNumber,
  releaseText,
} from '../../core/broker-config/releases.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { sum } from '../../core/primitives/lists.ts';
import { readDeclaration } from '../declaration-file.ts';
import { done, EXIT, type Outcome } from '../outcome.ts';
import type { Subcommand } from '../register.ts';
import { lineList, type Paint } from '../terminal.ts';

/** The number of a set's brokers in each IDC. */
type Layout = ReadonlyMap<string, number>;

const USUAL_LAYOUT = 'idc-a=2,idc-b=1';
const USUAL_NODE_COUNT = 3;

function readRelease(text: string): ReleaseNumber {
  const release = parseRelease(text);
  if (release === null) throw new InvalidArgumentError(`'${text}' is not a release such as 5.5.0.`);
  if (!canFailOver(release))
    throw new InvalidArgumentError(
      `RocketMQ ${releaseText(release)} cannot fail over under pollux, and needs only the nodes in namesrvAddr. Failover needs 5.1.1, or 5.1.3 and newer.`,
    );
  return release;
}

function readLayout(text: string): Layout {
  const layout = new Map<string, number>();
  for (const part of text.split(',')) {
    const [, idc, count] = /^\s*([\w.-]+)\s*=\s*([1-9]\d?)\s*$/.exec(part) ?? [];
    if (idc === undefined || layout.has(idc))
      throw new InvalidArgumentError(
        `Name each IDC once, with its number of brokers, as in ${USUAL_LAYOUT}.`,
      );
    layout.set(idc, Number(count));
  }
  return layout;
}

function readNameServers(text: string): string[] {
  const addresses = text.split(/[;,\s]+/).filter((address) => address !== '');
  if (addresses.length === 0 || !addresses.every((address) => /^[\w.:[\]-]+:\d{1,5}$/.test(address)))
    throw new InvalidArgumentError(
      "Give HOST:PORT of each node, as in '10.1.0.5:9876;10.2.0.5:9876;10.3.0.5:9876'.",
    );
  return [...new Set(addresses)];
}

function setUpText({ release, hasPlugIn, brokersByIdc, onShortage }: SetUp, layout: Layout): string {
  const places = [...layout].map(([idc, count]) => `${idc}=${count}`).join(', ');
  const set = `a set of ${counted(sum(brokersByIdc), 'broker')} (${places})`;
  return `RocketMQ ${releaseText(release)} ${hasPlugIn ? 'with' : 'without'} pollux's plug-in, in ${set}, on shortage ${onShortage}`;
}

/** What no line of the file can provide. */
function notesOn({ release, hasPlugIn }: SetUp): string[] {
  if (hasPlugIn) return ["Put the jar pollux-rocketmq-broker into RocketMQ's lib folder."];
  return [
    ...(fitsPlugIn(release) ? [] : ['The plug-in does not run on this release.']),
    ...(dropsSlaves(release)
      ? ['Without the plug-in, this release can lose acknowledged messages, whatever its settings are.']
      : []),
  ];
}

/** Nobody must get this line without deciding for it, so it is never among the printed settings. */
function untestedNotes({ release, hasPlugIn }: SetUp): string[] {
  if (!hasPlugIn || !isNewerThanTested(release)) return [];
  return [
    `The plug-in is not tested on this release, so the broker starts only with polluxAcceptRelease=${releaseText(release)}. Qualify the release first.`,
  ];
}

const lineOf = (name: string, value: string | null): string =>
  value === null
    ? `# ${name}= needs the addresses of all nodes; --name-servers fills them in.`
    : `${name}=${value}`;

function printLines(setUp: SetUp, layout: Layout): Outcome {
  const settings = advisedLines(setUp);
  const [idc] = layout.keys();
  const notes = [
    `For ${setUpText(setUp, layout)}.`,
    ...notesOn(setUp),
    ...untestedNotes(setUp),
    'If the broker has other store plug-ins, add them to messageStorePlugIn again.',
    `Start each broker with its IDC, such as -Drocketmq.zone=${idc}, unless the nodes' addressRanges cover it.`,
  ];
  // The empty line keeps these lines apart from the last one of a file that does not end with a line break.
  const lines = [
    '',
    ...notes.map((note) => `# ${note}`),
    ...[...settings].map(([name, value]) => lineOf(name, value)),
  ];
  return done({ settings: Object.fromEntries(settings), notes }, lineList(lines));
}

function findingLines(paint: Paint, { level, line, text, setting }: FileFinding): string[] {
  const mark = level === 'problem' ? paint.bad('PROBLEM') : paint.warning('advice ');
  const head = `${mark}  ${line === null ? '' : `line ${line}: `}${text}`;
  return setting === null ? [head] : [head, `         ${paint.quiet(setting.cost)}`];
}

async function check(paint: Paint, path: string, setUp: SetUp, layout: Layout): Promise<Outcome> {
  const [file, bytes] = await readDeclaration(path, "a broker's file");
  const findings = checkFile(bytes, setUp);
  const notes = [
    `Checked for ${setUpText(setUp, layout)}.`,
    ...(setUp.hasPlugIn ? untestedNotes(setUp) : notesOn(setUp)),
    ...(typeof setUp.nodes === 'number'
      ? [`Without --name-servers, any ${setUp.nodes} addresses count as those of the nodes.`]
      : []),
  ];
  const json = { file, findings, notes };
  if (findings.length === 0) return done(json, lineList([`${file} has the advised settings.`, ...notes]));
  const corrections = findings.flatMap(({ setting }) =>
    setting ? lineOf(setting.name, setting.advised) : [],
  );
  const shown = lineList([
    ...findings.flatMap((finding) => findingLines(paint, finding)),
    '',
    ...notes,
    ...(corrections.length === 0
      ? []
      : ['These lines at the end of the file correct its values:', '', ...corrections]),
  ]);
  const problems = findings.filter(({ level }) => level === 'problem').length;
  if (problems === 0) return done(json, shown);
  return { exit: EXIT.refused, json, shown, text: `pollux: ${file} has ${counted(problems, 'problem')}` };
}

export const brokerSetConfig: Subcommand = (register) =>
  register(
    new Command('config')
      .description(
        "print the lines that a broker's broker.conf needs, or check such a file; this needs no tier",
      )
      .argument('[file]', 'the broker.conf to check, or - for standard input')
      .option(
        '--name-servers <addresses>',
        "the RocketMQ listeners of all nodes, as 'HOST:PORT;HOST:PORT;HOST:PORT'",
        readNameServers,
      )
      .addOption(
        new Option('--release <release>', "the broker's release of RocketMQ")
          .argParser(readRelease)
          .default(RECOMMENDED_RELEASE, releaseText(RECOMMENDED_RELEASE)),
      )
      .addOption(
        new Option('--brokers <layout>', "the number of the set's brokers in each IDC")
          .argParser(readLayout)
          .default(readLayout(USUAL_LAYOUT), USUAL_LAYOUT),
      )
      .addOption(
        new Option('--on-shortage <choice>', "the set's policy, as given to 'broker-set set'")
          .choices(ON_SHORTAGE)
          .default('degrade' as const),
      )
      .option('--without-plug-in', "advise for a broker that does not run pollux's plug-in"),
    async ({ paint }, { positionals: [file], options }) => {
      const setUp: SetUp = {
        release: options.release,
        hasPlugIn: options.withoutPlugIn !== true && fitsPlugIn(options.release),
        brokersByIdc: [...options.brokers.values()],
        onShortage: options.onShortage,
        nodes: options.nameServers ?? USUAL_NODE_COUNT,
      };
      return file === undefined
        ? printLines(setUp, options.brokers)
        : check(paint, file, setUp, options.brokers);
    },
  );
