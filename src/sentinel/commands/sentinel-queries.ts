/** The read-only subcommands of SENTINEL. */

import { type Steps, VALUE_WORK_BYTES } from '../../core/primitives/steps.ts';
import { isMasterHidden } from '../../core/state/queries.ts';
import type { BrokerGroup } from '../../core/state/state.ts';
import { addressOf, slavesOf } from '../group-directory.ts';
import { nodeId } from '../ports.ts';
import { isMasterDown, lastMaster, masterRecord, sentinelRecord, slaveRecord } from '../records.ts';
import {
  array,
  bulk,
  bulks,
  error,
  integer,
  NULL_ARRAY,
  NULL_BULK,
  record,
  type SentinelReply,
  simple,
} from '../reply.ts';
import { encodedArray, encodeItem } from '../reply-codec.ts';
import {
  MANY,
  NO_SUCH_MASTER,
  namedGroup,
  refusedBy,
  type SentinelCall,
  type SentinelCommand,
} from './command.ts';
import {
  aboutAllGroups,
  aboutGroup,
  afterSwitch,
  awaitsSlaves,
  mapShownGroups,
  whileOfUse,
} from './discovery.ts';

const recordOf = ({ listener, user }: SentinelCall, group: BrokerGroup): SentinelReply =>
  record(
    masterRecord({
      name: listener.directory.nameOf(group),
      group,
      sighting: listener.sightings.of(group.key, lastMaster(group).id),
      awaitsSlaves: awaitsSlaves(listener, group.key),
      slaves: slavesOf(group, user).length,
      nodes: listener.options.nodes,
      listeners: listener.options.peers.length,
    }),
  );

export const master: SentinelCommand = {
  name: 'sentinel|master',
  words: [1, 1],
  run: afterSwitch(namedGroup, aboutGroup(NO_SUCH_MASTER, recordOf)),
};

/**
 * The user's only group; null if there are none or several. SENTINEL MASTERS waits for a failover only with a
 * single group, because otherwise the clients of all other groups would wait too.
 */
function onlyGroup({ listener, user }: SentinelCall): BrokerGroup | null {
  const [only = null, another] = listener.directory.visible(listener.nodeApi.state(), user);
  return another === undefined ? only : null;
}

function* masterRecords(call: SentinelCall): Steps<SentinelReply> {
  const { protocol } = call.session;
  return yield* encodedArray(
    yield* mapShownGroups(call, (group) => encodeItem(recordOf(call, group), protocol)),
  );
}

export const masters: SentinelCommand = {
  name: 'sentinel|masters',
  words: [0, 0],
  run: afterSwitch(onlyGroup, whileOfUse(aboutAllGroups(masterRecords))),
};

/**
 * The cached replies to GET-MASTER-ADDR-BY-NAME. The state replaces a group's object when it changes, so an entry
 * is never outdated.
 */
const answers = new WeakMap<BrokerGroup, SentinelReply>();

function answerOf(group: BrokerGroup): SentinelReply {
  const known = answers.get(group);
  if (known !== undefined) return known;
  const { host, port } = addressOf(lastMaster(group));
  const answer = isMasterHidden(group) ? NULL_ARRAY : bulks([host, port]);
  answers.set(group, answer);
  return answer;
}

/**
 * SENTINEL GET-MASTER-ADDR-BY-NAME. While a failover is stalled it returns the last master's address, because some
 * clients cannot start without one. That server is fenced by then and accepts no writes.
 */
export const getMasterAddress: SentinelCommand = {
  name: 'sentinel|get-master-addr-by-name',
  words: [1, 1],
  run: afterSwitch(
    namedGroup,
    aboutGroup(NULL_ARRAY, (_call, group) => answerOf(group)),
  ),
};

export const replicas: SentinelCommand = {
  name: 'sentinel|replicas',
  words: [1, 1],
  run: aboutGroup(NO_SUCH_MASTER, ({ listener, user }, group) => {
    const records = slavesOf(group, user).map((slave) =>
      record(slaveRecord(group, slave, listener.sightings.of(group.key, slave.id))),
    );
    return array(records);
  }),
};

/** SENTINEL SENTINELS lists the listeners of the other nodes. */
export const sentinels: SentinelCommand = {
  name: 'sentinel|sentinels',
  words: [1, 1],
  run: aboutGroup(NO_SUCH_MASTER, (call) => {
    const { options, nodeApi } = call.listener;
    const tierId = nodeApi.state().tierId ?? '';
    const others = options.peers.filter(({ node }) => node !== options.self);
    return array(others.map((peer) => record(sentinelRecord(peer, tierId, options.isConnected(peer.node)))));
  }),
};

/**
 * SENTINEL CKQUORUM tells whether the group could be promoted now without loss. The leader answers from the probe
 * results of all nodes, by the same rule that a real failover uses.
 */
export const checkQuorum: SentinelCommand = {
  name: 'sentinel|ckquorum',
  words: [1, 1],
  run: whileOfUse(async (call) => {
    const group = namedGroup(call);
    if (group === null) return NO_SUCH_MASTER;
    const { options, nodeApi } = call.listener;
    const usable = options.peers.filter(
      ({ node }) => node === options.self || options.isConnected(node),
    ).length;
    const reply = nodeApi.isCurrent() ? await nodeApi.submit({ type: 'assess', group: group.key }) : null;
    if (reply === null || (!reply.ok && reply.refusal.code === 'noLeader')) {
      return error(
        `NOQUORUM ${usable} usable Sentinels. Not enough available Sentinels to reach the majority and authorize a failover`,
      );
    }
    if (!reply.ok) return refusedBy(reply.refusal);
    if (reply.value.kind !== 'assessment') return error('ERR the node gave no assessment; its log says more');
    const { provable, detail } = reply.value;
    return provable
      ? simple(`OK ${usable} usable Sentinels. Quorum and failover authorization can be reached`)
      : error(`NOQUORUM ${usable} usable Sentinels. A promotion could not be proven lossless: ${detail}`);
  }),
};

function* masterDownAt({
  listener,
  user,
  words: [host, port, requestEpoch = ''],
}: SentinelCall): Steps<SentinelReply> {
  if (!/^-?\d{1,18}$/.test(requestEpoch)) return error('ERR value is not an integer or out of range');
  const answer = (isDown: boolean): SentinelReply => array([integer(isDown ? 1 : 0), bulk('*'), integer(0)]);
  for (const group of yield* listener.directory.list(listener.nodeApi.state(), user)) {
    yield VALUE_WORK_BYTES;
    const master = lastMaster(group);
    const address = addressOf(master);
    if (address.host === host && address.port === port)
      return answer(isMasterDown({ group, sighting: listener.sightings.of(group.key, master.id) }));
  }
  return answer(false);
}

/** SENTINEL IS-MASTER-DOWN-BY-ADDR says whether this node considers the master down. It never grants a vote. */
export const isMasterDownByAddress: SentinelCommand = {
  name: 'sentinel|is-master-down-by-addr',
  words: [4, 4],
  run: whileOfUse(aboutAllGroups(masterDownAt)),
};

function* cachedInfos({ listener, user, words, session: { protocol } }: SentinelCall): Steps<SentinelReply> {
  const wanted = new Set(words);
  const noInfo = encodeItem(array([array([integer(0), NULL_BULK])]), protocol);
  const items: Buffer[] = [];
  for (const group of yield* listener.directory.list(listener.nodeApi.state(), user)) {
    yield VALUE_WORK_BYTES;
    const name = listener.directory.nameOf(group);
    if (wanted.size === 0 || wanted.has(name)) items.push(encodeItem(bulk(name), protocol), noInfo);
  }
  return yield* encodedArray(items);
}

/** SENTINEL INFO-CACHE lists each master without its INFO text, because a node keeps only the parsed fields. */
export const infoCache: SentinelCommand = {
  name: 'sentinel|info-cache',
  words: [0, MANY],
  run: whileOfUse(aboutAllGroups(cachedInfos)),
};

export const myId: SentinelCommand = {
  name: 'sentinel|myid',
  words: [0, 0],
  run: ({ listener }) => bulk(nodeId(listener.nodeApi.state().tierId ?? '', listener.options.self)),
};
