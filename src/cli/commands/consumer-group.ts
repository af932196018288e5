/** `pollux consumer-group`. */
import type { Complete } from '../register.ts';

export const consumerGroup: Complete = () => undefined;
