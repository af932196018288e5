/** `pollux inspect`. */
import type { Complete } from '../register.ts';

export const inspect: Complete = () => undefined;
