/**
 * Completion scripts for bash, zsh and fish. Each script holds a table of the whole command tree and a short function
 * that finds the cursor's place in it, so pressing Tab neither starts `pollux` nor contacts a node.
 *
 * The table has three kinds of keys: `pollux group add:options` lists a command's options, `pollux group add:--policy`
 * the values of an option that takes one, and `pollux group:0` the subcommands or the choices of argument 0.
 */

import { must } from '../core/primitives/assert.ts';
import { type AnyCommand, defaultSubcommandOf } from './register.ts';
import { spellingOf, visibleOptions, visibleSubcommands, visibleTree } from './visible-commands.ts';

type Candidate = readonly [word: string, description: string];
type Row = readonly [key: string, candidates: readonly Candidate[]];

/** The candidate that tells a script to complete file names. */
const FILES = 'FILES';

function valuesOf(placeholder: string, choices: readonly string[] = []): Candidate[] {
  return (/\bfile\b/.test(placeholder) ? [FILES] : choices).map((word) => [word, '']);
}

function rowsOf(command: AnyCommand): Row[] {
  const at = spellingOf(command);
  const options = visibleOptions(defaultSubcommandOf(command) ?? command);
  const names = options.map(({ long = '', description }): Candidate => [long, description]);
  if (command.parent === null) names.push(['--help', 'show the help of the command']);
  const subcommands = visibleSubcommands(command).map((one): Candidate => [one.name(), one.description()]);
  const positions = [
    ...(subcommands.length === 0 ? [] : [subcommands]),
    ...command.registeredArguments.map((argument) => valuesOf(argument.name(), argument.argChoices)),
  ];
  return [
    [`${at}:options`, names],
    ...positions.flatMap((values, index): Row[] => (values.length === 0 ? [] : [[`${at}:${index}`, values]])),
    ...options
      .filter(({ required }) => required)
      .flatMap(({ short, long, flags, argChoices }) =>
        [short, long].flatMap((flag): Row[] =>
          flag === undefined
            ? []
            : [[`${at}:${flag}`, valuesOf(flags.slice(flags.indexOf('<')), argChoices)]],
        ),
      ),
  ];
}

const quoted = (text: string): string => `'${text.replaceAll("'", `'\\''`)}'`;
const fishQuoted = (text: string): string => `'${text.replace(/['\\]/g, '\\$&')}'`;

/** The table as a function of bash or zsh. It sets the array `reply`, and fails for an unknown key. */
const caseTable = (rows: readonly Row[], entryOf: (candidate: Candidate) => string): string =>
  [
    '_pollux_table() {',
    '  case $1 in',
    ...rows.map(([key, values]) => `    ${quoted(key)}) reply=(${values.map(entryOf).join(' ')}) ;;`),
    '    *) reply=(); return 1 ;;',
    '  esac',
    '}',
  ].join('\n');

/** For bash and zsh. From the words before the cursor it sets `at`, `count`, and `option` if one awaits its value. */
const WALK = `for word in "\${before[@]}"; do
    if [[ -n $option ]]; then option=
    elif [[ $word == -* ]]; then
      if _pollux_table "$at:$word" || _pollux_table "pollux:$word"; then option=$word; fi
    elif [[ $count == 0 ]] && _pollux_table "$at $word:options"; then at="$at $word"
    else count=$((count + 1))
    fi
  done`;

/** For bash and zsh. Sets `reply` to the candidates for the word `current`. */
const LOOK_UP = `if [[ -n $option ]]; then
    _pollux_table "$at:$option" || _pollux_table "pollux:$option"
  elif [[ $current == -* ]]; then
    if [[ $at != pollux ]]; then _pollux_table "$at:options"; own=("\${reply[@]}"); fi
    _pollux_table pollux:options
    reply=("\${own[@]}" "\${reply[@]}")
  else
    _pollux_table "$at:$count"
  fi`;

const bash = (rows: readonly Row[]): string => `# Completion of pollux for bash.
${caseTable(rows, ([word]) => quoted(word))}

_pollux() {
  local at=pollux count=0 option= word line=\${COMP_LINE:0:COMP_POINT}
  local -a before=() own=() reply=()
  # COMP_WORDS is split at colons and equals signs, which addresses and values contain.
  local current=\${line##*[[:space:]]}
  read -ra before <<< "\${line%"$current"}"
  before=("\${before[@]:1}")
  ${WALK}
  if [[ $current == --*=* ]]; then option=\${current%%=*}; current=\${current#*=}; fi
  ${LOOK_UP}
  COMPREPLY=()
  if [[ \${reply[*]} == ${FILES} ]]; then
    compopt -o default 2>/dev/null
  else
    for word in "\${reply[@]}"; do
      if [[ $word == "$current"* ]]; then COMPREPLY+=("$word"); fi
    done
  fi
  return 0
}
complete -F _pollux pollux
`;

const zsh = (rows: readonly Row[]): string => `#compdef pollux
${caseTable(rows, ([word, description]) => quoted(description === '' ? word : `${word}:${description}`))}

_pollux() {
  local at=pollux count=0 option= word current=$PREFIX
  local -a before own reply
  before=("\${(@)words[2,CURRENT-1]}")
  ${WALK}
  if [[ $current == --*=* ]]; then option=\${current%%=*}; compset -P 1 '*='; fi
  ${LOOK_UP}
  if [[ \${reply[*]} == ${FILES} ]]; then _files; else _describe pollux reply; fi
}
# The script is either sourced, or autoloaded from a file named _pollux.
if [[ $funcstack[1] == _pollux ]]; then _pollux "$@"; else compdef _pollux pollux; fi
`;

function fishCase([key, values]: Row): string {
  const print = `printf '%s\\t%s\\n' ${values.flat().map(fishQuoted).join(' ')}`;
  return `    case ${fishQuoted(key)}\n      ${values.length === 0 ? 'true' : print}`;
}

const fish = (rows: readonly Row[]): string => `# Completion of pollux for fish.
function __pollux_table
  switch $argv[1]
${rows.map(fishCase).join('\n')}
    case '*'
      return 1
  end
end

function __pollux
  set -l at pollux
  set -l count 0
  set -l option ''
  set -l prefix ''
  set -l current (commandline -ct)
  for word in (commandline -opc)[2..-1]
    if test -n "$option"
      set option ''
    else if string match -q -- '-*' $word
      if __pollux_table "$at:$word" >/dev/null; or __pollux_table "pollux:$word" >/dev/null
        set option $word
      end
    else if test $count = 0; and __pollux_table "$at $word:options" >/dev/null
      set at "$at $word"
    else
      set count (math $count + 1)
    end
  end
  if string match -q -- '--*=*' "$current"
    set -l parts (string split -m 1 -- = $current)
    set option $parts[1]
    set prefix "$option="
    set current $parts[2]
  end
  set -l reply
  if test -n "$option"
    set reply (__pollux_table "$at:$option"; or __pollux_table "pollux:$option")
  else if string match -q -- '-*' "$current"
    set reply (__pollux_table "$at:options") (__pollux_table pollux:options)
  else
    set reply (__pollux_table "$at:$count")
  end
  if test "$reply" = ${FILES}\\t
    set reply (__fish_complete_path "$current")
  end
  string join \\n -- $prefix$reply
end
complete -c pollux -f -a '(__pollux)'
`;

const SCRIPTS: Readonly<Record<string, typeof bash>> = { bash, zsh, fish };

/** `program` is the root of the whole command tree. Commander has checked that `shell` is a key of `SCRIPTS`. */
export const completionScript = (shell: string, program: AnyCommand): string =>
  must(SCRIPTS[shell], 'commander checks the shell')(visibleTree(program).flatMap(rowsOf));
