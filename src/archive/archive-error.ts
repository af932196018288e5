/**
 * A failure of the archive's surroundings, such as a full disk, a lost bucket or a missing package. Any step can meet
 * one, so it is thrown. The archiver then retries, and a command ends with the message.
 */
export class ArchiveError extends Error {}
