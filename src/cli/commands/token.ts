/**
 * `pollux tier token`. A new token is written to a file before it is sent to the nodes, and is never
 * printed. So a token that the nodes have accepted survives a lost answer or a closed terminal.
 */

import { randomBytes } from 'node:crypto';
import { closeSync, fsyncSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { Command, Option } from 'commander';
import type { Committed } from '../../contract/scalars.ts';
import { type Grant, grantText, ROLE_MEANINGS, ROLES, scopeEntryOf } from '../../core/access/roles.ts';
import { optionsText } from '../../core/primitives/command-line.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import type { AdminAnswer } from '../../sdk/admin-client.ts';
import { isRefusedWith } from '../ask.ts';
import { tokenInFile, usage } from '../connection.ts';
import { collect, readDuration } from '../option-values.ts';
import { done, EXIT, failureOutcome, type Outcome } from '../outcome.ts';
import { extend, type Subcommand, subcommands } from '../register.ts';
import { type Paint, table } from '../terminal.ts';
import { timeText } from '../words.ts';

type TokenSource = { readonly out?: string; readonly from?: string };

const withTokenSource = (command: Command) =>
  command
    .option('--out <file>', 'generate the token, and write it to this new file, readable only by you')
    .addOption(new Option('--from <file>', 'use the token in this file').conflicts('out'));

/**
 * Generates a token, writes it to a new file and returns it. An existing file is never overwritten, because it may hold
 * the only valid token.
 */
export function makeTokenFile(file: string): string {
  const made = randomBytes(LIMITS.madeTokenBytes).toString('base64url');
  let descriptor: number | null = null;
  try {
    descriptor = openSync(file, 'wx', 0o600);
    writeFileSync(descriptor, `${made}\n`);
    fsyncSync(descriptor);
    return made;
  } catch (error) {
    if (!(error instanceof Error && 'code' in error)) throw error;
    if (descriptor !== null) rmSync(file, { force: true });
    throw usage(
      error.code === 'EEXIST'
        ? `--out: ${file} exists already; name a new file, or take its token with --from`
        : `--out: cannot write ${file}: ${error.message}`,
    );
  } finally {
    if (descriptor !== null) closeSync(descriptor);
  }
}

async function sendToken(
  { out, from }: TokenSource,
  send: (token: string) => Promise<AdminAnswer<Committed>>,
  success: string,
): Promise<Outcome> {
  const file = out ?? from;
  if (file === undefined || file === '-')
    throw usage('name a file: --out FILE gets a new token, --from FILE holds one that you made');
  const answer = await send(out === undefined ? tokenInFile(file, '--from') : makeTokenFile(file));
  if (answer.ok) return done(answer.value, `${success}; the token is in ${file}`);
  const { failure } = answer;
  const outcome = failureOutcome(failure);
  const metBug = isRefusedWith(failure, 'internalError');
  if (outcome.exit === EXIT.outcomeUnknown || metBug) {
    const check = `keep ${file}: an admin's 'pollux tier token list' shows whether the tier took the token`;
    return { ...outcome, text: `${outcome.text}\n  ${check}` };
  }
  // If a proxy repeated the request, the repeat gets one of these refusals although the token is valid. Keep its file.
  const mayCount =
    failure.kind === 'refused' &&
    (failure.refusal.code === 'unauthorized' || failure.refusal.field === 'token');
  if (out === undefined) return outcome;
  if (mayCount)
    return {
      ...outcome,
      text: `${outcome.text}\n  ${out} is kept: try again with ${optionsText({ from: out })}`,
    };
  rmSync(out, { force: true });
  return outcome;
}

const withLifetime = (command: Command) =>
  command.option('--valid-for <duration>', 'the token expires after this time, such as 90d', readDuration);

const ROLE_HELP = ['', 'Roles:', ...ROLES.map((role) => `  ${role.padEnd(10)}${ROLE_MEANINGS[role]}`)].join(
  '\n',
);

const tokenAdd: Subcommand = (register) =>
  register(
    extend(withTokenSource(new Command('add')), withLifetime)
      .description('add a token for a person or a program')
      .argument('<name>', "the token's name, which the history shows as the author of changes")
      .addOption(
        new Option(
          '--role <role>',
          "the token's role, which decides what it may do (default: admin)",
        ).choices(ROLES),
      )
      .option(
        '--scope <name>',
        "limit the token to this application (roles client and owner) or broker group (roles broker and operator), as [CLUSTER/]NAME, or '*' for all; an operator's groups can also be selected by owner:TEAM or label:NAME=VALUE; repeatable",
        collect((text) => text),
      )
      .addHelpText('after', ROLE_HELP),
    ({ client, cluster, progress }, { positionals: [name], options }) => {
      const { role = 'admin' } = options;
      const scope = (options.scope ?? [])
        .flatMap((text) => text.split(','))
        .map((one) => scopeEntryOf(one, cluster));
      const grant = { role, scope, validForMs: options.validFor };
      return sendToken(
        options,
        (token) =>
          progress.during(`adding ${name}`, client.call('tokenAdd', { body: { name, token, ...grant } })),
        `${name} is added as ${grantText({ role, scope })}`,
      );
    },
  );

function expiryText(paint: Paint, { expiresWallMs }: Grant): string {
  if (expiresWallMs === null) return 'never';
  return expiresWallMs > Date.now()
    ? timeText(expiresWallMs)
    : paint.bad(`${timeText(expiresWallMs)}, expired`);
}

const tokenList: Subcommand = (register) =>
  register(
    new Command('list').description('list the names and roles of all tokens, oldest first'),
    async ({ ask, paint }) => {
      const answer = await ask('asking for the tokens', 'tokenList', {});
      const rows = answer.tokens.map(({ name, createdWallMs, own, grant }) => [
        name,
        grantText(grant),
        timeText(createdWallMs),
        expiryText(paint, grant),
        own ? paint.good('yes') : 'no',
      ]);
      return done(answer, table(paint, ['NAME', 'ROLE', 'SINCE', 'EXPIRES', 'YOURS'], rows));
    },
  );

const tokenRotate: Subcommand = (register) =>
  register(
    extend(withTokenSource(new Command('rotate')), withLifetime)
      .description('replace a token, which may be your own; the old one stops working at once')
      .argument('<name>'),
    ({ client, progress }, { positionals: [name], options }) => {
      return sendToken(
        options,
        (token) =>
          progress.during(
            `rotating ${name}`,
            client.call('tokenRotate', {
              parameters: { name },
              body: { token, validForMs: options.validFor },
            }),
          ),
        `${name} is rotated, and its former token has ended`,
      );
    },
  );

const tokenRevoke: Subcommand = (register) =>
  register(
    new Command('revoke')
      .description('revoke a token at once; you cannot revoke the token that you are using')
      .argument('<name>'),
    async ({ ask }, { positionals: [name] }) => {
      const answer = await ask(`revoking ${name}`, 'tokenRevoke', { parameters: { name } });
      return done(
        answer,
        `${name} is revoked; tokens that it added stay, and 'pollux tier token list' shows all`,
      );
    },
  );

export const token = subcommands(tokenAdd, tokenList, tokenRotate, tokenRevoke);
