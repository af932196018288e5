/** The method and URL of a request to an endpoint, known without loading the contract's schemas. The console uses it too. */
import type { EndpointName } from '../contract/endpoints.ts';
import { REQUEST_LINES } from './request-lines-generated.ts';

export type RequestParts = {
  readonly parameters?: Readonly<Record<string, unknown>> | undefined;
  readonly query?: Readonly<Record<string, unknown>> | undefined;
  readonly body?: unknown;
};

/** The HTTP method, and the path with its parameters and its query string. */
export function requestLineOf(
  name: EndpointName,
  { parameters = {}, query = {} }: RequestParts,
): { readonly method: string; readonly path: string } {
  const [, method = '', template = ''] = REQUEST_LINES[name].split(' ');
  const path = template.replaceAll(/:(\w+)/g, (_, key: string) =>
    encodeURIComponent(String(parameters[key])),
  );
  const search = new URLSearchParams();
  for (const [key, value] of Object.entries(query)) {
    if (value !== undefined) search.set(key, String(value));
  }
  return { method, path: search.size === 0 ? path : `${path}?${search}` };
}

/** Whether a request to this endpoint can change something. */
export const isChange = (name: EndpointName): boolean => REQUEST_LINES[name].startsWith('change ');
