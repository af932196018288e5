/** The names that earlier releases had for an option. They still work, and help and completion omit them. */
import { Option } from 'commander';
import type { AnyCommand } from './register.ts';

type Renamed = Pick<Option, 'attributeName' | 'parseArg'>;

/** Stores its value as that of the current option, so a command's body, defaults and conflicts know only one of them. */
class FormerOption extends Option<string> {
  readonly #current: Renamed;

  constructor(flags: string, current: Renamed) {
    super(flags);
    this.#current = current;
  }

  override attributeName(): string {
    return this.#current.attributeName();
  }
}

const FORMER_OPTIONS = new WeakMap<object, FormerOption>();

/** Notes the former flags of `option`. `read` is needed if they took another form of value, such as a number of seconds. */
export function formerly<Current extends Renamed>(
  flags: string,
  option: Current,
  read?: (text: string) => number,
): Current {
  const former = new FormerOption(flags, option);
  const parse = read ?? option.parseArg;
  if (parse !== undefined) former.argParser(parse);
  former.hideHelp();
  FORMER_OPTIONS.set(option, former);
  return option;
}

/** The options of `command` that had another name. */
export const renamedOptions = (command: AnyCommand) =>
  command.options.flatMap((current) => {
    const former = FORMER_OPTIONS.get(current);
    return former === undefined ? [] : { former, current };
  });

/** Lets `command` accept the former names of its options. A line that has both names of one option is refused. */
export function acceptFormerOptions(command: AnyCommand): void {
  for (const { former, current } of renamedOptions(command)) {
    command.addOption(former);
    const given = new Set<string>();
    for (const name of [former.name(), current.name()])
      command.on(`option:${name}`, () => {
        if (given.add(name).size === 1) return;
        command.error(
          `error: ${former.long} is the former name of ${current.long}; give only ${current.long}`,
          {
            code: 'commander.conflictingOption',
          },
        );
      });
  }
}
