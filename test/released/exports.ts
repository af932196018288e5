/** Finds things in a built checkout by their names: releases keep them in other files. */
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { walkFiles } from '../support/repository.ts';

export async function exportOf<Value>(checkout: string, name: string): Promise<Value> {
  const dist = path.join(checkout, 'dist');
  const files = [...(await walkFiles(dist, 'src')), ...(await walkFiles(dist, 'test'))];
  const declared = new RegExp(`^export (?:async )?(?:function|const|class) ${name}\\b`, 'm');
  for (const file of files.filter((one) => one.endsWith('.js') && !one.endsWith('.test.js'))) {
    const full = path.join(dist, file);
    if (!declared.test(await readFile(full, 'utf8'))) continue;
    const exported: Record<string, Value> = await import(pathToFileURL(full).href);
    const value = exported[name];
    if (value !== undefined) return value;
  }
  throw new Error(`nothing below ${dist} exports ${name}`);
}
