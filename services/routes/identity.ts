import { PathMatch, type WebRoute } from '../../proto/index.ts'

/** The host of a route that matches any request. */
export const ANY_HOST = '*'

const SUFFIXES: Readonly<Record<PathMatch, string>> = {
  [PathMatch.MATCH_SEGMENTS]: '',
  [PathMatch.MATCH_EXACT]: ' (exact)',
  [PathMatch.MATCH_CHARACTERS]: ' (prefix)',
}

/** Returns the ID of a route, such as "shop.example.com/api". It is unique in the cluster. */
export function routeId({ host, path, match }: Pick<WebRoute, 'host' | 'path' | 'match'>): string {
  return `${host}${path === '/' ? '' : path}${SUFFIXES[match]}`
}

/** The name of the certificate for clients that send no name, or one without a certificate. */
export const FALLBACK_HOST = 'fallback.skein.invalid'
