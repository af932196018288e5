/** AUTH, HELLO and ACL: who a client is, and which protocol it speaks. */

import { array, bulk, bulks, error, integer, OK, type Protocol, type SentinelReply } from '../reply.ts';
import { DEFAULT_USER } from '../users.ts';
import { isFitName, UNFIT_NAME } from './client.ts';
import {
  MANY,
  SERVER_VERSION,
  type SentinelCall,
  type SentinelCommand,
  unknownSubcommand,
} from './command.ts';
import { whileOfUse } from './discovery.ts';

const WRONG_PASSWORD = error('WRONGPASS invalid username-password pair or user is disabled.');

const NO_PASSWORD = error(
  'ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?',
);

/** Logs the client in. Returns null on success, and otherwise the error reply. */
function logIn({ listener, session }: SentinelCall, name: string, password: string): SentinelReply | null {
  const user = listener.users.authenticate(
    name,
    password,
    listener.nodeApi.state().tokens,
    listener.clock.now().wallMs,
  );
  if (user === null) {
    listener.onRefusedLogin(session, 'a wrong user or password');
    return WRONG_PASSWORD;
  }
  session.user = user;
  return null;
}

/** AUTH [user] password. With a single argument, the user is `default`. */
export const auth: SentinelCommand = {
  name: 'auth',
  words: [1, 2],
  run: (call) => {
    const { listener, words } = call;
    const [first = '', second] = words;
    if (second !== undefined) return logIn(call, first, second) ?? OK;
    const user = listener.users.authenticate(
      DEFAULT_USER,
      first,
      listener.nodeApi.state().tokens,
      listener.clock.now().wallMs,
    );
    if (listener.users.anonymous !== null && user !== null && user.token === undefined) {
      // It may have been a guess at an operator's token.
      listener.onRefusedLogin(call.session, 'a password that is no operator token');
      return NO_PASSWORD;
    }
    return logIn(call, DEFAULT_USER, first) ?? OK;
  },
};

const NO_PROTOCOL = error('NOPROTO unsupported protocol version');
const NO_LOGIN = error(
  'NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time',
);

type Wishes = {
  readonly user: readonly [name: string, password: string] | null;
  readonly name: string | null;
};

function wishesOf(words: readonly string[]): Wishes | SentinelReply {
  let wishes: Wishes = { user: null, name: null };
  for (let at = 0; at < words.length; ) {
    const option = words[at] ?? '';
    const first = words[at + 1];
    const second = words[at + 2];
    if (option.toLowerCase() === 'auth' && first !== undefined && second !== undefined) {
      wishes = { ...wishes, user: [first, second] };
      at += 3;
    } else if (option.toLowerCase() === 'setname' && first !== undefined) {
      if (!isFitName(first)) return UNFIT_NAME;
      wishes = { ...wishes, name: first };
      at += 2;
    } else return error(`ERR Syntax error in HELLO option '${option}'`);
  }
  return wishes;
}

/** HELLO may set the protocol, the user and the client's name at once. Nothing changes unless all of it is valid. */
export const hello: SentinelCommand = {
  name: 'hello',
  words: [0, MANY],
  run: (call) => {
    const { session, words } = call;
    const [version, ...options] = words;
    if (version !== undefined && !/^-?\d{1,9}$/.test(version)) {
      return error('ERR Protocol version is not an integer or out of range');
    }
    if (version !== undefined && version !== '2' && version !== '3') return NO_PROTOCOL;
    const wishes = wishesOf(options);
    if ('kind' in wishes) return wishes;
    if (wishes.user !== null && logIn(call, ...wishes.user) !== null) {
      // The password may be a new token that this node has not applied yet.
      return whileOfUse(() => WRONG_PASSWORD)(call);
    }
    if (session.user === null) return NO_LOGIN;
    // Some clients stay with the first Sentinel that accepts HELLO, so refuse it if this node can name no
    // master.
    return whileOfUse(() => {
      if (version !== undefined) session.protocol = version === '3' ? 3 : 2;
      if (wishes.name !== null) session.name = wishes.name;
      return greeting(call, session.protocol);
    })({ ...call, user: session.user });
  },
};

const greeting = ({ session }: SentinelCall, protocol: Protocol): SentinelReply => ({
  kind: 'map',
  pairs: [
    [bulk('server'), bulk('redis')],
    [bulk('version'), bulk(SERVER_VERSION)],
    [bulk('proto'), integer(protocol)],
    [bulk('id'), integer(session.id)],
    [bulk('mode'), bulk('sentinel')],
    [bulk('modules'), array([])],
  ],
});

const USERS_ARE_CONFIGURED = error(
  "ERR the users of this listener are set under sentinel.users in each node's configuration",
);

/** Operators see all users, and other users see themselves. No hash of a password is shown. */
export const acl: SentinelCommand = {
  name: 'acl',
  words: [1, MANY],
  run: ({ listener, user, words: [name = ''] }) => {
    const visible = listener.users.list().filter((one) => user.operator !== null || one.name === user.name);
    switch (name.toLowerCase()) {
      case 'whoami':
        return bulk(user.name);
      case 'users':
        return bulks(visible.map((one) => one.name));
      case 'list':
        return bulks(visible.map((one) => `user ${one.name} on ${one.isOpen ? 'nopass ' : ''}~* &* +@all`));
      case 'help':
        return bulks(['ACL LIST, USERS, WHOAMI']);
      case 'setuser':
      case 'getuser':
      case 'deluser':
      case 'load':
      case 'save':
        return USERS_ARE_CONFIGURED;
      default:
        return unknownSubcommand('ACL', name);
    }
  },
};
