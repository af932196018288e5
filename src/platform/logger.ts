/**
 * Logs one JSON object a line, to standard error or to a file. Fields that are named like secrets are redacted, because
 * logs get copied into tickets. Control characters are escaped, because logs are read in terminals.
 */
import { type DestinationStream, pino } from 'pino';
import { visibleLines } from '../core/primitives/visible-text.ts';
import { fileOutput, type OutputFigures, openToAppend, standardOutput } from './line-output.ts';

/** What other modules need of a logger; fields come first, the sentence second. */
export type Logger = {
  debug(fields: object, message: string): void;
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
};

export type LogThreshold = 'debug' | 'info' | 'warn' | 'error' | 'silent';

export type LoggerOptions = {
  readonly level: LogThreshold;
  /** The node's name, which goes into every line. */
  readonly node: string;
  readonly to: { readonly kind: 'stderr' } | { readonly kind: 'file'; readonly path: string };
};

const SECRET_FIELDS = ['password', 'passwd', 'token', 'secret', 'authorization', 'proof'];
const NAMES_SECRET = new RegExp(`"(?:${SECRET_FIELDS.join('|')})":`);

/**
 * Redacts a line of JSON at every depth. Pino's own redaction walks and copies the fields of every line, which costs more
 * than the rest of the logging, and a large tier logs thousands of lines when it loses an IDC.
 */
function redacted(line: string): string {
  if (!NAMES_SECRET.test(line)) return line;
  const hide = (name: string, value: unknown): unknown => (SECRET_FIELDS.includes(name) ? '[hidden]' : value);
  return `${JSON.stringify(JSON.parse(line, hide))}\n`;
}

export type NodeLogger = Logger & {
  /** Writes to the same place, whatever the configured level is. */
  readonly unfiltered: Logger;
  figures(): OutputFigures;
  /** Reopens the file after log rotation. Never throws: if the file cannot be opened, the previous one stays in use. */
  reopen(): void;
};

/** Creates the node's logger, whose calls never wait for the disk or a reader. Throws if the file cannot be opened. */
export function createLogger(options: LoggerOptions): NodeLogger {
  const { to, node } = options;
  const output = to.kind === 'stderr' ? standardOutput('stderr') : fileOutput(to.path);
  output.onGap = (droppedLines) =>
    createLoggerOn(output, { level: 'error', node }).error(
      { event: 'logLinesDropped', droppedLines },
      'log lines were dropped while the log could not be written',
    );
  if (to.kind === 'file') {
    output.onFailure = ({ message }) =>
      createLoggerOn(standardOutput('stderr'), { level: 'error', node }).error(
        { event: 'logFileFailed' },
        `log.file: ${to.path} cannot be written (${message}); this node goes on, and tries again`,
      );
  }
  const logger = createLoggerOn(output, options);
  const reopen = (): void => {
    try {
      if (to.kind === 'file') output.switchTo(openToAppend(to.path));
      logger.info({ event: 'logReopened' }, 'the log goes on here; a changed configuration needs a restart');
    } catch (error) {
      logger.error(
        { event: 'logFileFailed' },
        `log.file cannot be opened again (${String(error)}); the log goes on here`,
      );
    }
  };
  return Object.assign(logger, {
    unfiltered: createLoggerOn(output, { level: 'info', node }),
    figures: () => output.figures(),
    reopen,
  });
}

/** Creates a logger with the node's format and redaction that writes to any stream. */
export function createLoggerOn(
  stream: DestinationStream,
  options: Pick<LoggerOptions, 'level' | 'node'>,
): Logger {
  return pino(
    {
      level: options.level,
      base: { node: options.node },
      timestamp: () => `,"time":"${new Date().toISOString()}"`,
      formatters: { level: (label) => ({ level: label }) },
    },
    { write: (line) => stream.write(visibleLines(redacted(line))) },
  );
}
