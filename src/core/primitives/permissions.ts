/** What a topic's permission allows. A permission of a later release allows nothing. */

export const allowsWrites = (permission: string): boolean =>
  permission === 'write' || permission === 'readWrite';

export const allowsReads = (permission: string): boolean =>
  permission === 'read' || permission === 'readWrite';
