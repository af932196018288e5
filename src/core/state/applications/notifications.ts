/** Silences of owners' alerts, and the record of which alerts a webhook has been told. */
export const NOTIFICATION_FIELDS = {};
export const NOTIFICATION_COMMANDS = [] as const;
