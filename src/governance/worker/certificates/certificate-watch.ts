/**
 * Runs at the leader. It alerts before the certificate of a Redis server or a broker expires. It judges what a server
 * presents, because a server may go on with an old certificate long after its file was renewed.
 */
import type { AlertFinding } from '../../../core/alerts/board.ts';
import { subjectKey } from '../../../core/alerts/subject.ts';
import { firstNames, groupBy, sortedBy } from '../../../core/primitives/lists.ts';
import { expiryText, type Validity, warningFrom } from '../../../net/outbound/certificate-expiry.ts';
import { limited } from '../../topics/limited-alerts.ts';
import type { Feature } from '../feature.ts';
import type { CertificateViews, ServerCertificates } from '../governance-port.ts';
import { isDoneWithin } from '../shared-results.ts';
import { readChain, type ServerPorts, type TlsServer, tlsServersOf } from './tls-servers.ts';

export const CERTIFICATE_LIMITS = {
  listEveryMs: 5_000,
  /** `urgent` applies while a certificate is expiring or unread, so that its renewal soon ends the alert. */
  readEveryMs: { routine: 600_000, urgent: 30_000, forDoctor: 2_000 },
  /** The handshakes of one round. A round begins at most once a second, and for each `pollux doctor`. */
  readsAtOnce: 16,
  doctorWaitMs: 1_500,
  serversNamed: 4,
} as const;

const ALERT_NAMES = ['serverCertificateExpires', 'serverCertificateExpired'] as const;

type Watched = {
  server: TlsServer;
  /** The last chain that was read. It is judged at the time of that reading, because it may have been renewed since. */
  read: { readonly chain: readonly Validity[]; readonly wallMs: number } | null;
  triedMs: number;
  hasFailed: boolean;
};

function problemsOf({ server, read }: Watched) {
  if (read === null) return [];
  const found = read.chain.flatMap((validity, depth) => {
    const text = expiryText(validity, read.wallMs);
    if (text === null) return [];
    const what = depth === 0 ? 'a certificate that' : 'a certificate whose authority';
    return { server, endsMs: validity.endsMs, text: `${what} ${text}` };
  });
  // An expired certificate locks out only clients that verify it. If the nodes are configured not to verify this
  // server's certificate, the applications may be configured alike, so the expiry does not count as an outage.
  const isVerified = server.tls.rejectUnauthorized !== false;
  return found.map((one) => ({ ...one, isOutage: isVerified && one.endsMs <= read.wallMs }));
}

/** One alert for each group, set or cluster, about the certificate that ends first. */
function alertsOf(watched: Iterable<Watched>): AlertFinding[] {
  const problems = sortedBy([...watched].flatMap(problemsOf), ({ endsMs }) => endsMs);
  const alerts = [...groupBy(problems, ({ server }) => subjectKey(server.subject)).values()].flatMap(
    ([first, ...rest]): AlertFinding[] => {
      if (first === undefined) return [];
      const { subject, address } = first.server;
      const others = [...new Set(rest.map(({ server }) => server.address))].filter((one) => one !== address);
      const also =
        others.length === 0 ? '' : ` Do the same for ${firstNames(others, CERTIFICATE_LIMITS.serversNamed)}.`;
      const message = `The server ${address} of ${subject.group} presents ${first.text}. Renew it, and have the server load the new one.${also}`;
      return [
        { name: first.isOutage ? 'serverCertificateExpired' : 'serverCertificateExpires', subject, message },
      ];
    },
  );
  return ALERT_NAMES.flatMap((name) => limited(alerts.filter((one) => one.name === name)));
}

export class CertificateWatch implements Feature {
  readonly views: CertificateViews = { serverCertificates: () => this.#forDoctor() };
  readonly #ports: ServerPorts;
  #watched = new Map<string, Watched>();
  #listedMs = Number.NEGATIVE_INFINITY;
  #reading: Promise<unknown> | null = null;
  #mayBeRaised = true;

  constructor(ports: ServerPorts) {
    this.#ports = ports;
  }

  async tick(isLeader: boolean): Promise<void> {
    if (!isLeader) {
      this.#watched.clear();
      this.#listedMs = Number.NEGATIVE_INFINITY;
      this.#mayBeRaised = true;
      return;
    }
    if (this.#nowMs() - this.#listedMs >= CERTIFICATE_LIMITS.listEveryMs) await this.#list();
    await this.#readDue((one) => this.#periodOf(one));
    // Wait for the first round over all servers, or a new leader would clear alerts whose cause persists.
    if ([...this.#watched.values()].some(({ triedMs }) => triedMs === Number.NEGATIVE_INFINITY)) return;
    const alerts = alertsOf(this.#watched.values());
    if (alerts.length > 0 || this.#mayBeRaised) await this.#ports.node.setAlerts(ALERT_NAMES, alerts);
    this.#mayBeRaised = alerts.length > 0;
  }

  async #forDoctor(): Promise<ServerCertificates> {
    const { readEveryMs, doctorWaitMs, serversNamed } = CERTIFICATE_LIMITS;
    await this.#ports.mirror.refresh();
    await this.#list();
    await isDoneWithin(
      this.#readDue(() => readEveryMs.forDoctor),
      doctorWaitMs,
    );
    const unread = [...this.#watched.values()].filter(
      ({ server, read, hasFailed }) => (read === null || hasFailed) && !server.mayBePlain,
    );
    return {
      problems: alertsOf(this.#watched.values())
        .slice(0, serversNamed)
        .map(({ message }) => message),
      unread: unread.length,
      examples: unread.slice(0, serversNamed).map(({ server }) => server.address),
    };
  }

  async #list(): Promise<void> {
    const entries = (await tlsServersOf(this.#ports)).map((server) => {
      const key = `${server.subject.group} ${server.address}`;
      const known = this.#watched.get(key) ?? {
        read: null,
        triedMs: Number.NEGATIVE_INFINITY,
        hasFailed: false,
      };
      return [key, Object.assign(known, { server })] as const;
    });
    this.#watched = new Map(entries);
    this.#listedMs = this.#nowMs();
  }

  #periodOf(watched: Watched): number {
    const { server, read, hasFailed } = watched;
    const { wallMs } = this.#ports.brokers.clock.now();
    const isExpiring = read?.chain.some((one) => wallMs >= warningFrom(one) || read.wallMs < one.beginsMs);
    return CERTIFICATE_LIMITS.readEveryMs[
      isExpiring || (hasFailed && !server.mayBePlain) ? 'urgent' : 'routine'
    ];
  }

  #readDue(periodOf: (watched: Watched) => number): Promise<unknown> {
    const due = [...this.#watched.values()].filter((one) => this.#nowMs() - one.triedMs >= periodOf(one));
    const round = sortedBy(due, ({ triedMs }) => triedMs).slice(0, CERTIFICATE_LIMITS.readsAtOnce);
    this.#reading ??= Promise.all(round.map((one) => this.#read(one))).finally(() => {
      this.#reading = null;
    });
    return this.#reading;
  }

  async #read(watched: Watched): Promise<void> {
    const chain = await readChain(watched.server);
    const { monotonicMs, wallMs } = this.#ports.brokers.clock.now();
    watched.triedMs = monotonicMs;
    watched.hasFailed = chain === null;
    if (chain !== null) watched.read = { chain, wallMs };
    else if (watched.server.mayBePlain) watched.read = null;
  }

  #nowMs(): number {
    return this.#ports.brokers.clock.now().monotonicMs;
  }
}
