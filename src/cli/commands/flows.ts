/** `pollux flows`. */
import type { Complete } from '../register.ts';

export const flows: Complete = () => undefined;
