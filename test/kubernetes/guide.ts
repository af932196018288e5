/** The commands and the code of docs/guides/kubernetes.md. */
import assert from 'node:assert/strict';
import { codeBlocksOf, readText } from '../manual/markdown.ts';

/** Returns the code block at `position` below a heading, with each placeholder of `replacements` replaced. */
export function printed(
  heading: string,
  position: number,
  replacements: Record<string, string> = {},
): string {
  const sections = readText('docs/guides/kubernetes.md').split(/^##+ /m);
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? '';
  let code = codeBlocksOf(section)[position]?.code ?? assert.fail(`"${heading}" has no block ${position}`);
  for (const [placeholder, text] of Object.entries(replacements)) {
    assert.ok(code.includes(placeholder), `the block below "${heading}" lacks ${placeholder}`);
    code = code.replaceAll(placeholder, text);
  }
  return code;
}
