/** `pollux clients`. */
import type { Complete } from '../register.ts';

export const clients: Complete = () => undefined;
