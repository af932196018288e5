import type { Installation } from '../installation.ts';
import type { Traffic } from '../traffic.ts';

/** Runs a part of a trial as a test of its own. */
export type Step = (name: string, run: () => Promise<void>) => Promise<void>;

/** Installs the chart, and works on it under traffic. Returns that traffic. */
export type Trial = (installation: Installation, step: Step) => Promise<Traffic>;
