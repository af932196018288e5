/**
 * Key-value configuration, which is replicated and the same at every node, and the properties of a node as the tools for
 * stock servers show them.
 */

import type { Command } from '../../../core/state/command.ts';
import type { MetadataState } from '../../../core/state/state.ts';
import { REQUEST, RESPONSE } from '../../wire/codes.ts';
import { jsonBody } from '../../wire/parse.ts';
import { failure, type RemotingAnswer, refusalAnswer, SUCCESS, success, successBody } from '../answer.ts';
import { propose, whileCurrent } from '../asking.ts';
import type { ListenerCommand, RemotingCall } from '../command.ts';
import type { RocketmqListenerOptions } from '../ports.ts';

/** Encodes one namespace of the key-value configuration as a response body; null if it is empty. */
export const keyValueTable = (table: ReadonlyMap<string, string> | null | undefined): Buffer | null =>
  table === null || table === undefined || table.size === 0
    ? null
    : jsonBody({ table: Object.fromEntries(table) });

const NO_KEY = failure(RESPONSE.systemError, 'namespace or key is null');

async function change({ listener }: RemotingCall, command: Command): Promise<RemotingAnswer> {
  const done = await propose(listener, command);
  return done.ok ? SUCCESS : refusalAnswer(done.refusal);
}

/** Request 100. */
export const putKeyValue: ListenerCommand = {
  code: REQUEST.putKvConfig,
  operatorAction: () => 'set a key-value',
  run: (call) => {
    const { fields } = call.request;
    const [namespace, key, value = ''] = [fields.get('namespace'), fields.get('key'), fields.get('value')];
    if (namespace === undefined || key === undefined) return NO_KEY;
    return change(call, { type: 'naming.putKeyValue', namespace, key, value });
  },
};

/** Request 102. */
export const deleteKeyValue: ListenerCommand = {
  code: REQUEST.deleteKvConfig,
  operatorAction: () => 'delete a key-value',
  run: (call) => {
    const { fields } = call.request;
    const namespace = fields.get('namespace');
    const key = fields.get('key');
    if (namespace === undefined || key === undefined) return NO_KEY;
    return change(call, { type: 'naming.deleteKeyValue', namespace, key });
  },
};

/** Request 101. */
export const getKeyValue: ListenerCommand = {
  code: REQUEST.getKvConfig,
  run: whileCurrent(({ listener, request: { fields } }) => {
    const [namespace = '', key = ''] = [fields.get('namespace'), fields.get('key')];
    const value = listener.nodeApi.state().namespaces.get(namespace)?.get(key);
    return value === undefined
      ? failure(RESPONSE.queryNotFound, `No config item, Namespace: ${namespace} Key: ${key}`)
      : success({ value });
  }),
};

/** Request 219. */
export const getKeyValues: ListenerCommand = {
  code: REQUEST.getKvListByNamespace,
  run: whileCurrent(({ listener, request }) => {
    const namespace = request.fields.get('namespace') ?? '';
    const table = keyValueTable(listener.nodeApi.state().namespaces.get(namespace));
    return table === null
      ? failure(RESPONSE.queryNotFound, `No config item, Namespace: ${namespace}`)
      : successBody(table);
  }),
};

/**
 * A property of a stock server: its effective value here, if it has one, and what an operator does instead of
 * setting it.
 */
type Property = { readonly value?: string | boolean; readonly instead: string };
type Properties = Readonly<Record<string, Property>>;

const inFile = (key: string): string =>
  `set ${key} in the configuration file of each node, and restart them one by one`;
const ALWAYS = 'it is always on';

/** Properties that name servers and controllers share. */
const SERVER_PROPERTIES: Properties = {
  listenPort: { instead: inFile('listen.rocketmq') },
  bindAddress: { instead: inFile('listen.rocketmq') },
  configStorePath: { instead: 'a node reads the file that `pollux serve --config` names' },
  scanNotActiveBrokerInterval: {
    instead: 'nodes look several times a second; see `pollux broker-set set --detection`',
  },
};

const ACTING = 'it applies to brokers with enableSlaveActingMaster=true, so set that in their broker.conf';

const nameServerProperties = (options: RocketmqListenerOptions): Properties => ({
  ...SERVER_PROPERTIES,
  enableAllTopicList: { value: true, instead: ALWAYS },
  enableTopicList: { value: true, instead: ALWAYS },
  returnOrderTopicConfigToBroker: { value: true, instead: ALWAYS },
  orderMessageEnable: {
    value: options.orderMessageEnable === true,
    instead: inFile('rocketmq.orderMessageEnable'),
  },
  needWaitForService: {
    value: false,
    instead: 'routes are replicated, so a node that restarts has them at once',
  },
  supportActingMaster: { value: true, instead: ACTING },
  notifyMinBrokerIdChanged: { value: true, instead: ACTING },
  deleteTopicWithBrokerRegistration: {
    value: options.deleteTopicWithBrokerRegistration === true,
    instead: inFile('rocketmq.deleteTopicWithBrokerRegistration'),
  },
  enableControllerInNamesrv: { value: true, instead: 'every node is a controller too, on the same port' },
  kvConfigPath: { instead: 'key-values are replicated; save them with `pollux tier backup`' },
});

const controllerProperties = ({ brokerSets }: MetadataState): Properties => ({
  ...SERVER_PROPERTIES,
  controllerType: {
    value: 'pollux',
    instead: 'nodes replicate by their own Raft; `nodes` of their files lists them',
  },
  controllerStorePath: { instead: 'a node keeps its log in `dataDirectory` of its configuration file' },
  enableElectUncleanMaster: {
    value: [...brokerSets.values()].some((set) => set.uncleanElection === true) ? 'perBrokerSet' : false,
    instead: 'each broker set has its own switch, `pollux broker-set set NAME --unclean-election on|off`',
  },
  notifyBrokerRoleChanged: { value: true, instead: ALWAYS },
  isProcessReadEvent: { value: true, instead: ALWAYS },
});

/** Answers with the text of a properties file, under the names that stock RocketMQ servers use. */
function showProperties({ self, version }: RocketmqListenerOptions, properties: Properties): RemotingAnswer {
  const lines = Object.entries(properties).flatMap(([name, { value }]) =>
    value === undefined ? [] : [`${name}=${value}\n`],
  );
  return successBody(Buffer.from(`polluxNode=${self}\npolluxVersion=${version}\n${lines.join('')}`));
}

/** Limits of a request to update properties. They are small, because `mqadmin` sends only one property. */
const UPDATE_LIMITS = { bytes: 4_096, explained: 8, nameCharacters: 64 } as const;
const NOT_HERE = 'pollux is configured by the configuration file of each node, and nothing was changed.';

function propertiesIn(body: Buffer): readonly (readonly [name: string, value: string])[] {
  return body
    .toString()
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'))
    .map((line) => {
      const [name = '', ...value] = line.split('=');
      return [name.trim(), value.join('=').trim()];
    });
}

/**
 * Answers a request to update properties, without changing any. It succeeds if they already have the wanted values, so
 * that scripts for stock servers keep working. Otherwise the error says what to do instead.
 */
function answerUpdate(body: Buffer, properties: Properties): RemotingAnswer {
  if (body.length > UPDATE_LIMITS.bytes) return failure(RESPONSE.noPermission, NOT_HERE);
  const advice = propertiesIn(body).flatMap(([name, wanted]) => {
    const property = Object.hasOwn(properties, name) ? properties[name] : undefined;
    if (property?.value !== undefined && String(property.value) === wanted.toLowerCase()) return [];
    const instead = property?.instead ?? 'pollux has no such setting';
    return [`${name.slice(0, UPDATE_LIMITS.nameCharacters)}: ${instead}.`];
  });
  return advice.length === 0
    ? SUCCESS
    : failure(RESPONSE.noPermission, [NOT_HERE, ...advice.slice(0, UPDATE_LIMITS.explained)].join(' '));
}

/** Request 318. */
export const updateNameServerConfiguration: ListenerCommand = {
  code: REQUEST.updateNamesrvConfig,
  run: ({ listener, request }) => answerUpdate(request.body, nameServerProperties(listener.options)),
};

/** Request 1009. */
export const updateControllerConfiguration: ListenerCommand = {
  code: REQUEST.updateControllerConfig,
  run: ({ listener, request }) => answerUpdate(request.body, controllerProperties(listener.nodeApi.state())),
};

/** Request 319. */
export const getNameServerConfiguration: ListenerCommand = {
  code: REQUEST.getNamesrvConfig,
  run: ({ listener: { options } }) => showProperties(options, nameServerProperties(options)),
};

/** Request 1010. */
export const getControllerConfiguration: ListenerCommand = {
  code: REQUEST.getControllerConfig,
  run: ({ listener }) => showProperties(listener.options, controllerProperties(listener.nodeApi.state())),
};
