/** The parts of the state that the worker needs for webhooks. */
import type { NodeSide } from './ports.ts';

export type NotificationCalls = Record<never, never>;

export const notificationCalls = (_side: NodeSide): NotificationCalls => ({});
