/** The messages in a release's `archive.tar.gz`. The first is in a Parquet file, and the second in a segment. */
export const ARCHIVED_MESSAGES = [
  {
    id: 'compacted',
    key: '订单-1',
    body: Buffer.from([0, 255, 10]),
    properties: { customer: '7' },
    bornWallMs: 1e12,
  },
  {
    id: 'waiting',
    key: '订单-2',
    body: Buffer.from('paid'),
    properties: { TAGS: 'paid' },
    bornWallMs: 1e12 + 1,
  },
] as const;
