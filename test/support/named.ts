import assert from 'node:assert/strict';

/**
 * Picks test cases from a catalogue by name. An unknown name is an error, so a renamed case cannot drop out of a run
 * unnoticed.
 */
export const named = <Case extends { readonly name: string }>(
  catalogue: readonly Case[],
  names: readonly string[],
): readonly Case[] =>
  names.map(
    (name) => catalogue.find((one) => one.name === name) ?? assert.fail(`there is no case named ${name}`),
  );
