/** The parts of a Markdown page that tests check: code blocks, links and anchors. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../support/repository.ts';

/** `lead` is the paragraph just before the block. */
export type CodeBlock = { readonly language: string; readonly code: string; readonly lead: string };

const FENCED = /^ *```([\w ]*)\n(.*?)^ *```$/gms;

export const readText = (file: string): string => readFileSync(join(repositoryRoot, file), 'utf8');

export const codeBlocksOf = (page: string): CodeBlock[] =>
  [...page.matchAll(FENCED)].map(({ 1: language = '', 2: code = '', index }) => ({
    language,
    code,
    lead: page.slice(0, index).trimEnd().split('\n\n').at(-1) ?? '',
  }));

/** The targets of links, images and link definitions, except those with a scheme such as `https:`. */
export function relativeLinksOf(page: string): string[] {
  const prose = page.replace(FENCED, '').replace(/`[^`\n]*`/g, '');
  return [...prose.matchAll(/\]\(([^)\s]+)[^)]*\)|^\[[^\]]+\]: +(\S+)/gm)]
    .map(([, inline, defined]) => inline ?? defined ?? '')
    .filter((target) => !/^[a-z]+:/.test(target));
}

/** The anchors of the headings as GitHub makes them: a repeated heading gets `-1`, `-2` and so on. */
export function anchorsOf(page: string): string[] {
  const slugs = [...page.replace(FENCED, '').matchAll(/^#+ +(.+)$/gm)].map(([, heading = '']) =>
    heading
      .trim()
      .toLowerCase()
      .replace(/\]\([^)]*\)/g, '')
      .replace(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-'),
  );
  return slugs.map((slug, at) => {
    const earlier = slugs.slice(0, at).filter((other) => other === slug).length;
    return earlier === 0 ? slug : `${slug}-${earlier}`;
  });
}
