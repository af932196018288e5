/** Registrations of brokers (103, 104 and 322). `registering.ts` commits what is new in one. */

import { accepted, type Refusal, type Result, refused } from '../../../core/primitives/refusal.ts';
import { dataVersionOf, orderSettingsOf } from '../../../core/routing/name-lists.ts';
import { masterAddressesOf } from '../../../core/state/rocketmq/broker-set-queries.ts';
import { NO_ROLE_ID } from '../../../core/state/rocketmq/broker-set-state.ts';
import { awaitsVerdict } from '../../../core/state/rocketmq/forks.ts';
import { REQUEST, RESPONSE } from '../../wire/codes.ts';
import { BODY_CHECKSUM } from '../../wire/headers.ts';
import { bodyChecksum, decodeDataVersion } from '../../wire/messages/registration.ts';
import { jsonBody } from '../../wire/parse.ts';
import {
  failure,
  type RemotingAnswer,
  refusalAnswer,
  SUCCESS,
  success,
  successBody,
  unreadable,
} from '../answer.ts';
import { notCurrent, propose, whileCurrent } from '../asking.ts';
import { andThen, type ListenerCommand, type NowOrLater, type RemotingCall } from '../command.ts';
import {
  brokerSite,
  flagIn,
  registeredAddressIn,
  setNames,
  textIn,
  timeoutIn,
  wholeIn,
  zoneIn,
} from '../names.ts';
import { isKnown, type Outline, outlineOf, type RegistrationHeader, register } from '../registering.ts';
import { keyValueTable } from './configuration.ts';

/** The default for a broker that states no heartbeat timeout. */
const TIMEOUT_MS = 120_000;

function headerOf(call: RemotingCall): Result<RegistrationHeader> {
  const { fields, version } = call.request;
  const names = setNames(textIn(fields, 'clusterName'), textIn(fields, 'brokerName'));
  if (!names.ok) return names;
  const address = registeredAddressIn('brokerAddr', textIn(fields, 'brokerAddr'));
  if (!address.ok) return address;
  const haText = textIn(fields, 'haServerAddr');
  const haAddress = haText === '' ? accepted(haText) : registeredAddressIn('haServerAddr', haText);
  if (!haAddress.ok) return haAddress;
  const brokerId = wholeIn(fields, 'brokerId');
  if (brokerId === null || brokerId < NO_ROLE_ID)
    return refused('invalidRequest', `brokerId is a whole number of at least ${NO_ROLE_ID}.`, {
      field: 'brokerId',
    });
  return accepted({
    cluster: names.value.cluster,
    name: names.value.name,
    address: address.value,
    haAddress: haAddress.value,
    brokerId,
    site: brokerSite(call, address.value),
    zone: zoneIn(fields).name,
    version,
    timeoutMs: timeoutIn(fields, 'heartbeatTimeoutMillis', TIMEOUT_MS),
    // Brokers of RocketMQ 4 leave this field out.
    enableActingMaster: flagIn(fields, 'enableActingMaster'),
  });
}

/** The checksum in the header; null if the broker has computed none. */
function saidChecksum({ request }: RemotingCall): number | null {
  const said = Number(request.fields.get(BODY_CHECKSUM) ?? 0);
  return said === 0 ? null : said;
}

/** Request 103. */
export const registerBroker: ListenerCommand = {
  code: REQUEST.registerBroker,
  run: (call) => {
    const { gate } = call.listener;
    const header = headerOf(call);
    if (!header.ok) return refusalAnswer(header.refusal);
    const outline = outlineOf(call.request, header.value, saidChecksum(call) ?? bodyChecksum(call.request));
    return andThen(gate.isCurrent() || gate.whenCurrent(), (isCurrent) =>
      isCurrent ? registerAndAnswer(call, outline) : notCurrent(call.request.code),
    );
  },
  passesOver: (begun) => {
    const header = headerOf(begun);
    // The refusal needs no body.
    if (!header.ok) return true;
    const said = saidChecksum(begun);
    return said !== null && isKnown(begun.listener, outlineOf(begun.request, header.value, said));
  },
};

function registerAndAnswer(call: RemotingCall, outline: Outline): NowOrLater<RemotingAnswer> {
  return andThen(register(call, outline), (registered) => {
    if (!registered.ok)
      return registered.refusal.code === 'staleRegistration' ? SUCCESS : failedAnswer(registered.refusal);
    const { name, address } = outline.header;
    return awaitsVerdict(call.listener.nodeApi.state(), name, address)
      ? answerAfterVerdict(call, outline.header)
      : answerTo(call, outline.header);
  });
}

/** How long an answer waits for the verdict on a slave's fork. It is below the advised `registerBrokerTimeoutMills`. */
const VERDICT_WAIT_MS = 2_500;
const VERDICT_POLL_MS = 50;

/** A slave that the nodes cannot reach would otherwise get the master's address only with its next registration. */
async function answerAfterVerdict(call: RemotingCall, header: RegistrationHeader): Promise<RemotingAnswer> {
  const { clock, timers, nodeApi } = call.listener;
  const untilMs = clock.now().monotonicMs + VERDICT_WAIT_MS;
  while (awaitsVerdict(nodeApi.state(), header.name, header.address) && clock.now().monotonicMs < untilMs)
    await new Promise<void>((resolve) => timers.after(VERDICT_POLL_MS, resolve));
  return answerTo(call, header);
}

const failedAnswer = (refusal: Refusal): RemotingAnswer =>
  refusal.code === 'singleTopicRegistration'
    ? failure(RESPONSE.systemError, 'register broker failed')
    : refusalAnswer(refusal);

/**
 * The answer to a registration. It tells a slave the elected master, even if that master has not registered in its new
 * role yet. A master that was just elected and registers as a slave must not be told to follow itself.
 */
function answerTo(
  { listener }: RemotingCall,
  { name, address, brokerId }: RegistrationHeader,
): RemotingAnswer {
  const state = listener.nodeApi.state();
  const master = brokerId === 0 ? null : masterAddressesOf(state, name, address);
  const isOther = master !== null && master.address !== address;
  const body = keyValueTable(orderSettingsOf(state)) ?? undefined;
  if (isOther) return success({ masterAddr: master.address, haServerAddr: master.haAddress }, body);
  return body === undefined ? SUCCESS : successBody(body);
}

/** 104: a broker that shuts down cleanly withdraws its registration. */
export const unregisterBroker: ListenerCommand = {
  code: REQUEST.unregisterBroker,
  run: async ({ listener, request: { fields } }) => {
    const names = setNames(textIn(fields, 'clusterName'), textIn(fields, 'brokerName'));
    if (!names.ok) return refusalAnswer(names.refusal);
    const { name } = names.value;
    const address = textIn(fields, 'brokerAddr');
    const known = listener.nodeApi.state().registrations.get(address);
    if (listener.gate.isCurrent() && known?.name !== name) return SUCCESS;
    const done = await propose(listener, { type: 'registration.remove', name, address });
    return done.ok ? SUCCESS : refusalAnswer(done.refusal);
  },
};

/**
 * 322: whether the topics of a broker have changed since it registered them. Depending on their settings, brokers ask
 * before each registration, or every second as a heartbeat.
 */
export const queryDataVersion: ListenerCommand = {
  code: REQUEST.queryDataVersion,
  run: whileCurrent(({ listener, channel, request: { fields, body } }) => {
    const names = setNames(textIn(fields, 'clusterName'), textIn(fields, 'brokerName'));
    if (!names.ok) return refusalAnswer(names.refusal);
    const { cluster, name } = names.value;
    const version = decodeDataVersion(body);
    if (version.kind === 'damaged') return unreadable(version.damage);
    const address = textIn(fields, 'brokerAddr');
    const state = listener.nodeApi.state();
    const registration = state.registrations.get(address);
    if (registration?.name !== name || registration.cluster !== cluster) return success({ changed: true });
    const heard = { cluster, name, address, brokerId: registration.brokerId ?? 0, channel: channel.id };
    listener.knownBrokers.heard({ ...heard, what: 'registered' });
    const { known, changed: isOther } = dataVersionOf(state, address, version.value);
    // If pollux rejected some of the set's topics, report a change, so that the broker registers them again.
    const changed = isOther || state.namedSets.get(name)?.leftOut !== undefined;
    return success({ changed }, known === null ? undefined : jsonBody(known));
  }),
};
