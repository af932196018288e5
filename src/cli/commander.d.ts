/**
 * Replaces commander's types with those of `@commander-js/extra-typings`, which infer a command's arguments
 * and options from their declarations. Only the compiler reads that package. At run time, the plain
 * `commander` is loaded.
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
