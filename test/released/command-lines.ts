/** Command lines as somebody typed them, run to their first question to the tier, which refuses it. */
import { rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';

type World = {
  readonly stdout: { write(text: string): unknown };
  readonly stderr: { write(text: string): unknown };
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly isTTY: boolean;
  readonly fetch: typeof fetch;
  readonly version: string;
};
export type RunCli = (argv: readonly string[], io: World) => Promise<number>;

export type Asked = { readonly method: string; readonly path: string; readonly body: unknown };

const WRONG_USAGE = 2;
/** A released node refuses a request for a page of these. The command then has to ask what the release asked. */
const LISTS_WITHOUT_PAGES = ['/v1/groups', '/v1/topics', '/v1/consumer-groups', '/v1/broker-sets'];

/** The files that words in capitals stand for, made anew for each line. */
function filesIn(directory: string, backup: string): ReadonlyMap<string, string> {
  const [token, secret, fresh] = [
    path.join(directory, 'token'),
    path.join(directory, 'secret'),
    path.join(directory, 'new'),
  ];
  writeFileSync(token, 'sesame\n', { mode: 0o600 });
  writeFileSync(secret, 'a-secret-of-a-released-tier-0123456789\n', { mode: 0o600 });
  rmSync(fresh, { force: true });
  return new Map([
    ['TOKEN_FILE', token],
    ['SECRET_FILE', secret],
    ['NEW_FILE', fresh],
    ['BACKUP_FILE', backup],
  ]);
}

/**
 * What the line asks for first; an error with what was said where it asks for nothing. `runCli` is that of the build in
 * question, `directory` takes the files that the line names, and `backup` stands for BACKUP_FILE.
 */
export async function askedBy(
  runCli: RunCli,
  line: string,
  directory: string,
  backup: string,
): Promise<Asked> {
  let said = '';
  let first: Asked | null = null;
  const keep = { write: (text: string) => (said += text) };
  const refuse: typeof fetch = async (input, init) => {
    const request = new Request(input, init);
    const { pathname, search, searchParams } = new URL(request.url);
    if (LISTS_WITHOUT_PAGES.includes(pathname) && searchParams.has('limit'))
      return Response.json(
        { error: { code: 'invalidRequest', message: 'unknown field limit' } },
        { status: 400 },
      );
    const text = await request.text();
    first ??= {
      method: request.method,
      path: `${pathname}${search}`,
      body: text === '' ? null : JSON.parse(text),
    };
    const error = { code: 'unauthorized', message: 'this tier refuses everything' };
    return Response.json({ error }, { status: 401 });
  };
  const files = filesIn(directory, backup);
  const words = line.split(' ').map((word) => files.get(word) ?? word);
  const env = { POLLUX_TOKEN: 'sesame', NEW_PASSWORD: 'a-new-password' };
  const code = await runCli(words, {
    stdout: keep,
    stderr: keep,
    env,
    isTTY: false,
    fetch: refuse,
    version: '',
  });
  if (first === null || code === WRONG_USAGE) throw new Error(`${line}: exit code ${code}: ${said}`);
  return first;
}
