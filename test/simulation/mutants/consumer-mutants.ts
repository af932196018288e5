/** Mistakes of consumers, of their scripts, and of trimming. */
import type { Mutant } from './mutant.ts';

const OWNERSHIP = 'src/core/streams/ownership-scripts.ts';
const TRIMMING = 'src/core/streams/trimming.ts';
const MASTER_READER = 'src/sdk/consuming/master-reader.ts';
const QUEUE_READER = 'src/sdk/consuming/queue-reader.ts';

const GENERATION_CHECK = 'if not owns(owner, ARGV[3]) then';

const OF_CONSUMERS: readonly Mutant[] = [
  {
    name: 'measure-a-lease-by-a-clock-that-sleeps',
    file: 'src/sdk/consuming/lease.ts',
    find: 'now.wallMs - since.wallMs',
    replace: '0',
    scenario: 'consumer-on-a-suspended-machine',
  },
  {
    name: 'hand-over-under-the-same-generation',
    file: OWNERSHIP,
    find: "(was == 'own' and 0.0 or 1.0)",
    replace: '0.0',
    scenario: 'consumer-whose-take-arrives-late',
  },
  {
    name: 'acknowledge-under-an-old-generation',
    file: OWNERSHIP,
    find: GENERATION_CHECK,
    replace: 'if false then',
    scenario: 'consumer-whose-take-arrives-late',
  },
  {
    name: 'read-under-an-old-generation',
    file: OWNERSHIP,
    find: GENERATION_CHECK,
    replace: "if not owns(owner, ARGV[3]) then ARGV[4] = '' elseif false then",
    scenario: 'consumer-whose-take-arrives-late',
  },
  {
    name: 'renew-a-lease-at-a-deposed-master',
    file: MASTER_READER,
    find: 'if (count >= waitCount) return true;',
    replace: 'if (count >= 0) return true;',
    scenario: 'consumer-in-a-lost-idc',
  },
  {
    name: 'acknowledge-a-message-that-failed',
    file: 'src/sdk/consuming/queue-work.ts',
    find: "if (outcome === 'handled') this.handled.push(job);",
    replace: 'if (outcome) this.handled.push(job);',
    scenario: 'consumers-with-failing-and-long-handlers',
  },
  {
    name: 'put-aside-without-a-dead-letter',
    file: OWNERSHIP,
    find: "call('XADD', KEYS[3], '*', unpack(fields))",
    replace: '',
    scenario: 'consumers-with-failing-and-long-handlers',
  },
  {
    name: 'forget-what-the-last-owner-left-pending',
    file: QUEUE_READER,
    find: 'needsListing: true,',
    replace: 'needsListing: false,',
    scenario: 'consumer-that-crashes',
  },
  {
    name: 'deal-queues-to-a-session-that-has-ended',
    file: 'src/core/sessions/registry.ts',
    find: 'place?.roster.enrolled.delete(report.session);',
    replace: '',
    scenario: 'consumer-that-crashes',
  },
  {
    name: 'release-a-queue-under-a-running-handler',
    file: QUEUE_READER,
    find: 'work.ready.length + work.running.size === 0',
    replace: 'work.ready.length === 0',
    scenario: 'consumers-with-failing-and-long-handlers',
  },
  {
    name: 'pass-a-message-that-waits-for-its-retry',
    file: QUEUE_READER,
    find: '(this.#isOrdered ? 1 : CONSUMER_LIMITS.postponedPerQueue)',
    replace: 'CONSUMER_LIMITS.postponedPerQueue',
    scenario: 'consumers-with-failing-and-long-handlers',
  },
  {
    name: 'read-an-ordered-queue-side-by-side',
    file: 'src/sdk/consuming/group-member.ts',
    find: 'isOrdered: route.order',
    replace: 'isOrdered: false',
    scenario: 'consumers-with-failing-and-long-handlers',
  },
  {
    name: 'trim-what-is-pending',
    file: TRIMMING,
    find: 'group.pending > 0 and',
    replace: 'false and',
    scenario: 'consumer-that-crashes',
  },
  {
    name: 'trim-before-a-declared-group-has-started',
    file: TRIMMING,
    find: 'if not isFound[ARGV[at]] then',
    replace: 'if false then',
    scenario: 'consumers-with-failing-and-long-handlers',
  },
].map((mutant) => ({ ...mutant, profile: 'consumers' }));

const BATCHES = 'src/sdk/consuming/batches.ts';

const OF_BATCHES: readonly Mutant[] = [
  {
    name: 'blame-each-message-of-a-failed-batch',
    file: BATCHES,
    find: 'batchSize > 1 ?',
    replace: 'batchSize < 0 ?',
  },
  {
    name: 'put-aside-what-is-retried-for-ever',
    file: BATCHES,
    find: ' && !retriesForEver',
    replace: '',
  },
  {
    name: 'batch-the-newest-messages-first',
    file: 'src/sdk/consuming/queue-work.ts',
    find: 'ready.splice(0, most)',
    replace: 'ready.splice(-most)',
  },
  {
    name: 'acknowledge-more-than-the-handler-got',
    file: 'src/sdk/consuming/queue-work.ts',
    find: 'run.jobs.map(',
    replace: 'run.jobs.slice(0, 3).map(',
  },
].map((mutant) => ({ ...mutant, profile: 'batches' }));

const PHASES = 'src/governance/brokers/streams/changes/phases.ts';
const WRITE_COMMAND = 'src/governance/brokers/streams/client/write-command.ts';

const OF_QUEUE_CHANGES: readonly Mutant[] = [
  {
    name: 'retire-a-queue-that-is-not-read',
    file: PHASES,
    find: 'if (retiringOf(survey).length === 0) return',
    replace: 'if (survey) return',
  },
  {
    name: 'pass-a-cut-before-the-old-queue-is-finished',
    file: 'src/governance/brokers/streams/changes/cuts.ts',
    find: "!held.has(classOf('to', queue))",
    replace: 'true',
  },
  {
    name: 'write-an-ordered-topic-past-the-fence',
    file: WRITE_COMMAND,
    find: 'order || ',
    replace: '',
  },
  {
    name: 'trust-an-unconfirmed-route-for-ever',
    file: WRITE_COMMAND,
    find: 'Math.abs(confirmedMsAgo) > ROUTE_TRUSTED_MS',
    replace: 'false',
  },
  {
    name: 'drop-the-delayed-messages-of-a-retiring-queue',
    file: 'src/governance/brokers/streams/changes/delayed-transfer.ts',
    find: 'allOf(found.map(copy))',
    replace: 'allOf([])',
  },
].map((mutant) => ({ ...mutant, profile: 'queue-changes', seeds: 60 }));

export const CONSUMER_MUTANTS: readonly Mutant[] = [...OF_CONSUMERS, ...OF_BATCHES, ...OF_QUEUE_CHANGES];
