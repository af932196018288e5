/** Calls the command port of one Alibaba Sentinel client (`sentinel-transport-simple-http`), as its dashboard does. */
import { request } from 'node:http';
import { z } from 'zod';
import { SERVICE_LIMITS } from '../../core/applications/services/limits.ts';
import type { RuleType, SentinelRules } from '../../core/applications/services/sentinel-rules.ts';
import { type MetricLine, parseMetricLines } from '../../core/applications/services/traffic.ts';
import { splitAddress } from '../../core/primitives/address.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { ServiceHost } from '../../core/state/applications/service.ts';
import type { AddressFilter } from '../../net/inbound/address-ranges.ts';

const rulesSchema = z.array(z.record(z.string(), z.unknown()));
const basicInfoSchema = z.object({ machine: z.string() });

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
  async setRules(wanted: SentinelRules, types: readonly RuleType[]): Promise<Result<null>> {
    const about = await this.#read('/basicInfo', basicInfoSchema);
    if (!about.ok) return about;
    if (about.value.machine !== this.#host.hostname) return this.#failed('belongs to another machine now');
    for (const type of types) {
      // Encode the rules twice, because the Sentinel client URL-decodes this field twice.
      const data = encodeURIComponent(encodeURIComponent(JSON.stringify(wanted[type])));
      const answer = await this.#call('/setRules', `type=${type}&data=${data}`);
      if (!answer.ok) return answer;
    }
    return accepted(null);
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

  #call(path: string, form?: string): Promise<Result<string>> {
    const { host, port } = splitAddress(this.#host.address);
    if (!this.#isAllowed(host))
      return Promise.resolve(this.#failed("is not in this node's governance.services.allowedRanges"));
    const post = form && {
      method: 'POST',
      headers: { 'content-type': 'application/x-www-form-urlencoded', 'content-length': form.length },
    };
    return new Promise((resolve) => {
      const options = {
        host,
        port,
        path,
        agent: false,
        signal: AbortSignal.timeout(SERVICE_LIMITS.callTimeoutMs),
        ...post,
      };
      const call = request(options, (response) => {
        let text = '';
        response.setEncoding('utf8').on('data', (part: string) => {
          text += part;
          if (text.length > SERVICE_LIMITS.answerBytes) call.destroy();
        });
        response.on('end', () => resolve(response.statusCode === 200 ? accepted(text) : this.#failed()));
        response.on('error', () => resolve(this.#failed()));
      });
      call.on('error', () => resolve(this.#failed())).end(form);
    });
  }
}
