/** `pollux silence`. */
import type { Complete } from '../register.ts';

export const silence: Complete = () => undefined;
