/** `pollux topic stop-writes` and `resume-writes`. */
import { commandLine, DEFAULT_CLUSTER } from '../../core/primitives/command-line.ts';
import { durationText } from '../../core/primitives/figure-text.ts';
import { usage } from '../connection.ts';
import { readDuration } from '../option-values.ts';
import { done, type Outcome } from '../outcome.ts';
import type { Complete, Invocation } from '../register.ts';
import { lineList } from '../terminal.ts';

async function setStop(
  { ask, cluster }: Invocation,
  topic: string,
  forMs: number,
  text: string,
): Promise<Outcome> {
  const answer = await ask('waiting for the brokers', 'writeStopSet', {
    parameters: { topic },
    query: cluster === DEFAULT_CLUSTER ? {} : { cluster },
    body: { forMs },
  });
  return done(answer, lineList([text, ...(answer.notes ?? [])]));
}

export const stopWrites: Complete = (command, register) =>
  register(
    command
      .argument('<topic>')
      .requiredOption(
        '--for <duration>',
        'how long the topic stays read-only, such as 5m; the maximum is one day',
        readDuration,
      ),
    (invocation, { positionals: [topic], options: { for: forMs } }) => {
      if (forMs <= 0) throw usage('--for has to be longer than 0');
      const text = `${topic} is read-only for ${durationText(forMs)}; '${commandLine('topic resume-writes', [topic], { cluster: invocation.cluster })}' ends that`;
      return setStop(invocation, topic, forMs, text);
    },
  );

export const resumeWrites: Complete = (command, register) =>
  register(command.argument('<topic>'), (invocation, { positionals: [topic] }) =>
    setStop(invocation, topic, 0, `no stop holds the writes to ${topic}`),
  );
