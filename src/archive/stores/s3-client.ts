/** Makes the S3 client. It finds its login, region and endpoint as all of Amazon's tools do. */
import type { S3Client, S3ClientConfig } from '@aws-sdk/client-s3';
import { loadS3 } from '../libraries.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';

const { connectMs, idleMs } = ARCHIVE_LIMITS.s3;

/** The status with which the server has refused a request, or null if the server has not answered. */
export const httpStatusOf = (error: unknown): number | null =>
  error instanceof loadS3().S3ServiceException ? (error.$metadata.httpStatusCode ?? null) : null;

const newClient = (options: S3ClientConfig): S3Client =>
  new (loadS3().S3Client)({
    ...options,
    // Without timeouts, a request to a server that has fallen silent would never end.
    requestHandler: { connectionTimeout: connectMs, socketTimeout: idleMs },
  });

const clientOfOwnServer = (forcePathStyle: boolean): S3Client =>
  newClient({
    forcePathStyle,
    // Most servers accept this region by default.
    region: process.env['AWS_REGION'] || 'us-east-1',
    // Many servers refuse the CRC headers that the client adds by default. Each upload has a Content-MD5 instead.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
  });

/**
 * Most servers other than Amazon's want the bucket in the path, but some accept it only in the host name. So the second
 * style is tried if the server refuses the first.
 */
export async function connectToBucket(bucket: string, prefix: string): Promise<S3Client> {
  const { AWS_ENDPOINT_URL, AWS_ENDPOINT_URL_S3 } = process.env;
  if (!AWS_ENDPOINT_URL && !AWS_ENDPOINT_URL_S3) return newClient({});
  const tried = async (client: S3Client): Promise<S3Client> => {
    await client.send(new (loadS3().ListObjectsV2Command)({ Bucket: bucket, Prefix: prefix, MaxKeys: 1 }));
    return client;
  };
  try {
    return await tried(clientOfOwnServer(true));
  } catch (refusal) {
    if (httpStatusOf(refusal) === null) throw refusal;
    // If both styles fail, the first refusal is the likelier cause, such as a wrong secret.
    return tried(clientOfOwnServer(false)).catch(() => Promise.reject(refusal));
  }
}
