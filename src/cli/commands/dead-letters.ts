/** `pollux dead-letters`. */
import type { Complete } from '../register.ts';

export const deadLetters: Complete = () => undefined;
