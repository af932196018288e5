/** `pollux backlog`. */
import type { Complete } from '../register.ts';

export const backlog: Complete = () => undefined;
