/** Tells which kinds of external cluster this process has no client for. */

import { CLIENT_PACKAGES, EXTERNAL_KINDS, type ExternalKind } from '../../core/primitives/broker-kinds.ts';
import { IS_KAFKA_BUILT_IN } from '../../governance/brokers/kafka/client/library-source.ts';
import { isInstalled } from '../optional-packages.ts';

const IS_BUILT_IN: Readonly<Record<ExternalKind, boolean>> = { kafka: IS_KAFKA_BUILT_IN, rocketmq: false };

/** Looks for each client where its loader would, so the answer also holds for a bundle that runs without `node_modules`. */
export const kindsWithoutClient = (): ExternalKind[] =>
  EXTERNAL_KINDS.filter((kind) => !IS_BUILT_IN[kind] && !isInstalled(CLIENT_PACKAGES[kind]));
