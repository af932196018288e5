/** The lights of the probe messages, for the inspection and for the home page. */
import type { InspectionAnswer } from '../../contract/inspection.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import { linkTo } from '../../reports/places.ts';
import { LIVE } from '../limits.ts';
import { useAnswer } from '../tier/hooks.ts';
import { listed, spanText, type Tone } from '../words.ts';
import { State } from './basics.tsx';

type Probe = InspectionAnswer['groups'][number]['probes'][number];

/** The worst first. */
const LIGHTS = ['failed', 'slow', 'ok', 'unknown'] as const;

export const LIGHT_TONES: Readonly<Record<Probe['light'], Tone>> = openTable(
  {
    ok: 'ok',
    slow: 'warning',
    failed: 'critical',
    unknown: 'quiet',
  },
  () => 'warning',
);

export function ProbeLight({ probe: { light, tookMs } }: { readonly probe: Probe }) {
  const took = spanText(tookMs);
  const words = openTable({ ok: took, slow: `slow, ${took}`, failed: 'failed', unknown: 'no probe' }, String);
  return <State tone={LIGHT_TONES[light]}>{words[light]}</State>;
}

/** The worst probe from each IDC. It shows nothing while no group is probed. */
export function ProbeSummary({ idcs }: { readonly idcs: readonly string[] }) {
  const { value, failure } = useAnswer('inspectionGet', {}, { everySeconds: LIVE.everySeconds });
  const probes = (value?.groups ?? [])
    .flatMap(({ group, probes: own }) => own.map((probe) => ({ ...probe, group })))
    .sort(
      (one, other) =>
        LIGHTS.indexOf(one.light) - LIGHTS.indexOf(other.light) || (other.tookMs ?? 0) - (one.tookMs ?? 0),
    );
  if (probes.length === 0) return null;
  return (
    <section class={failure === null ? 'card probes' : 'card probes stale'} aria-label="Probe messages">
      <b>Probe messages</b>
      {idcs.map((idc) => {
        const own = probes.filter((probe) => probe.idc === idc);
        const troubled = own.filter(
          ({ light }) => light === own[0]?.light && (light === 'failed' || light === 'slow'),
        );
        return (
          own[0] !== undefined && (
            <span key={idc}>
              <span class="muted">from {idc}</span> <ProbeLight probe={own[0]} />
              {troubled.length > 0 && <span>into {listed(troubled.map(({ group }) => group))}</span>}
            </span>
          )
        );
      })}
      <a href={linkTo(['inspection'])}>See the inspection</a>
    </section>
  );
}
