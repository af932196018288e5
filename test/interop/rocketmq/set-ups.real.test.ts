/** A lost IDC, and other ways to run brokers and clients: with our hook and Spring Boot, with ACL or TLS, behind NAT or a proxy, and older releases. */
import { long } from '../../support/long.ts';
import { named } from '../../support/named.ts';
import { testRows } from './row-tests.ts';
import { BROKER_HOST_ROWS } from './rows/broker-hosts.ts';
import { CONTROLLER_ROWS } from './rows/controller.ts';
import { DISASTER_ROW } from './rows/disaster.ts';
import { EPOCH_ROWS } from './rows/epochs.ts';
import { GRPC_PROXY_ROWS } from './rows/grpc-proxy.ts';
import { LIMIT_ROWS } from './rows/limits.ts';
import { LOST_IDC_ROWS } from './rows/lost-idc.ts';
import { NEAR_SHORT_ROW } from './rows/near.ts';
import { NEW_TIER_ROW } from './rows/new-tier.ts';
import { PENDING_MESSAGE_ROWS } from './rows/pending-messages.ts';
import { PROBED_GAPS_ROW } from './rows/probed-gaps.ts';
import { QUEUE_CHANGE_ROW } from './rows/queue-changes.ts';
import { REDELIVERY_ROWS } from './rows/redelivery.ts';
import { REGISTRATION_ROWS } from './rows/registrations.ts';
import { REPLACED_MASTER_ROWS } from './rows/replaced-master.ts';
import { RESTARTS_ROW } from './rows/restarts.ts';
import { ROUTE_ROWS } from './rows/routes.ts';
import { SECURED_ROWS } from './rows/secured.ts';
import { SPRING_ROWS } from './rows/spring.ts';

const rows = [
  ...LOST_IDC_ROWS,
  DISASTER_ROW,
  ...SPRING_ROWS,
  ...LIMIT_ROWS,
  NEAR_SHORT_ROW,
  QUEUE_CHANGE_ROW,
  ...PENDING_MESSAGE_ROWS,
  PROBED_GAPS_ROW,
  ...SECURED_ROWS,
  NEW_TIER_ROW,
  ...BROKER_HOST_ROWS,
  RESTARTS_ROW,
  ...ROUTE_ROWS,
  ...GRPC_PROXY_ROWS,
  ...REGISTRATION_ROWS,
  ...CONTROLLER_ROWS,
  ...EPOCH_ROWS,
  ...REPLACED_MASTER_ROWS,
  ...REDELIVERY_ROWS,
];

/** The cases that run without `--long`: one for each way of running RocketMQ that the README names. */
const essential = named(rows, [
  'lost-idc',
  'limit-stock',
  'near-short',
  'secured-acl-1',
  'controller-unreachable',
  'secured-tls-mutual',
]);

testRows(rows, (row) => (essential.includes(row) ? {} : long('rocketmq')));
