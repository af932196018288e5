/** `pollux apply`. */
import type { Complete } from '../register.ts';

export const apply: Complete = () => undefined;
