/**
 * Replaces commander's types by those that infer a command's arguments and options from their declarations. Only the
 * compiler reads the package; at run time, `commander` is itself.
 */
declare module 'commander' {
  export {
    Argument,
    Command,
    CommanderError,
    type CommandUnknownOpts,
    Help,
    InvalidArgumentError,
    Option,
    type OptionValues,
  } from '@commander-js/extra-typings';
}
