/** Calls the command port of one Alibaba Sentinel client (`sentinel-transport-simple-http`), as its dashboard does. */
import { z } from 'zod';
import { splitAddress } from '../../../core/primitives/address.ts';
import { abridgedName } from '../../../core/primitives/bounded-text.ts';
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import type { ServiceHost } from '../../../core/state/applications/service.ts';
import type { AddressFilter } from '../../../net/inbound/address-ranges.ts';
import type { ResourceCounts } from '../../applications/services/host-counts.ts';
import { SERVICE_LIMITS } from '../../applications/services/limits.ts';
import type { RuleChange } from '../../applications/services/rule-history.ts';
import type { SentinelRules } from '../../applications/services/sentinel-rules.ts';
import { type MetricLine, parseMetricLines } from '../../applications/services/traffic.ts';

const rulesSchema = z.array(z.record(z.string(), z.unknown()));
const basicInfoSchema = z.object({ machine: z.string() });
const count = z.number().min(0);
const clusterNodesSchema = z.array(
  z
    .object({
      resource: z.string(),
      passQps: count,
      blockQps: count,
      // Sentinel subtracts two counters that it reads one after the other, so the result can be negative.
      oneMinutePass: z.number().transform((passed) => Math.max(0, passed)),
      oneMinuteBlock: count,
      oneMinuteException: count,
    })
    .transform(
      (node): ResourceCounts => ({
        resource: abridgedName(node.resource, SERVICE_LIMITS.resourceCharacters),
        lastSecond: { passed: node.passQps, blocked: node.blockQps },
        lastMinute: {
          passed: node.oneMinutePass,
          blocked: node.oneMinuteBlock,
          failed: node.oneMinuteException,
        },
      }),
    ),
);

export class CommandPort {
  readonly #host: ServiceHost;
  readonly #isAllowed: AddressFilter;

  constructor(host: ServiceHost, isAllowed: AddressFilter) {
    this.#host = host;
    this.#isAllowed = isAllowed;
  }

  async rules(): Promise<Result<SentinelRules>> {
    const flow = await this.#read('/getRules?type=flow', rulesSchema);
    if (!flow.ok) return flow;
    const degrade = await this.#read('/getRules?type=degrade', rulesSchema);
    return degrade.ok ? accepted({ flow: flow.value, degrade: degrade.value }) : degrade;
  }

  /** Replaces the host's rules of these types, unless another machine or pod answers at its address. */
  async setRules(changes: readonly RuleChange[]): Promise<Result<null>> {
    const about = await this.#read('/basicInfo', basicInfoSchema);
    if (!about.ok) return about;
    if (about.value.machine !== this.#host.hostname) return this.#failed('belongs to another machine now');
    for (const { type, rules } of changes) {
      // Encode the rules twice, because the Sentinel client URL-decodes this field twice.
      const data = encodeURIComponent(encodeURIComponent(JSON.stringify(rules)));
      const answer = await this.#call('/setRules', `type=${type}&data=${data}`);
      if (!answer.ok) return answer;
    }
    return accepted(null);
  }

  /**
   * The counters of the resources that had calls in the last minute (`busy`), or of all that the host has seen since its
   * start. The host has them in memory, so unlike `metrics` they depend neither on its log nor on its clock.
   */
  counts(which: 'busy' | 'all'): Promise<Result<ResourceCounts[]>> {
    return this.#read(which === 'busy' ? '/clusterNode?type=notZero' : '/clusterNode', clusterNodesSchema);
  }

  async metrics(fromWallMs: number): Promise<Result<MetricLine[]>> {
    const text = await this.#call(
      `/metric?startTime=${Math.floor(fromWallMs)}&maxLines=${SERVICE_LIMITS.linesPerCall}`,
    );
    return text.ok ? accepted(parseMetricLines(text.value)) : text;
  }

  async #read<Value>(path: string, schema: z.ZodType<Value>): Promise<Result<Value>> {
    const text = await this.#call(path);
    if (!text.ok) return text;
    try {
      return accepted(schema.parse(JSON.parse(text.value)));
    } catch {
      return this.#failed();
    }
  }

  /**
   * By default all failures get the same text. Otherwise somebody could scan ports by sending heartbeats with chosen
   * addresses, and reading the errors.
   */
  #failed(what = 'does not answer as an Alibaba Sentinel client'): Result<never> {
    return refused('brokerUnreachable', `${this.#host.address} ${what}.`);
  }

  async #call(path: string, form?: string): Promise<Result<string>> {
    const { address } = this.#host;
    if (!this.#isAllowed(splitAddress(address).host))
      return this.#failed("is not in this node's governance.services.allowedRanges");
    const { exchange } = await import('../../../net/outbound/exchange.ts');
    try {
      const { status, body, isComplete } = await exchange({
        method: form === undefined ? 'GET' : 'POST',
        url: new URL(`http://${address}${path}`),
        headers: form === undefined ? {} : { 'content-type': 'application/x-www-form-urlencoded' },
        body: form ?? null,
        proxy: null,
        mostBytes: SERVICE_LIMITS.answerBytes,
        signal: AbortSignal.timeout(SERVICE_LIMITS.callTimeoutMs),
      });
      return status === 200 && isComplete ? accepted(body) : this.#failed();
    } catch {
      return this.#failed();
    }
  }
}
