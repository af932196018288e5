/** The parts of an http or https URL, in the form that a socket needs. */
export const isSecure = (url: URL): boolean => url.protocol === 'https:';

/** Returns the URL's host, without the brackets around an IPv6 address. */
export const hostOf = (url: URL): string => url.hostname.replace(/^\[|\]$/g, '');

export const portOf = (url: URL): number => Number(url.port || (isSecure(url) ? 443 : 80));
