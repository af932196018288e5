/** Real producers and consumers in two IDCs, through rules, faults, pauses and drills. */
import { longFile } from '../../support/long.ts';
import { TAKEOVER_ROWS } from './near/takeover.ts';
import { testRows } from './row-tests.ts';
import { CONSUMER_ROWS } from './rows/consumers.ts';
import { NEAR_PROXY_ROW } from './rows/grpc-proxy.ts';
import { NEAR_ROWS } from './rows/near.ts';
import { NEAR_ACL_ROW } from './rows/secured.ts';

longFile('nearness');

testRows([...CONSUMER_ROWS, ...NEAR_ROWS, ...TAKEOVER_ROWS, NEAR_ACL_ROW, NEAR_PROXY_ROW]);
