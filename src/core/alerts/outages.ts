/** An outage is the time in which a group or a broker set takes no writes. */
import type { Alert } from './board.ts';
import { entryOf } from './catalogue.ts';

export const isOutage = ({ name }: Pick<Alert, 'name'>): boolean => entryOf(name)?.stopsWrites === true;
