/** `pollux application`. */
import type { Complete } from '../register.ts';

export const application: Complete = () => undefined;
