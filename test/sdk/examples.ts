/** The SDK's examples as whole programs: the code blocks of the README and the manual, and every `@example`. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../support/repository.ts';

export type Example = { readonly place: string; readonly code: string; readonly isTyped: boolean };

const BLOCK = /^```(?:ts|js|typescript|javascript)\n(.*?)^```/gms;
const COMMENT = /@example\b[^\n]*\n(.*?)(?=^\s*\* @|\*\/)/gms;
const IMPORTS =
  "import { Consumer, Producer, RouteClient } from 'pollux';\nimport { AdminClient } from 'pollux/admin';\n";

function examplesIn(file: string): Example[] {
  const text = readFileSync(join(repositoryRoot, file), 'utf8');
  const isPage = file.endsWith('.md');
  return [...text.matchAll(isPage ? BLOCK : COMMENT)].map(({ 0: whole, 1: code = '', index }) => ({
    place: `${file}:${text.slice(0, index).split('\n').length}`,
    code: isPage ? code : IMPORTS + code.replace(/^\s*\* ?(?:```\w*)?/gm, ''),
    isTyped: !whole.startsWith('```j'),
  }));
}

const filesIn = (folder: string, ending: RegExp): string[] =>
  readdirSync(join(repositoryRoot, folder), { recursive: true, encoding: 'utf8' })
    .filter((file) => ending.test(file))
    .map((file) => `${folder}/${file}`);

/** A block that configures a stock client is no example of the SDK. The test of its page runs it. */
const usesSdk = ({ code }: Example): boolean => !/from 'ioredis'/.test(code) || /from 'pollux/.test(code);

export const examples = (): Example[] =>
  ['README.md', ...filesIn('src/sdk', /\.ts$/), ...filesIn('docs', /\.md$/)]
    .flatMap(examplesIn)
    .filter(usesSdk);
