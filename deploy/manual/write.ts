/** Writes the generated pages of the manual: `npm run -s docs:reference`, which runs in the project's root. */
import { writeFileSync } from 'node:fs';
import { GENERATED_PAGES } from './pages.ts';

for (const [file, generate] of Object.entries(GENERATED_PAGES)) writeFileSync(file, await generate());
