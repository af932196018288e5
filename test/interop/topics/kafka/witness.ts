import { resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { must } from '../../../../src/core/primitives/assert.ts';
import { repositoryRoot } from '../../../support/repository.ts';
import type { Host } from '../../../support/sites.ts';
import { findKafkaJars, KAFKA, KAFKA_STREAMS, OLDER_KAFKA_STREAMS } from '../../rocketmq/jars.ts';
import { javaLine } from '../../rocketmq/java-process.ts';

/** A SASL login makes Java look up the names of addresses. No name server answers in a namespace, so each lookup would time out. */
export const WITHOUT_DNS = { 'jdk.net.hosts.file': '/etc/hosts' };

const PROGRAMS = {
  KafkaWitness: KAFKA,
  NewerGroups: KAFKA_STREAMS,
  OlderClients: OLDER_KAFKA_STREAMS,
} as const;

/** Sends one command to the Java program, and returns its answer. The program's source file defines the verbs. */
export type Java = (verb: string, topic: string, ...rest: readonly (string | number)[]) => Promise<string>;

export async function startWitness(
  name: keyof typeof PROGRAMS,
  host: Host,
  home: string,
  parameters: readonly string[],
) {
  const main = resolve(repositoryRoot, `test/interop/topics/kafka/${name}.java`);
  const program = {
    jars: await findKafkaJars(PROGRAMS[name]),
    version: PROGRAMS[name].artifact,
    home,
    says: '',
    properties: WITHOUT_DNS,
  };
  const child = host.spawn(javaLine({ ...program, main, parameters }), {
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  const waiting: ((words: readonly string[]) => void)[] = [];
  createInterface(must(child.stdout, 'it is piped')).on('line', (line) => {
    const [number, ...words] = line.split(' ');
    waiting[Number(number)]?.(words);
  });
  const ended = new Promise<readonly string[]>((done) =>
    child.once('exit', (code) => done(['failed', `the witness has ended with ${code}`])),
  );
  child.stdin?.on('error', () => undefined);
  const java: Java = async (...words) => {
    const answer = new Promise<readonly string[]>((done) =>
      child.stdin?.write(`${waiting.push(done) - 1} ${words.join(' ')}\n`),
    );
    const [verdict, ...text] = await Promise.race([answer, ended]);
    if (verdict !== 'ok') throw new Error(`${words.join(' ')}: ${text.join(' ')}`);
    return text.join(' ');
  };
  return { java, kill: async () => child.kill('SIGKILL') };
}
