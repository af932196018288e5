/**
 * Key-value configuration, which is replicated and the same at every node, and the properties of a node as the tools for
 * stock servers show them.
 */

import type { Command } from '../../../core/state/command.ts';
import { REQUEST, RESPONSE, type RequestCode } from '../../wire/codes.ts';
import { jsonBody } from '../../wire/parse.ts';
import { type Answer, failure, refusalAnswer, SUCCESS, success, successBody } from '../answer.ts';
import { propose, whileCurrent } from '../asking.ts';
import type { Call, ListenerCommand } from '../command.ts';
import type { RocketmqListenerOptions } from '../ports.ts';

/** A namespace of the key-value configuration as a body; null while it is empty. */
export const keyValueTable = (table: ReadonlyMap<string, string> | null | undefined): Buffer | null =>
  table === null || table === undefined || table.size === 0
    ? null
    : jsonBody({ table: Object.fromEntries(table) });

const NO_KEY = failure(RESPONSE.systemError, 'namespace or key is null');

async function change({ listener }: Call, command: Command): Promise<Answer> {
  const done = await propose(listener, command);
  return done.ok ? SUCCESS : refusalAnswer(done.refusal);
}

/** 100. */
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

/** 102. */
export const deleteKeyValue: ListenerCommand = {
  code: REQUEST.deleteKvConfig,
  operatorAction: () => 'delete a key-value',
  run: (call) => {
    const { fields } = call.request;
    const [namespace, key] = [fields.get('namespace'), fields.get('key')];
    if (namespace === undefined || key === undefined) return NO_KEY;
    return change(call, { type: 'naming.deleteKeyValue', namespace, key });
  },
};

/** 101. */
export const getKeyValue: ListenerCommand = {
  code: REQUEST.getKvConfig,
  run: whileCurrent(({ listener, request: { fields } }) => {
    const [namespace = '', key = ''] = [fields.get('namespace'), fields.get('key')];
    const value = listener.face.state().namespaces.get(namespace)?.get(key);
    return value === undefined
      ? failure(RESPONSE.queryNotFound, `No config item, Namespace: ${namespace} Key: ${key}`)
      : success({ value });
  }),
};

/** 219. */
export const getKeyValues: ListenerCommand = {
  code: REQUEST.getKvListByNamespace,
  run: whileCurrent(({ listener, request }) => {
    const namespace = request.fields.get('namespace') ?? '';
    const table = keyValueTable(listener.face.state().namespaces.get(namespace));
    return table === null
      ? failure(RESPONSE.queryNotFound, `No config item, Namespace: ${namespace}`)
      : successBody(table);
  }),
};

const propertiesText = (properties: Readonly<Record<string, string | boolean | number>>): Buffer =>
  Buffer.from(
    Object.entries(properties)
      .map(([name, value]) => `${name}=${value}\n`)
      .join(''),
  );

/** Stock names, where one fits, with what this tier really does. */
const nameServerProperties = ({ self, version }: RocketmqListenerOptions): Buffer =>
  propertiesText({
    polluxNode: self,
    polluxVersion: version,
    enableAllTopicList: true,
    enableTopicList: true,
    returnOrderTopicConfigToBroker: true,
    orderMessageEnable: false,
    needWaitForService: false,
    supportActingMaster: false,
    notifyMinBrokerIdChanged: false,
    deleteTopicWithBrokerRegistration: false,
  });

const controllerProperties = ({ self, version }: RocketmqListenerOptions): Buffer =>
  propertiesText({
    polluxNode: self,
    polluxVersion: version,
    controllerType: 'pollux',
    enableElectUncleanMaster: false,
    notifyBrokerRoleChanged: true,
    isProcessReadEvent: true,
  });

const NOT_HERE =
  'pollux is not configured over this protocol: change the configuration file of each node, or use `pollux`';

/** 318 and 1009. The settings of a node are in its own file. */
const refusesUpdates = (code: RequestCode): ListenerCommand => ({
  code,
  run: () => failure(RESPONSE.noPermission, NOT_HERE),
});

export const updateNameServerConfiguration = refusesUpdates(REQUEST.updateNamesrvConfig);
export const updateControllerConfiguration = refusesUpdates(REQUEST.updateControllerConfig);

/** 319. */
export const getNameServerConfiguration: ListenerCommand = {
  code: REQUEST.getNamesrvConfig,
  run: ({ listener }) => successBody(nameServerProperties(listener.options)),
};

/** 1010. */
export const getControllerConfiguration: ListenerCommand = {
  code: REQUEST.getControllerConfig,
  run: ({ listener }) => successBody(controllerProperties(listener.options)),
};
