/**
 * The page of an external cluster, which is a Kafka cluster or a set of RocketMQ proxies. Queues on such a
 * cluster link to this page.
 */
import type { AnswerOf } from '../../contract/endpoints.ts';
import { kindTitle } from '../../core/primitives/broker-kinds.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { Card, PageHead, Problems, Table } from '../parts/basics.tsx';

export const ExternalCluster = ({
  of,
}: {
  readonly of: AnswerOf<'externalClusterList'>['externalClusters'][number];
}) => (
  <>
    <PageHead
      title={of.name}
      about={`External cluster of ${kindTitle(of.kind)}, with ${counted(of.topics, 'topic')}.`}
    />
    <Problems problems={of.problems.map((message) => ({ message }))} />
    <Card title="Addresses">
      <Table
        headings={['Address', 'IDC']}
        rows={of.addresses.map(({ address, idc }) => ({ key: address, cells: [address, idc] }))}
      />
    </Card>
  </>
);
