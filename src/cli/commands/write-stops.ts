/** `pollux topic stop-writes` and `resume-writes`, for topics on RocketMQ. */
import { commandLine } from '../../core/primitives/command-line.ts';
import { durationText } from '../../core/primitives/figure-text.ts';
import { usage } from '../connection.ts';
import { readDuration } from '../option-values.ts';
import { done, type Outcome } from '../outcome.ts';
import type { Complete, Invocation } from '../register.ts';
import { oneLine } from '../terminal.ts';

async function setStop({ ask }: Invocation, topic: string, forMs: number, text: string): Promise<Outcome> {
  const answer = await ask('waiting for the brokers', 'writeStopSet', {
    parameters: { topic },
    body: { forMs },
  });
  return done(answer, oneLine(text));
}

export const stopWrites: Complete = (command, register) =>
  register(
    command.argument('<topic>').requiredOption('--for <duration>', 'such as 5m; at most a day', readDuration),
    (invocation, { positionals: [topic], options: { for: forMs } }) => {
      if (forMs <= 0) throw usage('--for has to be longer than 0');
      const text = `${topic} is read-only for ${durationText(forMs)}, and producers notice that with their next poll for routes; '${commandLine('topic resume-writes', [topic])}' ends that`;
      return setStop(invocation, topic, forMs, text);
    },
  );

export const resumeWrites: Complete = (command, register) =>
  register(command.argument('<topic>'), (invocation, { positionals: [topic] }) =>
    setStop(
      invocation,
      topic,
      0,
      `no stop holds the writes to ${topic}; producers notice that with their next poll for routes`,
    ),
  );
