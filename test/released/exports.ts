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

/** A constant that a test of the checkout does not export. Its file is run up to the first test, without being changed. */
export async function privateConstantOf<Value>(checkout: string, name: string): Promise<Value> {
  const dist = path.join(checkout, 'dist');
  for (const file of (await walkFiles(dist, 'test')).filter((one) => one.endsWith('.test.js'))) {
    const full = path.join(dist, file);
    const [head = ''] = (await readFile(full, 'utf8')).split(/^(?:test|it|describe)\(/m);
    if (!head.includes(`\nconst ${name} = `)) continue;
    const source = head.replace(/(?<=from ["'])\.[^"']+/g, (one) => new URL(one, pathToFileURL(full)).href);
    const text = encodeURIComponent(`${source}\nexport default ${name};`);
    const loaded: { default: Value } = await import(`data:text/javascript,${text}`);
    return loaded.default;
  }
  throw new Error(`no test below ${dist} declares ${name}`);
}
