/** Every reference to a page resolves, whether it stands in another page, in an alert or in the code. */
import assert from 'node:assert/strict';
import { posix } from 'node:path';
import { test } from 'node:test';
import { ALERTS, type AlertEntry } from '../../src/core/alerts/catalogue.ts';
import { repositoryRoot, walkFiles } from '../support/repository.ts';
import { anchorsOf, readText, relativeLinksOf } from './markdown.ts';

/** `file` is a path from the root of the repository. */
type Link = { readonly from: string; readonly file: string; readonly anchor: string | undefined };

const INDEX = 'docs/README.md';
const files = await walkFiles(repositoryRoot, '.');
const pages = files.filter((file) => file.endsWith('.md'));
const manual = pages.filter((page) => page.startsWith('docs/'));

function linkOf(from: string, folder: string, target: string): Link {
  const [path = '', anchor] = target.split('#');
  return { from, file: path === '' ? from : posix.join(folder, path).replace(/\/$/, ''), anchor };
}

const linksOf = (page: string): Link[] =>
  relativeLinksOf(readText(page)).map((target) => linkOf(page, posix.dirname(page), target));

const exists = (path: string): boolean => files.some((file) => file === path || file.startsWith(`${path}/`));

const resolves = ({ file, anchor }: Link): boolean =>
  anchor === undefined ? exists(file) : pages.includes(file) && anchorsOf(readText(file)).includes(anchor);

const textOf = ({ from, file, anchor }: Link): string => `${from}: ${file}${anchor ? `#${anchor}` : ''}`;

const broken = (links: readonly Link[]): string[] => links.filter((link) => !resolves(link)).map(textOf);

test('a missing file and a missing anchor count as broken, and code is no link', () => {
  const page = '[a](none.md) [b](#none) [c](../README.md#pollux) `[d](code.md)` [e](https://example.com)';
  const links = relativeLinksOf(page).map((target) => linkOf(INDEX, 'docs', target));
  assert.deepEqual(broken(links), [`${INDEX}: docs/none.md`, `${INDEX}: ${INDEX}#none`]);
  const headings = "## A node's `--plan`\n```sh\n# a comment\n```\n## Undo\n## Undo\n";
  assert.deepEqual(anchorsOf(headings), ['a-nodes---plan', 'undo', 'undo-1']);
});

test('every relative link of every page resolves', () => {
  const links = pages.flatMap(linksOf);
  assert.ok(links.length > 100, `only ${links.length} links`);
  assert.deepEqual(broken(links), []);
});

test('the page of every alert resolves', () => {
  const links = Object.entries<AlertEntry>(ALERTS).flatMap(([name, { page }]) =>
    page === undefined ? [] : [linkOf(name, 'docs', page)],
  );
  assert.notEqual(links.length, 0);
  assert.deepEqual(broken(links), []);
});

test('every path into the manual that src or deploy names resolves', () => {
  const links = files
    .filter((file) => /^(src|deploy)\//.test(file))
    .flatMap((file) =>
      [...readText(file).matchAll(/(?<![\w/])docs\/[\w/-]+\.(?:md|png)(?:#[\w-]+)?/g)].map(([target]) =>
        linkOf(file, '.', target),
      ),
    );
  assert.notEqual(links.length, 0);
  assert.deepEqual(broken(links), []);
});

test('no page of the manual links into src or test', () => {
  const intoCode = manual.flatMap(linksOf).filter(({ file }) => /^(src|test)(\/|$)/.test(file));
  assert.deepEqual(intoCode.map(textOf), []);
});

test('every page of the manual is in its index', () => {
  const listed = [INDEX, ...linksOf(INDEX).map(({ file }) => file)];
  const unlisted = manual.filter((page) => !listed.includes(page));
  assert.deepEqual(unlisted, []);
});
